//! What a server spends on a batch of requests: CPU time, or instructions.

use super::args::CompareArgs;
use super::operation::Access;
use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use crate::measure::{cpu_since, cpu_times};
use pintle_launcher::WakeUps;
use std::collections::HashMap;
use std::fs;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::sleep;

/// Time for work that follows the last response. Pintle writes its state database half a second later.
const SETTLE: Duration = Duration::from_secs(1);
/// CPU time of the reads of a row at the scale 1, in microseconds. The kernel reports steps of 10 ms.
const READ_TIME_MIN: f64 = 1e6;

/// Runs an API server under callgrind. Its start is not instrumented, which would take minutes.
pub(super) const CALLGRIND_WRAPPER: &str = "valgrind --quiet --tool=callgrind --callgrind-out-file=callgrind \
    --instr-atstart=no --fair-sched=try --compress-strings=no";

/// The parts of a request whose instructions count: the beginning of a function's name, the rows that run it, and a
/// function whose instructions are subtracted. A plain get runs within the second part, so its handler counts twice.
/// The state machine is missing, because most of its work is a search whose length depends on the neighbours of the key.
const PARTS: [(&str, Option<Access>, Option<&str>); 6] = [
    ("pintle_transport::server::connection::serve_connection", None, None),
    // On a slower machine, the cached token expires after fewer requests.
    (
        "pintle_transport::server::http2::requests::handle",
        None,
        Some("pintle_auth::authentication::token::cache::with_timeout"),
    ),
    // On a slower machine, a list yields more often.
    (
        "pintle_handlers::request::read::",
        Some(Access::Read),
        Some("pintle_flowcontrol::cpu::slice::spend_budget"),
    ),
    ("pintle_handlers::request::write::", Some(Access::Write), None),
    ("pintle_raftstore::log::writer::WriterState::write_queued", Some(Access::Write), None),
    ("pintle_watchcache::reflector::Reflector::apply", Some(Access::Write), None),
];
/// Name of the count of the whole process.
const TOTALS: &str = "totals:";
const LAPS: usize = 6;
const BATCHES_PER_LAP: u32 = 4;
/// The first get of each Pod is more expensive than later ones.
const WARM_UP_READS: usize = 20;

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
    /// How often a thread of any process has woken up.
    pub(super) wake_ups: f64,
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
            wake_ups: 0.0,
        }
    }

    /// The cost of one of `count` operations.
    pub(super) fn per(self, count: f64) -> Cost {
        Cost {
            total: self.total / count,
            busiest_apiserver: self.busiest_apiserver / count,
            busiest_member: self.busiest_member / count,
            wake_ups: self.wake_ups / count,
        }
    }
}

impl Counter {
    pub(super) async fn start(plane: &ControlPlane, args: &CompareArgs) -> Result<Counter, Failure> {
        if args.instructions {
            return Ok(Counter::Instructions(Callgrind::start(plane, args.baseline.is_some()).await?));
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
                return Ok(Cost { total: callgrind.measure(plane, access, batch).await?, ..Cost::default() });
            }
        };

        sleep(SETTLE).await;
        let pids = plane.pids();
        let before = cpu_times(&pids)?;
        let wake_ups = WakeUps::start(&pids)?;
        let spent = || {
            let cpu = Cost::new(&cpu_since(&pids, &before)?, plane.apiserver_count());
            Ok::<_, Failure>(Cost { wake_ups: wake_ups.count()? as f64, ..cpu })
        };
        batch().await?;

        // All servers get the same number of writes, so that their memory can be compared.
        if access == Access::Write {
            sleep(SETTLE).await;
            return spent();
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
/// For a baseline only the [`PARTS`] count, because a slower machine has more background work for each request.
/// Rare work within a part, such as the write of the server's Lease, falls into only some laps, so the cheapest lap counts.
#[derive(Debug)]
pub(super) struct Callgrind {
    /// Callgrind numbers its dumps from 1.
    dumps: usize,
    counts_parts: bool,
}

impl Callgrind {
    /// Starts counting.
    async fn start(plane: &ControlPlane, counts_parts: bool) -> Result<Callgrind, Failure> {
        command(plane, &["instrumentation", "on"]).await?;
        Ok(Callgrind { dumps: 0, counts_parts })
    }

    /// Returns the instructions of one batch.
    async fn measure(
        &mut self,
        plane: &ControlPlane,
        access: Access,
        mut batch: impl AsyncFnMut() -> Result<(), Failure>,
    ) -> Result<f64, Failure> {
        if access == Access::Read {
            for _ in 0..WARM_UP_READS {
                batch().await?;
            }
        }
        self.lap(plane).await?;

        let mut laps = Vec::new();
        for _ in 0..LAPS {
            for _ in 0..BATCHES_PER_LAP {
                batch().await?;
            }
            laps.push(self.lap(plane).await?);
        }

        let parts: &[_] = if self.counts_parts { &PARTS } else { &[(TOTALS, None, None)] };
        let mut total = 0;
        for (part, _, excluded) in parts.iter().filter(|(_, rows, _)| rows.is_none_or(|rows| rows == access))
        {
            let count = |lap: &HashMap<String, u64>| {
                let excluded = excluded.and_then(|prefix| outermost(lap, prefix)).unwrap_or(0);
                Some(outermost(lap, part)?.saturating_sub(excluded))
            };
            total += laps.iter().filter_map(count).min().ok_or_else(|| {
                Failure::Wrong(format!(
                    "{part} has not run\nhelp: use a debug build of Pintle, or update {}",
                    file!()
                ))
            })?;
        }
        Ok(total as f64 / f64::from(BATCHES_PER_LAP))
    }

    /// Returns the instructions of each of Pintle's functions since the last call, with all that it has called.
    async fn lap(&mut self, plane: &ControlPlane) -> Result<HashMap<String, u64>, Failure> {
        command(plane, &["dump"]).await?;
        self.dumps += 1;

        let path = plane.path(&format!("callgrind.{}", self.dumps));
        let dump = fs::read_to_string(&path)?;
        fs::remove_file(&path)?;

        let mut functions = HashMap::new();
        let totals =
            dump.lines().rev().find_map(|line| line.strip_prefix(TOTALS)?.trim().parse::<u64>().ok());
        functions.extend(totals.map(|count| (TOTALS.to_owned(), count)));
        for block in dump.split("\nfn=").filter(|block| block.trim_start_matches('<').starts_with("pintle_"))
        {
            let (name, lines) = block.split_once('\n').unwrap_or_default();
            // A line with a position and a count is the function's own work, or a call. Others begin with a word.
            let costs = lines.lines().filter(|line| !line.starts_with(char::is_alphabetic));
            let count: u64 = costs.filter_map(|line| line.split_once(' ')?.1.parse::<u64>().ok()).sum();
            // rustc's two manglings differ in these brackets.
            *functions.entry(name.replace(['<', '>'], "")).or_default() += count;
        }
        Ok(functions)
    }
}

/// The highest count of the functions with this prefix. A name with `'` sums up recursive calls, which overlap.
fn outermost(functions: &HashMap<String, u64>, prefix: &str) -> Option<u64> {
    let matching = functions.iter().filter(|(name, _)| name.starts_with(prefix) && !name.contains('\''));
    matching.map(|(_, count)| *count).max()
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

        let expected = Cost { total: 10.0, busiest_apiserver: 4.0, busiest_member: 3.0, wake_ups: 0.0 };
        assert_eq!(Cost::new(&cpu, 2).per(10.0), expected);
        assert_eq!(Cost::new(&cpu[..1], 1).busiest_member, 0.0);
    }
}
