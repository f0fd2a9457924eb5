//! `cargo tests`: builds the tests of the workspace, and runs one of their two tiers.
//!
//! `cargo test` runs one test program after the other, so the cores are idle whenever the last tests of a program wait
//! for a timer. This command runs several programs at once.

mod failed_tests;
mod test_program;
mod tiers;

use crate::Outcome;
use crate::failure::Failure;
use crate::program::{self, cargo};
use failed_tests::FailedTests;
use indicatif::{ProgressBar, ProgressStyle};
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use test_program::{Finished, TestProgram};
use tiers::Tier;

/// Arguments for cargo. With the features of the whole workspace, the tests share their build with `cargo dev`.
const CARGO_TEST: [&str; 3] = ["test", "--no-default-features", "--workspace"];

/// Number of slow tests that are listed.
const SLOWEST: usize = 20;

/// The programs that run longest. They start first, so that the run does not end with one of them alone.
const LONGEST: [&str; 4] = [
    "tests/api/main.rs",
    "tests/operations/main.rs",
    "crates/storage/raftstore/tests/main.rs",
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

/// What `cargo tests` prints at its end: the slowest tests, the number of tests, and the failures.
#[derive(Debug, Default)]
struct Summary {
    /// Seconds and name of each test, the slowest first.
    times: Vec<(f64, String)>,
    passed: usize,
    failed: usize,
    failed_tests: FailedTests,
    /// A program can also fail without a failed test, for example if it overflows its stack.
    failed_programs: Vec<String>,
}

impl Summary {
    fn add(&mut self, program: &Finished) {
        for line in program.output.lines() {
            self.failed_tests.read_line(line);

            if let Some((seconds, test)) = parse_time(line) {
                self.times.push((seconds, format!("{test} ({})", program.name)));
            } else if let Some(counts) = line.strip_prefix("test result: ") {
                self.passed += number_before(" passed;", counts).unwrap_or(0);
                self.failed += number_before(" failed;", counts).unwrap_or(0);
            }
        }
        self.times.sort_by(|a, b| b.0.total_cmp(&a.0));

        if !program.has_passed {
            self.failed_programs.push(program.name.clone());
        }
    }

    /// Fails if any program has failed.
    fn outcome(&self) -> Outcome {
        if self.failed_programs.is_empty() {
            return Ok(());
        }
        let programs = self.failed_programs.join(", ");
        Err(Failure::Found(format!("tests have failed in {programs}{}", self.failed_tests)))
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "\nThe slowest tests, including the time for which they waited for a core:")?;
        for (seconds, test) in self.times.iter().take(SLOWEST) {
            writeln!(f, "{seconds:7.1} s  {test}")?;
        }
        write!(f, "\n{} passed, {} failed", self.passed, self.failed)
    }
}

/// Reads a line such as `test lists::pages ... ok <1.250s>`.
fn parse_time(line: &str) -> Option<(f64, &str)> {
    let (test, result) = line.strip_prefix("test ")?.split_once(" ... ")?;
    let (_, seconds) = result.strip_suffix("s>")?.rsplit_once('<')?;
    Some((seconds.parse().ok()?, test))
}

fn number_before(suffix: &str, text: &str) -> Option<usize> {
    let (before, _) = text.split_once(suffix)?;
    before.rsplit(' ').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finished(name: &str, output: &str, has_passed: bool) -> Finished {
        Finished { name: name.to_owned(), output: output.to_owned(), has_passed }
    }

    #[test]
    fn slowest_tests_of_all_programs_come_first() {
        let mut summary = Summary::default();
        let quick = "test quick ... ok <0.001s>\n".repeat(30);
        summary.add(&finished("a", &format!("{quick}test result: ok. 30 passed; 0 failed; 0 ignored"), true));
        summary.add(&finished("b", "test slow ... ok <12.34s>\ntest result: ok. 1 passed; 0 failed;", true));

        let text = summary.to_string();
        assert!(text.contains(":\n   12.3 s  slow (b)\n    0.0 s  quick (a)\n"), "{text}");
        assert_eq!(text.matches("quick").count(), SLOWEST - 1);
        assert!(text.ends_with("\n31 passed, 0 failed"), "{text}");
        assert!(summary.outcome().is_ok());
    }

    #[test]
    fn program_that_crashes_fails_the_run() {
        let mut summary = Summary::default();
        summary.add(&finished("a", "test one ... ok <0.1s>\nfatal runtime error: stack overflow", false));

        assert_eq!(summary.outcome().unwrap_err().to_string(), "tests have failed in a");
    }
}
