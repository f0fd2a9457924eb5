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
/// The generator has kept up if its delay is at most this: schedulers cause it on a machine that is not busy.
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
    /// How late its timers were, or for how long it had worked without a break.
    pub(crate) delay_milliseconds: Percentiles,
}

/// Timers that record how late they are: one beside the load, which sends, and one among the tasks, which receive.
///
/// A timer is punctual even while a burst of events waits in the sockets, because tasks take turns. So a tick among the
/// tasks also counts as late by the time since a thread has last run out of work: no event can have waited longer.
pub(super) struct Timers {
    pub(super) delays: Arc<Meter>,
    beside_load: Arc<Timer>,
    among_tasks: Arc<Timer>,
    _task: JoinSet<()>,
}

struct Timer {
    state: Mutex<TimerState>,
    delays: Arc<Meter>,
}

struct TimerState {
    next: Instant,
    /// How often the threads had run out of work, and when that number was first seen. `None` for the timer beside the
    /// load: it runs on another thread, so it could see a break one tick late, and report an idle machine as busy.
    breaks: Option<(u64, Instant)>,
}

impl Generator {
    /// `p99` is that of the measured latencies.
    pub(super) fn judge(cores: f64, delays: &Latencies, p99: Duration) -> Generator {
        let threads = Handle::current().metrics().num_workers();
        let available = std::thread::available_parallelism().map_or(threads, usize::from);
        let saturated = cores >= SATURATED * threads.min(available) as f64;

        // A delay matters if it explains a good part of the result. It explains no more than the latency that was measured,
        // because an idle machine has pauses that meet no request. But a long one also lowers the throughput.
        let delay = delays.quantile(0.99).min(p99).max(delays.quantile(0.9));
        let is_late = delay > DELAY_NORMAL.max(p99 / 4);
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
        let verdict = match (kept_up, self.saturated) {
            (true, _) => "kept up",
            (false, true) => "DID NOT KEEP UP, it has used all its cores",
            (false, false) => "DID NOT KEEP UP, its own delay is over a quarter of the p99",
        };
        write!(
            f,
            "{verdict}: {cores:.2} cores on {threads} threads, own delay p99 {p99:.1} ms, max {max:.1} ms"
        )
    }
}

impl Timers {
    pub(super) fn start() -> Timers {
        let delays = Arc::new(Meter::new());
        let timer = |breaks| {
            let state = TimerState { next: Instant::now() + TICK, breaks };
            Arc::new(Timer { state: Mutex::new(state), delays: Arc::clone(&delays) })
        };
        let beside_load = timer(None);
        let among_tasks = timer(Some((breaks(), Instant::now())));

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
        let TimerState { next, breaks: last_break } = &mut *self.state.lock();
        let now = Instant::now();
        let breaks = breaks();
        if let Some(last_break) = last_break
            && last_break.0 != breaks
        {
            *last_break = (breaks, now);
        }
        let busy_since = last_break.map_or(now, |(_, seen)| seen);

        while *next <= now {
            self.delays.took(now - busy_since.min(*next), 0);
            *next += TICK;
        }
        *next
    }
}

/// How often the threads of the runtime have run out of work.
fn breaks() -> u64 {
    let metrics = Handle::current().metrics();
    (0..metrics.num_workers()).map(|worker| metrics.worker_park_count(worker)).sum()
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

    #[tokio::test(start_paused = true)]
    async fn short_stall_that_no_latency_shows_does_not_count() {
        let timers = Timers::start();
        timeout(Duration::from_secs(2), timers.run()).await.unwrap_err();
        advance(Duration::from_millis(60)).await;
        assert!(Generator::judge(0.1, &timers.finish(), Duration::from_millis(3)).kept_up);
        assert!(!Generator::judge(0.1, &timers.finish(), Duration::from_millis(50)).kept_up);

        advance(Duration::from_secs(1)).await;
        assert!(!Generator::judge(0.1, &timers.finish(), Duration::from_millis(3)).kept_up);
    }

    #[tokio::test(start_paused = true)]
    async fn punctual_tick_beside_the_load_is_no_delay_although_it_sees_no_break() {
        let Timers { delays, beside_load, .. } = Timers::start();
        advance(TICK).await;
        beside_load.catch_up();

        assert!(delays.latencies().quantile(1.0) < TICK / 2);
    }

    #[tokio::test(start_paused = true)]
    async fn work_without_a_break_is_a_delay_although_timers_are_punctual() {
        let timers = Timers::start();
        let work = async {
            for _ in 0..200 {
                advance(Duration::from_millis(1)).await;
            }
        };
        tokio::select! {
            () = work => {}
            () = timers.run() => {}
        }

        let busy = Generator::judge(0.1, &timers.finish(), Duration::from_millis(300));
        assert!(!busy.kept_up && busy.delay_milliseconds.max >= 190.0, "{busy}");
    }
}
