//! Counts the instructions that requests cost an API server in user mode.
//!
//! The main task of openraft and the memory monitor are left out: in a debug build each tick of their timers is
//! expensive, and a slow machine has more ticks per request. Rare work, such as the renewal of the server's Lease,
//! falls into only some laps, so the cheapest lap counts.

use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use std::fs;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::Instant;

/// Runs an API server under callgrind. Its start is not instrumented, which would take minutes. Each excluded task
/// has a name for each of rustc's two manglings.
pub(super) const WRAPPER: &str = "valgrind --quiet --tool=callgrind --callgrind-out-file=callgrind \
    --instr-atstart=no --fair-sched=try \
    --toggle-collect=openraft::core::raft_core::RaftCore<*>::main::{{closure}} \
    --toggle-collect=<openraft::core::raft_core::RaftCore<*>>::main::{closure#0} \
    --toggle-collect=pintle_flowcontrol::memory::monitor::MemoryMonitor::run::{{closure}} \
    --toggle-collect=<pintle_flowcontrol::memory::monitor::MemoryMonitor>::run::{closure#0} \
    --collect-atstart=yes";

const LAPS: usize = 3;
/// Long enough that one tick of a timer more or less does not matter.
const LAP_TIME: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Callgrind {
    /// Callgrind numbers its dumps from 1.
    dumps: usize,
}

impl Callgrind {
    /// Starts counting.
    pub(super) async fn start(plane: &ControlPlane) -> Result<Callgrind, Failure> {
        command(plane, &["instrumentation", "on"]).await?;
        Ok(Callgrind { dumps: 0 })
    }

    /// Returns the instructions of one batch. The laps follow each other without a pause, so each one takes over as
    /// much deferred work as it leaves.
    pub(super) async fn measure(
        &mut self,
        plane: &ControlPlane,
        mut batch: impl AsyncFnMut() -> Result<(), Failure>,
    ) -> Result<f64, Failure> {
        self.lap(plane).await?;

        let mut cheapest = f64::INFINITY;
        for _ in 0..LAPS {
            let end = Instant::now() + LAP_TIME;
            let mut batches = 0;
            while batches == 0 || Instant::now() < end {
                batch().await?;
                batches += 1;
            }

            let instructions = self.lap(plane).await?;
            cheapest = cheapest.min(instructions / f64::from(batches));
        }
        Ok(cheapest)
    }

    /// Returns the instructions since the last call.
    async fn lap(&mut self, plane: &ControlPlane) -> Result<f64, Failure> {
        command(plane, &["dump"]).await?;
        self.dumps += 1;

        let path = plane.path(&format!("callgrind.{}", self.dumps));
        let dump = fs::read_to_string(&path)?;
        fs::remove_file(&path)?;

        match dump.lines().rev().find_map(|line| line.strip_prefix("totals:")?.trim().parse().ok()) {
            Some(instructions) => Ok(instructions),
            None => Err(Failure::File { path, why: "no line with totals".to_owned() }),
        }
    }
}

async fn command(plane: &ControlPlane, words: &[&str]) -> Result<(), Failure> {
    let mut vgdb = Command::new("vgdb");
    // Without ptrace, which containers may forbid, the server takes the command when it next runs.
    vgdb.args(["--max-invoke-ms=0", &format!("--pid={}", plane.apiserver_pid())]).args(words);

    let output = vgdb.kill_on_drop(true).output().await?;
    if output.status.success() {
        return Ok(());
    }
    Err(Failure::Server(format!("vgdb failed: {}", String::from_utf8_lossy(&output.stderr).trim_end())))
}
