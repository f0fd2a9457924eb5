//! Each seed runs in a process of its own, on a new thread with a simulated C library. So no static value and
//! no generator of any library depends on an earlier seed, and a replay starts exactly as the first run did.

use super::machine::{LogPrefix, clocks};
use super::run::run;
use super::settings::{ApiSeed, write_files};
use crate::host::is_repeatable;
use crate::panics;
use crate::random::Random;
use crate::simulation::Outcome;
use pintle_raftstore::executor::{self, SimulationGuard};
use serde::{Deserialize, Serialize};
use std::fs;
use std::io;
use std::path::Path;
use std::process::Command;
use std::thread;

/// File in which the process of a seed leaves its outcome.
const OUTCOME_FILE: &str = "outcome.json";
/// All servers share one stack, and their futures are large without optimization.
const STACK_BYTES: usize = 64 << 20;

#[derive(Deserialize, Serialize)]
#[serde(remote = "Outcome")]
struct OutcomeJson {
    seed: u64,
    trace: u64,
    events: u64,
    violations: Vec<String>,
    millis: u64,
    calls: [u64; 3],
    revisions: u64,
    faults: Vec<(String, u64)>,
    observed: Vec<String>,
}

/// Whether a run with API servers is fully determined by its seed. That also needs Linux with glibc.
pub const fn is_api_repeatable() -> bool {
    is_repeatable() && pintle_simulated_libc::IS_SUPPORTED
}

/// Simulates a seed in a new process of `program`, which is `pintle-simulation`. If that process fails, the
/// outcome has the reason as its violation.
pub fn simulate_api(program: &Path, seed: &ApiSeed) -> Outcome {
    run_process(program, seed).unwrap_or_else(|error| {
        let violations = vec![format!("the process of the seed has failed: {error}")];
        Outcome { seed: seed.seed, violations, ..Outcome::default() }
    })
}

fn run_process(program: &Path, seed: &ApiSeed) -> io::Result<Outcome> {
    let directory = tempfile::tempdir()?;
    let mut command = Command::new(program);
    command.arg(format!("--seed={}", seed.seed)).arg(format!("--api-servers={}", seed.api_servers));
    command.arg(format!("--fault-seconds={}", seed.fault_seconds));
    command.arg("--run-in").arg(directory.path());
    if seed.prints_trace {
        command.arg("--trace");
    }
    if seed.prints_logs {
        command.arg("--logs");
    }

    let status = command.status()?;
    if !status.success() {
        return Err(io::Error::other(status.to_string()));
    }
    let json = fs::read(directory.path().join(OUTCOME_FILE))?;
    Ok(OutcomeJson::deserialize(&mut serde_json::Deserializer::from_slice(&json))?)
}

/// The work of the process that [`simulate_api`] starts.
///
/// # Errors
/// If `directory` can't be written, or the simulation has panicked.
pub fn run_in_this_process(seed: ApiSeed, directory: &Path) -> io::Result<()> {
    if seed.prints_logs {
        print_logs();
    }
    write_files(directory)?;

    let outcome = on_new_thread(|| {
        let (random, _simulated) = enter_simulation(seed.seed);
        run(&seed, directory, random)
    })?;

    let mut json = Vec::new();
    OutcomeJson::serialize(&outcome, &mut serde_json::Serializer::new(&mut json))?;
    fs::write(directory.join(OUTCOME_FILE), json)
}

pub(super) fn print_logs() {
    tracing_subscriber::fmt().with_max_level(tracing::Level::INFO).with_timer(LogPrefix).init();
}

pub(super) fn on_new_thread<T: Send>(simulation: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    thread::scope(|scope| {
        let running = thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, simulation)?;
        running.join().map_err(|_| io::Error::other("the simulation has panicked"))?
    })
}

/// Simulates the clocks, random numbers and disks of this thread, which must be new.
pub(super) fn enter_simulation(seed: u64) -> (Random, SimulationGuard) {
    let mut random = Random::new(seed);
    pintle_simulated_libc::simulate(random.number(), clocks(0, 0));
    let simulated = executor::simulate(random.number());
    panics::capture();

    (random, simulated)
}
