//! The timer of periodic checks. All of them count from one instant, so that an idle process wakes once for all.

use parking_lot::Mutex;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::{Instant, Sleep, sleep_until};

/// Time without activity after which a process is idle.
const IDLE_AFTER: Duration = Duration::from_secs(10);
/// The ticks of an idle process are put off until the next multiple of this. Each wakes several threads. It divides
/// five seconds, so that the longer periods stay exact.
const IDLE_PERIOD: Duration = Duration::from_millis(2500);

/// Only an API server sets it. Tests and simulations don't, because each of their runtimes has its own clock.
static CLOCK: OnceLock<Clock> = OnceLock::new();

struct Clock {
    origin: Instant,
    /// Whether there was activity since `active_at` was set.
    is_active: AtomicBool,
    active_at: Mutex<Instant>,
}

impl Clock {
    fn new() -> Clock {
        let origin = Instant::now();
        Clock { origin, is_active: AtomicBool::new(false), active_at: Mutex::new(origin) }
    }

    fn tick_after(&self, instant: Instant, period: Duration) -> Instant {
        let mut active_at = self.active_at.lock();
        if self.is_active.swap(false, Ordering::Relaxed) {
            *active_at = Instant::now();
        }

        let tick = multiple_after(self.origin, instant, period);
        if active_at.elapsed() < IDLE_AFTER {
            return tick;
        }
        multiple_after(self.origin, tick - Duration::from_nanos(1), IDLE_PERIOD)
    }
}

/// Lets all ticks of this process count from now.
pub fn align_ticks() {
    CLOCK.get_or_init(Clock::new);
}

/// Keeps the process from being idle. Only the first call after each tick writes anything.
pub fn note_activity() {
    if let Some(clock) = CLOCK.get()
        && !clock.is_active.load(Ordering::Relaxed)
    {
        clock.is_active.store(true, Ordering::Relaxed);
    }
}

/// Waits for the next multiple of `period`, which is a number of seconds. An idle process may wait up to two seconds longer.
pub fn next_tick(period: Duration) -> Sleep {
    sleep_until(tick_after(Instant::now(), period))
}

/// When [`next_tick`] ends if it begins at `instant`.
pub fn tick_after(instant: Instant, period: Duration) -> Instant {
    CLOCK.get().map_or(instant + period, |clock| clock.tick_after(instant, period))
}

/// The first instant after `instant` that is a multiple of `period` away from `origin`.
pub fn multiple_after(origin: Instant, instant: Instant, period: Duration) -> Instant {
    let passed = (instant - origin).as_nanos().checked_rem(period.as_nanos()).unwrap_or_default();
    instant + period - Duration::from_nanos(u64::try_from(passed).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn ticks_coincide_and_are_fewer_without_activity() {
        let clock = Clock::new();
        let next = || {
            [1, 2, 5]
                .map(|period| clock.tick_after(Instant::now(), Duration::from_secs(period)) - clock.origin)
        };

        tokio::time::advance(Duration::from_millis(300)).await;
        assert_eq!(next(), [1, 2, 5].map(Duration::from_secs));
        tokio::time::advance(IDLE_AFTER).await;
        assert_eq!(next(), [12_500, 12_500, 15_000].map(Duration::from_millis));
        clock.is_active.store(true, Ordering::Relaxed);
        assert_eq!(next(), [11, 12, 15].map(Duration::from_secs));
    }
}
