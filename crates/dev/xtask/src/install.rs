//! Test of `cargo install` without the settings in `.cargo/config.toml`, as in an installation from a git URL.
//!
//! It leaves out `--locked`, as many users do, so it also shows whether the newest versions of the dependencies work.
//!
//! It builds all dependencies again, so only `cargo xtask long` runs it.

use crate::Outcome;
use crate::failure::Failure;
use crate::program::{self, cargo};
use std::path::{Path, absolute};
use std::process::Command;

/// Directory of the installed program and of its build.
const DIRECTORY: &str = "target/install";

/// Flags of `cargo xtask install`.
#[derive(clap::Args, Default)]
pub(crate) struct Args {
    /// Install an optimized program, as users do; this takes much longer
    #[arg(long)]
    release: bool,
}

/// Installs `pintle` from this work tree, and tests the program.
///
/// # Errors
/// If the installation fails, or the program does not work.
pub(crate) fn run(args: &Args) -> Outcome {
    let directory = absolute(DIRECTORY).map_err(|error| Failure::file(Path::new(DIRECTORY), error))?;

    let mut command = cargo(&["install", "--quiet", "--force", "--path", "crates/pintle"]);
    command.arg("--root").arg(&directory).arg("--target-dir").arg(directory.join("build"));
    // These values override those of the workspace.
    command.env("RUSTFLAGS", "").env("AWS_LC_SYS_NO_JITTER_ENTROPY", "0");
    if !args.release {
        command.arg("--debug");
    }
    program::run(&mut command)?;

    let program = directory.join("bin/pintle");
    program::run(Command::new(&program).arg("version"))?;

    let mut tests = cargo(&["tests", "--quiet", "--test", "operations", "releases::"]);
    program::run(tests.env("PINTLE_TEST_BINARY", program))
}
