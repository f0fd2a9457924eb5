//! Counts the instructions that requests cost an API server in user mode, without its background work.
//!
//! Timers that fire many times a second, such as those of Raft and of the memory monitor, cost the same in each second.
//! Their rate is measured on the idle server, and subtracted. Rarer work, such as the renewal of the server's Lease,
//! falls into only some laps, so the cheapest lap counts.

use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use std::fs;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::{Instant, sleep};

/// Runs an API server under callgrind. Its start is not instrumented, which would take minutes.
pub(super) const WRAPPER: &str =
    "valgrind --quiet --tool=callgrind --instr-atstart=no --fair-sched=try --callgrind-out-file=callgrind";

const LAPS: usize = 4;
/// Long enough that one tick of a timer more or less does not matter.
const LAP_TIME: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Callgrind {
    /// Callgrind numbers its dumps from 1.
    dumps: usize,
    last_dump: Instant,
    /// Instructions per second of the idle server.
    idle_rate: f64,
}

/// What happened between two dumps.
#[derive(Clone, Copy, Debug)]
struct Lap {
    instructions: f64,
    seconds: f64,
}

impl Callgrind {
    /// Starts counting. The server must be idle.
    pub(super) async fn start(plane: &ControlPlane) -> Result<Callgrind, Failure> {
        command(plane, &["instrumentation", "on"]).await?;
        let mut callgrind = Callgrind { dumps: 0, last_dump: Instant::now(), idle_rate: f64::INFINITY };
        callgrind.lap(plane).await?;

        for _ in 0..LAPS {
            sleep(LAP_TIME).await;
            let lap = callgrind.lap(plane).await?;
            callgrind.idle_rate = callgrind.idle_rate.min(lap.instructions / lap.seconds);
        }
        Ok(callgrind)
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
            let mut batches = 0;
            while batches == 0 || self.last_dump.elapsed() < LAP_TIME {
                batch().await?;
                batches += 1;
            }

            let lap = self.lap(plane).await?;
            let background = self.idle_rate * lap.seconds;
            cheapest = cheapest.min((lap.instructions - background) / f64::from(batches));
        }
        Ok(cheapest)
    }

    async fn lap(&mut self, plane: &ControlPlane) -> Result<Lap, Failure> {
        command(plane, &["dump"]).await?;
        let seconds = self.last_dump.elapsed().as_secs_f64();
        self.last_dump = Instant::now();
        self.dumps += 1;

        let path = plane.path(&format!("callgrind.{}", self.dumps));
        let dump = fs::read_to_string(&path)?;
        fs::remove_file(&path)?;

        match dump.lines().rev().find_map(|line| line.strip_prefix("totals:")?.trim().parse().ok()) {
            Some(instructions) => Ok(Lap { instructions, seconds }),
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
