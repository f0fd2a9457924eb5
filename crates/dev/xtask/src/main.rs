//! Developer commands: `cargo xtask --help`.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "commands print to the terminal")]

mod catalog;
mod failure;
mod file;
mod generated;
mod go;
mod install;
mod long;
mod package;
mod program;
mod releases;
mod stages;
mod suites;
mod upstream_diff;
mod verify;
mod version;

use clap::{Parser, Subcommand};
use failure::Failure;
use std::path::Path;
use std::process::ExitCode;

/// Developer commands of Pintle
#[derive(Parser)]
#[command(name = "cargo xtask", arg_required_else_help = true)]
struct Command {
    #[command(subcommand)]
    task: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Build the program of an earlier release into target/releases, for the tests of upgrades
    BuildRelease {
        /// The release's commit, such as 30f378b
        commit: String,
    },
    /// Generate the tables of built-in resources from a checkout of Kubernetes
    Catalog(catalog::Args),
    /// Write a container image in the OCI image layout; needs neither a base image nor network access
    Image(package::Args),
    /// Install Pintle with `cargo install`, and test the installed program
    Install(install::Args),
    /// Count the instructions of requests with the debug builds of the last `cargo verify`, and fail at 5 % more
    Instructions {
        /// Write the counts to benches/instructions.txt instead
        #[arg(long)]
        record: bool,
    },
    /// Run the tests, the simulation, the chaos, soak and cluster tests, the benchmarks and the fuzzers at full length
    Long(long::Args),
    /// Build the archive, the Debian package, the container image, and their bill of materials
    Package(package::Args),
    /// Record the profile of a server under load, for `package --profile-data`
    Profile(package::profile::Args),
    /// Check that this commit can be released, and build its packages; publishes nothing
    Release(package::Args),
    /// List what changed between two checkouts of Kubernetes, beside our code that follows it
    UpstreamDiff(upstream_diff::Args),
    /// Run format, clippy, and the tests that the changed files can affect; does not change the work tree
    #[command(override_usage = "cargo verify [OPTIONS] [NAMES]...")]
    Verify(verify::Args),
    /// Set the version of the crates, the chart, the image and the packages
    Version(version::Args),
    /// Generate the gRPC messages and services of the crate wire from proto/
    Wire {
        /// Only check that the generated files are up to date
        #[arg(long)]
        check: bool,
    },
}

fn main() -> ExitCode {
    let outcome = enter_repository_root().and_then(|()| match Command::parse().task {
        Task::BuildRelease { commit } => releases::build(&commit),
        Task::Catalog(args) => catalog::run(&args),
        Task::Image(args) => package::image(&args),
        Task::Install(args) => install::run(&args),
        Task::Instructions { record } => suites::benchmarks::instructions(record),
        Task::Long(args) => long::run(&args),
        Task::Package(args) => package::all(&args),
        Task::Profile(args) => package::profile::record(&args),
        Task::Release(args) => package::release(&args),
        Task::UpstreamDiff(args) => upstream_diff::run(&args),
        Task::Verify(args) => verify::run(&args),
        Task::Version(args) => version::run(&args),
        Task::Wire { check } => generated::wire(check),
    });

    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) if failure.is_skip() => {
            eprintln!("SKIPPED: {failure}");
            ExitCode::SUCCESS
        }
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}

/// Changes to the root of the repository, to which all paths are relative.
fn enter_repository_root() -> Outcome {
    let top = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../.."));
    std::env::set_current_dir(top).map_err(|error| Failure::file(top, error))
}

/// Result of a command.
type Outcome = Result<(), Failure>;
