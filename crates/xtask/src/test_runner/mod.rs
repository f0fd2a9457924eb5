//! `cargo tests`: builds the tests of the workspace, and runs one of their two tiers.
//!
//! `cargo test` runs one test program after the other, so the cores are idle whenever the last tests of a program wait
//! for a timer. This command runs several programs at once.

mod failed_tests;
mod summary;
mod test_program;
mod tiers;

use crate::Outcome;
use crate::failure::Failure;
use crate::program::{self, cargo};
use indicatif::{ProgressBar, ProgressStyle};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use summary::Summary;
use test_program::{Finished, TestProgram};
use tiers::Tier;

/// Arguments for cargo. With the features of the whole workspace, the tests share their build with `cargo dev`.
const CARGO_TEST: [&str; 3] = ["test", "--no-default-features", "--workspace"];

/// The programs that run longest. They start first, so that the run does not end with one of them alone.
const LONGEST: [&str; 4] = [
    "tests/api/main.rs",
    "tests/operations/main.rs",
    "crates/raftstore/tests/main.rs",
    "tests/clients/main.rs",
];

/// Flags of `cargo tests`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Run the second tier: the tests of the packages, of the chart, and with other people's programs
    #[arg(long, conflicts_with = "arguments")]
    second_tier: bool,
    /// Arguments for `cargo test`, which then runs the selected tests of both tiers. Example: --test api watches::
    #[arg(allow_hyphen_values = true, trailing_var_arg = true)]
    arguments: Vec<String>,
}

/// Runs the tests, and prints the slowest and the failed ones.
///
/// # Errors
/// If the tests can't be built, or one of them fails.
pub(crate) fn run(args: &Args) -> Outcome {
    if !args.arguments.is_empty() {
        // The parsed arguments would lack a leading `--`, which separates those of the test programs.
        let arguments = std::env::args_os().skip(2);
        return program::run(cargo(&CARGO_TEST).args(arguments));
    }
    let tier = if args.second_tier { Tier::Second } else { Tier::First };

    let mut programs = test_program::build(cargo(&CARGO_TEST))?;
    tiers::check_programs_exist(&programs)?;
    programs.retain(|program| tier.has_tests_of(program));
    programs.sort_by_key(|program| {
        let rank = LONGEST.iter().position(|source| *source == program.source);
        rank.unwrap_or(LONGEST.len())
    });

    let mut summary = Summary::default();
    for finished in run_programs(&programs, tier)? {
        summary.add(&finished);
    }
    if tier == Tier::First {
        summary.add(&test_program::run_doc_tests(cargo(&CARGO_TEST))?);
    }

    println!("{summary}");
    summary.outcome()
}

/// Runs one program for each core at a time. Each of them runs several tests, most of which wait for servers.
fn run_programs(programs: &[TestProgram], tier: Tier) -> Result<Vec<Finished>, Failure> {
    let template = "{spinner} {elapsed_precise} {wide_bar} {pos}/{len} test programs";
    let style = ProgressStyle::with_template(template).expect("it is valid");
    let progress = ProgressBar::new(programs.len() as u64).with_style(style);
    progress.enable_steady_tick(Duration::from_millis(200));

    let next = AtomicUsize::new(0);
    let work = || {
        let mut all = Vec::new();
        while let Some(program) = programs.get(next.fetch_add(1, Ordering::Relaxed)) {
            let finished = program.run(&tier.arguments(program)?)?;
            progress.suspend(|| finished.print());
            progress.inc(1);
            all.push(finished);
        }
        Ok(all)
    };

    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let results: Result<Vec<Vec<Finished>>, Failure> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
        workers.into_iter().map(|worker| worker.join().expect("a worker does not panic")).collect()
    });

    progress.finish_and_clear();
    Ok(results?.into_iter().flatten().collect())
}
