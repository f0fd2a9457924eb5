//! `cargo tests`: builds and runs the quick tests, or all tests of the workspace.
//!
//! `cargo test` runs one test program after the other, so the cores are idle whenever the last tests of a program wait
//! for a timer. This command runs several programs at once.
//!
//! nextest would be a second runner, because `cargo tests` must work with nothing but Rust. It also counts a test as
//! passed that skips itself for lack of a program, and would need a list of the tests that wait for a free core.

mod failed_tests;
mod progress;
mod summary;
mod test_program;
mod tiers;

use crate::Outcome;
use crate::failure::Failure;
use crate::program::{self, cargo};
use parking_lot::Mutex;
use progress::Progress;
use std::process::Command;
use summary::Summary;
use test_program::{Finished, run_with_log};
use tiers::{QuickList, Tier};

pub(crate) use tiers::QUICK_BUILDS;

/// Arguments for cargo. With the features of the whole workspace, the tests share their build with `cargo dev`.
const CARGO_TEST: [&str; 3] = ["test", "--no-default-features", "--workspace"];

/// The variable that names the `pintle` under test.
const TEST_BINARY: &str = "PINTLE_TEST_BINARY";

/// The values of `--shape`.
pub(crate) const SHAPES: [&str; 2] = ["tenant", "etcd"];

/// The programs that run longest. They start first, so that the run does not end with one of them alone.
const LONGEST: [&str; 7] = [
    "tests/operations/main.rs",
    "tests/api/main.rs",
    "tests/clients/main.rs",
    "crates/storage/raftstore/tests/main.rs",
    "tests/conformance/main.rs",
    "benches/tests/load/main.rs",
    "crates/model/catalog/tests/growth/main.rs",
];

/// Flags of `cargo tests`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Run all tests. Those that need a missing program, such as kubectl or etcd, are counted as skipped
    #[arg(long)]
    all: bool,
    /// Run all tests but the quick ones
    #[arg(long, conflicts_with_all = ["all", "arguments"])]
    second_tier: bool,
    /// Run the quick tests of the API server as a tenant beside a busy neighbour, or on etcd; with TLS and encryption
    #[arg(long, value_parser = SHAPES, conflicts_with_all = ["all", "second_tier", "arguments"])]
    shape: Option<String>,
    /// Arguments for `cargo test`, which then selects among all tests. Example: --test api watches::
    #[arg(allow_hyphen_values = true, trailing_var_arg = true)]
    arguments: Vec<String>,
}

/// A test program, with the tests that it is to run.
struct Job {
    source: String,
    command: Command,
    tests: u64,
}

/// Runs the tests, and ends with the numbers of passed, failed and skipped ones.
///
/// # Errors
/// If the tests can't be built, or one of them fails.
pub(crate) fn run(args: &Args) -> Outcome {
    let finished = if !args.arguments.is_empty() {
        // The parsed arguments would lack a leading `--`, which separates those of the test programs.
        let arguments = std::env::args_os().skip(2);
        vec![run_with_log("cargo test", cargo(&CARGO_TEST).args(arguments), |line| println!("{line}"))?]
    } else if let Some(shape) = &args.shape {
        run_shape(shape)?
    } else if args.all {
        run_tier(Tier::All)?
    } else if args.second_tier {
        run_tier(Tier::Second)?
    } else {
        run_tier(Tier::Quick)?
    };

    let mut summary = Summary::default();
    for program in &finished {
        summary.add(program);
    }
    println!("{summary}");
    if summary.has_failures() {
        return Err(Failure::Found(summary.counts()));
    }
    println!("{}", summary.counts());
    Ok(())
}

fn run_shape(shape: &str) -> Result<Vec<Finished>, Failure> {
    let mut jobs = build(Tier::Quick, QuickList::read()?.without_exceptions_of(shape)?)?;
    // The other programs start no API server.
    jobs.retain(|job| job.source.starts_with("tests/"));
    for job in &mut jobs {
        job.command.env("PINTLE_TEST_SHAPE", shape);
    }
    run_jobs(jobs)
}

fn run_tier(tier: Tier) -> Result<Vec<Finished>, Failure> {
    let mut jobs = build(tier, QuickList::read()?)?;
    if tier == Tier::Quick {
        isolate(&mut jobs)?;
    } else {
        // Only the names of doc tests match this filter. `--doc` would also start rustdoc for each package that has none.
        let mut command = cargo(&CARGO_TEST);
        command.args(["--", "(line"]);
        jobs.push(Job { source: "doc tests".to_owned(), command, tests: 0 });
    }

    jobs.sort_by_key(|job| LONGEST.iter().position(|source| *source == job.source).unwrap_or(LONGEST.len()));
    run_jobs(jobs)
}

/// Builds the test programs of a tier.
fn build(tier: Tier, mut quick_list: QuickList) -> Result<Vec<Job>, Failure> {
    let mut programs = Vec::new();
    if tier == Tier::Quick {
        for build in &QUICK_BUILDS {
            let mut cargo_test = cargo(&["test", "--no-default-features"]);
            cargo_test.args(build.package_arguments()).args(build.targets);
            programs.extend(test_program::build(cargo_test)?);
        }
    } else {
        programs = test_program::build(cargo(&CARGO_TEST))?;
    }

    let mut jobs = Vec::new();
    for program in programs {
        let names = quick_list.select(tier, &program.source, program.list()?);
        if !names.is_empty() {
            jobs.push(Job {
                command: program.command_for(&names),
                source: program.source,
                tests: names.len() as u64,
            });
        }
    }
    quick_list.check_all_matched()?;
    Ok(jobs)
}

/// Lets the quick tests find no program but `pintle`, and no data outside of the repository. So a test that needs more
/// fails on every machine, and not only on that of a new user.
fn isolate(jobs: &mut [Job]) -> Outcome {
    let server = match pintle_skip::path_in_variable(TEST_BINARY) {
        Some(server) => server,
        None => {
            program::run(&mut cargo(&["build", "--no-default-features", "--bin", "pintle"]))?;
            program::server()?
        }
    };

    for Job { command, .. } in jobs {
        command.env(TEST_BINARY, &server).env("PINTLE_FAIL_ON_SKIP", "1");
        for variable in ["PATH", "CARGO", "KUBECTL", "PINTLE_EXTERNAL_DATA", "PINTLE_RELEASES"] {
            command.env(variable, "/nonexistent");
        }
    }
    Ok(())
}

/// Runs one program for each core at a time. Each of them runs several tests, most of which wait for servers.
fn run_jobs(jobs: Vec<Job>) -> Result<Vec<Finished>, Failure> {
    let progress = Progress::start(jobs.iter().map(|job| job.tests).sum());
    let queue = Mutex::new(jobs.into_iter());

    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let results: Result<Vec<Vec<Finished>>, Failure> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(|| work(&queue, &progress))).collect();
        workers.into_iter().map(|worker| worker.join().expect("a worker does not panic")).collect()
    });
    Ok(results?.into_iter().flatten().collect())
}

fn work(queue: &Mutex<impl Iterator<Item = Job>>, progress: &Progress) -> Result<Vec<Finished>, Failure> {
    let mut all = Vec::new();
    loop {
        let Some(mut job) = queue.lock().next() else { return Ok(all) };
        let finished = run_with_log(&job.source, &mut job.command, |line| progress.read_line(line))?;
        if !finished.has_passed {
            progress.print(finished.failures());
        }
        all.push(finished);
    }
}
