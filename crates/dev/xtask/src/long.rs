//! `cargo xtask long`: the tests and the long suites at their full length, as a release needs them.
//!
//! Those with real servers test an optimized server. For a release, `--binary` names the one in its packages.

use crate::Outcome;
use crate::failure::Failure;
use crate::package::build;
use crate::program::{self, cargo};
use crate::stages::Stages;
use crate::suites::{chaos, cluster, soak};
use crate::{install, releases};
use clap::ValueEnum;
use std::path::PathBuf;
use std::process::Command;

/// Flags of `cargo xtask long`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Runs to start; by default all
    runs: Vec<Run>,
    /// Duration of each simulation, chaos and soak test, of the search for differences, and of each fuzz target
    #[arg(long, default_value_t = 10)]
    minutes: u16,
    /// Server to test, such as that of a release; by default a build with the cargo profile `dist`
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

impl Args {
    fn server(&self) -> Result<PathBuf, Failure> {
        match &self.binary {
            Some(binary) => binary.canonicalize().map_err(|error| Failure::file(binary, error)),
            None => build::server(),
        }
    }
}

#[derive(Clone, Copy, ValueEnum)]
enum Run {
    Tests,
    Install,
    Model,
    Simulation,
    Chaos,
    Soak,
    Cluster,
    Differences,
    Benchmarks,
    Fuzzing,
}

/// Starts the runs one after the other.
pub(crate) fn run(args: &Args) -> Outcome {
    let runs = if args.runs.is_empty() { Run::value_variants() } else { &args.runs };
    let minutes = args.minutes.to_string();
    let seconds = (u32::from(args.minutes) * 60).to_string();
    let threads = std::thread::available_parallelism().map_or(1, usize::from).to_string();

    let mut stages = Stages::default();
    let mut start = |run: &Run| match run {
        Run::Tests => stages.run("tests", "run the failed test alone, with PINTLE_LONG_TESTS=1", || {
            releases::build_missing()?;
            // With jemalloc, which `cargo verify` leaves out.
            program::run(cargo(&["test", "--workspace"]).env("PINTLE_LONG_TESTS", "1"))
        }),
        Run::Install => {
            let advice = "run the printed command; dependencies may need an exact version";
            stages.run("install", advice, || install::run(&install::Args::default()))
        }
        Run::Model => stages.run("model", "follow the printed steps in `decide`", || {
            program::run(&mut cargo(&["model-check", "--mishaps=2", "--terms=2", "--entries=3"]))
        }),
        Run::Simulation => {
            stages.run("simulation", "run the printed command, which replays the seed", || {
                let simulate = || cargo(&["simulate", "--minutes", &minutes, "--threads", &threads]);

                program::run(&mut simulate())?;
                program::run(simulate().arg("--mishaps"))?;
                program::run(simulate().args(["--api-servers", "2"]))
            })
        }
        Run::Chaos => {
            let advice = "run the printed command again with the printed `--seed`";

            stages.run("chaos", advice, || chaos::run_long(&args.server()?, &minutes));
            stages.run("small disks", advice, || chaos::run_with_small_disks(&args.server()?, &minutes));
            stages.run("upgrade", advice, || chaos::run_with_upgrade(&args.server()?, &minutes))
        }
        Run::Soak => stages.run("soak", "see docs/operations/soak-test.md", || {
            soak::run_long(&args.server()?, args.minutes)
        }),
        Run::Cluster => stages.run("cluster", "see tests/cluster/README.md", || {
            cluster::check_machine()?;
            let server = args.server()?;
            releases::build_missing()?;

            program::run(cargo(&["cluster", "--all", "--binary"]).arg(&server))
        }),
        Run::Differences => {
            stages.run("differences", "run the printed command, which replays the case", || {
                program::run(&mut cargo(&["differences", "--seconds", &seconds]))
            })
        }
        Run::Benchmarks => stages.run("benchmarks", "see benches/README.md", || {
            let server = args.server()?;

            program::run(cargo(&["compare"]).arg(&server))?;
            program::run(cargo(&["load", "matrix", "--sample=20", "--pintle"]).arg(&server))?;
            program::run(cargo(&["storage-bench", "--pintle"]).arg(&server))
        }),
        Run::Fuzzing => stages.run("fuzzing", "see tests/fuzz/README.md", || {
            program::run(Command::new("tests/fuzz/run").arg(&seconds))
        }),
    };
    for run in runs {
        start(run);
    }
    stages.finish()
}
