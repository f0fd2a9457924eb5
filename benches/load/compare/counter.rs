//! What a server spends on a batch of requests: CPU time, or instructions.

use super::args::CompareArgs;
use super::rows::Access;
use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use crate::measure::{cpu_since, cpu_times};
use std::fs;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::{Instant, sleep};

/// Time for work that follows the last response. Pintle writes its state database half a second later.
const SETTLE: Duration = Duration::from_secs(1);
/// CPU time of the reads of a row at the scale 1, in microseconds. The kernel reports steps of 10 ms.
const READ_TIME_MIN: f64 = 1e6;

/// Runs an API server under callgrind. Its start is not instrumented, which would take minutes. Each excluded task
/// has a name for each of rustc's two manglings.
pub(super) const CALLGRIND_WRAPPER: &str = "valgrind --quiet --tool=callgrind --callgrind-out-file=callgrind \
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
pub(super) enum Counter {
    /// Microseconds of all processes, in user mode and in the kernel.
    CpuTime {
        read_time_min: f64,
    },
    Instructions(Callgrind),
}

/// Microseconds or instructions.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Cost {
    /// Of all processes.
    pub(super) total: f64,
    pub(super) busiest_apiserver: f64,
    /// 0 with embedded storage.
    pub(super) busiest_member: f64,
}

impl Cost {
    /// From the CPU time of each process, which begins with those of the `apiservers`.
    pub(super) fn new(cpu: &[Duration], apiservers: usize) -> Cost {
        let micros: Vec<f64> = cpu.iter().map(|cpu| cpu.as_micros() as f64).collect();
        let (apiservers, members) = micros.split_at(apiservers);
        let busiest = |processes: &[f64]| processes.iter().copied().fold(0.0, f64::max);

        Cost {
            total: micros.iter().sum(),
            busiest_apiserver: busiest(apiservers),
            busiest_member: busiest(members),
        }
    }

    /// The cost of one of `count` operations.
    pub(super) fn per(self, count: f64) -> Cost {
        Cost {
            total: self.total / count,
            busiest_apiserver: self.busiest_apiserver / count,
            busiest_member: self.busiest_member / count,
        }
    }
}

impl Counter {
    pub(super) async fn start(plane: &ControlPlane, args: &CompareArgs) -> Result<Counter, Failure> {
        if args.instructions {
            return Ok(Counter::Instructions(Callgrind::start(plane).await?));
        }
        Ok(Counter::CpuTime { read_time_min: READ_TIME_MIN * args.scale })
    }

    /// Returns the cost of one batch, which may run several times.
    pub(super) async fn measure(
        &mut self,
        plane: &ControlPlane,
        access: Access,
        mut batch: impl AsyncFnMut() -> Result<(), Failure>,
    ) -> Result<Cost, Failure> {
        let read_time_min = match self {
            Counter::CpuTime { read_time_min } => *read_time_min,
            Counter::Instructions(callgrind) => {
                return Ok(Cost { total: callgrind.measure(plane, batch).await?, ..Cost::default() });
            }
        };

        sleep(SETTLE).await;
        let pids = plane.pids();
        let before = cpu_times(&pids)?;
        let spent = || cpu_since(&pids, &before).map(|cpu| Cost::new(&cpu, plane.apiserver_count()));
        batch().await?;

        // All servers get the same number of writes, so that their memory can be compared.
        if access == Access::Write {
            sleep(SETTLE).await;
            return Ok(spent()?);
        }

        let mut batches = 1;
        while spent()?.total < read_time_min {
            batch().await?;
            batches += 1;
        }
        Ok(spent()?.per(f64::from(batches)))
    }
}

/// Counts the instructions that requests cost an API server in user mode.
///
/// The main task of openraft and the memory monitor are left out: in a debug build each tick of their timers is
/// expensive, and a slow machine has more ticks per request. Rare work, such as the renewal of the server's Lease,
/// falls into only some laps, so the cheapest lap counts.
#[derive(Debug)]
pub(super) struct Callgrind {
    /// Callgrind numbers its dumps from 1.
    dumps: usize,
}

impl Callgrind {
    /// Starts counting.
    async fn start(plane: &ControlPlane) -> Result<Callgrind, Failure> {
        command(plane, &["instrumentation", "on"]).await?;
        Ok(Callgrind { dumps: 0 })
    }

    /// Returns the instructions of one batch. The laps follow each other without a pause, so each one takes over as
    /// much deferred work as it leaves.
    async fn measure(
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busiest_processes_are_found_for_each_role() {
        let cpu = [20, 40, 10, 30, 0].map(Duration::from_micros);

        let expected = Cost { total: 10.0, busiest_apiserver: 4.0, busiest_member: 3.0 };
        assert_eq!(Cost::new(&cpu, 2).per(10.0), expected);
        assert_eq!(Cost::new(&cpu[..1], 1).busiest_member, 0.0);
    }
}
