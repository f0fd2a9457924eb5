//! `cargo verify`: the checks of CI, except `.ci/lint` and `cargo cluster`. It does not change the work tree.
//!
//! ```text
//! format > features > lint and build > catalog > wire > tests > simulate > chaos
//!        > soak > benchmarks > instructions > install                        stops at the first failure
//! ```

mod failed_tests;

use crate::Outcome;
use crate::benchmarks;
use crate::catalog;
use crate::chaos;
use crate::failure::Failure;
use crate::generated;
use crate::install;
use crate::program::{self, cargo, exists, linting};
use crate::soak;
use crate::stages::Stages;
use failed_tests::FailedTests;
use std::collections::BTreeSet;
use std::process::Command;

/// Flags of `cargo verify`.
#[derive(clap::Args, Default)]
pub(crate) struct Args {
    /// Use `cargo tests` even if cargo-nextest is installed
    #[arg(long)]
    plain_tests: bool,
}

/// Runs all stages, and prints their durations.
///
/// # Errors
/// Error of the first failed stage.
pub(crate) fn run(args: &Args) -> Outcome {
    let mut stages = Stages::default();
    let outcome = verify(args, &mut stages);
    print!("\n{}", stages.table());
    outcome
}

fn verify(args: &Args, stages: &mut Stages) -> Outcome {
    let check_format = || program::run(&mut cargo(&["fmt", "--all", "--check"]));
    stages.run("format", "run `cargo fmt --all`", check_format)?;
    stages.run("features", "name the missing features in tests/Cargo.toml", features)?;

    // This stage builds all tests and programs that the following stages run.
    stages.run("lint", "fix the warnings of clippy; each `expect` needs a reason", program::build_all)?;
    stages.run("catalog", "run `cargo catalog CHECKOUT...` and commit what it writes", catalog::verify)?;
    stages.run("wire", "run `cargo xtask wire` and commit what it writes", || generated::wire(true))?;
    stages.run("tests", "run the failed test alone: `cargo tests NAME`", || tests(args))?;

    // Short runs with new seeds each time, which are printed. `cargo xtask long` runs longer.
    stages.run("simulate", "run the printed command, which replays the seed", || {
        let simulation = program::built("pintle-simulation")?;
        let short = ["--minutes", "0.25", "--threads", "2"];

        program::run(Command::new(&simulation).args(short))?;
        let with_apiservers = ["--api-servers", "2", "--fault-seconds", "4"];
        program::run(Command::new(&simulation).args(short).args(with_apiservers))
    })?;
    stages.run("chaos", "run the printed command again with the printed `--seed`", chaos::run_briefly)?;
    stages.run("soak", "see docs/operations/soak-test.md", soak::run_briefly)?;
    stages.run("benchmarks", "run the printed command", benchmarks::run_briefly)?;
    stages.run("instructions", "run the printed command", benchmarks::count_instructions)?;
    let advice = "run the printed command; dependencies may need an exact version";
    stages.run("install", advice, install::run_if_changed)
}

/// Checks that dev-dependencies add no features to other packages, which `cargo dev` and the tests would each compile.
fn features() -> Outcome {
    let tree = |edges| {
        let mut command = cargo(&["tree", "--workspace", "--prefix", "none", "--format", "{p} {f}"]);
        let output = program::output(command.args(["--no-default-features", "--edges", edges]))?;
        if !output.status.success() {
            return Err(program::failure(&command, String::from_utf8_lossy(&output.stderr)));
        }
        // The mark follows a package that was printed before.
        let text = String::from_utf8_lossy(&output.stdout).replace(" (*)", "");
        Ok(text.lines().map(str::to_owned).collect::<BTreeSet<_>>())
    };

    let with_tests = tree("normal,build,dev")?;
    let different: Vec<_> = tree("normal,build")?.difference(&with_tests).cloned().collect();
    if different.is_empty() {
        return Ok(());
    }
    Err(Failure::Found(format!("the tests select more features than these:\n{}", different.join("\n"))))
}

/// Runs the tests with cargo-nextest if it is installed, which runs several test binaries in parallel but no doc tests.
fn tests(args: &Args) -> Outcome {
    if args.plain_tests || !exists("cargo-nextest", "--version") {
        return plain_tests();
    }

    let mut nextest = cargo(&["nextest", "run", "--no-default-features", "--workspace", "--no-fail-fast"]);
    program::run(linting(&mut nextest))?;
    program::run(linting(&mut cargo(&["tests", "--doc", "--quiet"])))
}

/// The error repeats the failed tests, as cargo-nextest does at its end.
fn plain_tests() -> Outcome {
    let mut command = cargo(&["tests", "--no-fail-fast"]);
    let mut failed = FailedTests::default();

    let outcome = program::run_and_read(linting(&mut command), |line| failed.read_line(line));
    outcome.map_err(|failure| Failure::Found(format!("{failure}{failed}")))
}
