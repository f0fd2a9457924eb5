//! CPU time of a poll.
//!
//! The wall clock is cheap, but goes on while the kernel runs another thread; a flow must not pay for that.
//! The CPU clock of the thread needs a system call, so it only corrects long measurements.

use rustix::time::{ClockId, clock_gettime};
use std::cell::Cell;
use std::time::Duration;
use tokio::time::Instant;

/// Wall time from which a measurement is corrected.
const CORRECTED_FROM: Duration = Duration::from_micros(250);
/// Greatest age of a reading of the CPU clock that a measurement starts from, and so its greatest error.
const READING_AGE_MAX: Duration = Duration::from_micros(500);

thread_local! {
    /// Last reading of the CPU clock of this thread, and when it was taken.
    static READING: Cell<Option<(Duration, Instant)>> = const { Cell::new(None) };
}

/// Measurement on one thread. While tokio's clock is paused, it measures nothing.
#[derive(Debug)]
pub(super) struct Stopwatch {
    started: Instant,
    cpu_before: Duration,
}

impl Stopwatch {
    pub(super) fn start(now: Instant) -> Stopwatch {
        let cpu_before = match READING.get() {
            Some((cpu, taken)) if now.saturating_duration_since(taken) < READING_AGE_MAX => cpu,
            _ => read_cpu_clock(now),
        };
        Stopwatch { started: now, cpu_before }
    }

    pub(super) fn stop(self, now: Instant) -> Duration {
        let wall = now.saturating_duration_since(self.started);
        if wall < CORRECTED_FROM {
            return wall;
        }
        wall.min(read_cpu_clock(now).saturating_sub(self.cpu_before))
    }
}

fn read_cpu_clock(now: Instant) -> Duration {
    let cpu = thread_cpu_time();
    READING.set(Some((cpu, now)));
    cpu
}

pub(super) fn thread_cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).expect("CPU time is not negative")
}
