//! What a server has spent: CPU time, or instructions.

use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use crate::measure::used;
use std::fs;
use tokio::process::Command;

/// Runs an API server under callgrind. Its start is not instrumented, which would take minutes.
pub(super) const CALLGRIND: &str =
    "valgrind --quiet --tool=callgrind --instr-atstart=no --fair-sched=try --callgrind-out-file=callgrind";

#[derive(Debug)]
pub(super) enum Counter {
    /// Microseconds of all processes, in user mode and in the kernel.
    CpuTime { total: f64 },
    /// Instructions of the API server in user mode. Callgrind numbers its dumps from 1.
    Instructions { dumps: usize },
}

impl Counter {
    pub(super) async fn start(plane: &ControlPlane, instructions: bool) -> Result<Counter, Failure> {
        if !instructions {
            return Ok(Counter::CpuTime { total: 0.0 });
        }

        command_callgrind(plane, &["instrumentation", "on"]).await?;
        Ok(Counter::Instructions { dumps: 0 })
    }

    /// What the server has spent since the previous call.
    pub(super) async fn lap(&mut self, plane: &ControlPlane) -> Result<f64, Failure> {
        match self {
            Counter::CpuTime { total } => {
                let now = used(&plane.pids())?.unwrap_or_default().cpu.as_secs_f64() * 1e6;
                Ok(now - std::mem::replace(total, now))
            }
            Counter::Instructions { dumps } => {
                command_callgrind(plane, &["dump"]).await?;
                *dumps += 1;

                let path = plane.path(&format!("callgrind.{dumps}"));
                let dump = fs::read_to_string(&path)?;
                fs::remove_file(&path)?;

                let total = dump.lines().find_map(|line| line.strip_prefix("totals:")?.trim().parse().ok());
                total.ok_or_else(|| Failure::File { path, why: "no line with totals".to_owned() })
            }
        }
    }
}

async fn command_callgrind(plane: &ControlPlane, words: &[&str]) -> Result<(), Failure> {
    let mut vgdb = Command::new("vgdb");
    // Without ptrace, which containers may forbid, the server takes the command when it next runs.
    vgdb.args(["--max-invoke-ms=0", &format!("--pid={}", plane.apiserver_pid())]).args(words);

    let output = vgdb.kill_on_drop(true).output().await?;
    if output.status.success() {
        return Ok(());
    }
    Err(Failure::Server(format!("vgdb failed: {}", String::from_utf8_lossy(&output.stderr).trim_end())))
}
