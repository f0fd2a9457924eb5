//! Whether this program has kept up. While it is busy, paused or waiting for a core, all latencies grow by as much, and
//! that says nothing about the server.

use super::{Latencies, Meter, Percentiles};
use parking_lot::Mutex;
use rustix::time::{ClockId, clock_gettime};
use serde::Serialize;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

const TICK: Duration = Duration::from_millis(10);
/// A delay that is never held against the generator: schedulers cause it on a machine that is not busy.
const DELAY_NORMAL: Duration = Duration::from_millis(10);
/// Share of its cores from which a process counts as saturated.
pub(super) const SATURATED: f64 = 0.9;

/// How the generator did in one measurement.
#[derive(Clone, Copy, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Generator {
    pub(crate) kept_up: bool,
    pub(crate) threads: usize,
    pub(crate) cores: f64,
    /// Whether it has used nearly all the CPU time that its threads could get.
    pub(crate) saturated: bool,
    /// How late its timers were.
    pub(crate) delay_milliseconds: Percentiles,
}

/// Timers that record how late they are: one beside the load, which sends, and one among the tasks, which receive.
pub(super) struct Timers {
    pub(super) delays: Arc<Meter>,
    beside_load: Arc<Timer>,
    among_tasks: Arc<Timer>,
    _task: JoinSet<()>,
}

struct Timer {
    next: Mutex<Instant>,
    delays: Arc<Meter>,
}

impl Generator {
    /// `p99` is that of the measured latencies.
    pub(super) fn judge(cores: f64, delays: &Latencies, p99: Duration) -> Generator {
        let threads = Handle::current().metrics().num_workers();
        let available = std::thread::available_parallelism().map_or(threads, usize::from);
        let saturated = cores >= SATURATED * threads.min(available) as f64;

        // A delay matters if it explains a good part of the result.
        let is_late = delays.quantile(0.99) > DELAY_NORMAL.max(p99 / 4);
        Generator {
            kept_up: !saturated && !is_late,
            threads,
            cores,
            saturated,
            delay_milliseconds: delays.percentiles(),
        }
    }
}

impl fmt::Display for Generator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Generator { kept_up, threads, cores, delay_milliseconds: Percentiles { p99, max, .. }, .. } =
            self;
        let verdict = if *kept_up { "kept up" } else { "DID NOT KEEP UP" };
        write!(
            f,
            "{verdict}: {cores:.2} cores on {threads} threads, own delay p99 {p99:.1} ms, max {max:.1} ms"
        )
    }
}

impl Timers {
    pub(super) fn start() -> Timers {
        let delays = Arc::new(Meter::new());
        let timer =
            || Arc::new(Timer { next: Mutex::new(Instant::now() + TICK), delays: Arc::clone(&delays) });
        let (beside_load, among_tasks) = (timer(), timer());

        let mut task = JoinSet::new();
        task.spawn(Arc::clone(&among_tasks).run());
        Timers { delays, beside_load, among_tasks, _task: task }
    }

    /// Never returns. The task of the load must poll it.
    pub(super) async fn run(&self) {
        Arc::clone(&self.beside_load).run().await;
    }

    /// All delays, including those of a stall that lasts until now.
    pub(super) fn finish(&self) -> Latencies {
        self.beside_load.catch_up();
        self.among_tasks.catch_up();
        self.delays.latencies()
    }
}

impl Timer {
    async fn run(self: Arc<Timer>) {
        loop {
            sleep_until(self.catch_up()).await;
        }
    }

    /// Records each tick that is due, so that a stall weighs as much as it has lasted. Returns the time of the next one.
    fn catch_up(&self) -> Instant {
        let (now, mut next) = (Instant::now(), self.next.lock());
        while *next <= now {
            self.delays.took(now - *next, 0);
            *next += TICK;
        }
        *next
    }
}

/// CPU time of this process.
pub(super) fn own_cpu() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::{advance, timeout};

    #[tokio::test(start_paused = true)]
    async fn stall_counts_against_the_generator_if_it_explains_the_latency() {
        let timers = Timers::start();
        timeout(Duration::from_secs(8), timers.run()).await.unwrap_err();
        assert!(Generator::judge(0.1, &timers.finish(), Duration::from_millis(1)).kept_up);
        assert!(!Generator::judge(0.95, &timers.finish(), Duration::from_millis(1)).kept_up);

        advance(Duration::from_secs(2)).await;
        let stalled = Generator::judge(0.1, &timers.finish(), Duration::from_secs(2));
        assert!(!stalled.kept_up && stalled.delay_milliseconds.max >= 1990.0, "{stalled}");
        assert!(Generator::judge(0.1, &timers.finish(), Duration::from_secs(12)).kept_up);
    }
}
