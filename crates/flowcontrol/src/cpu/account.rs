//! What the scheduler knows of one flow. Its virtual time is its CPU time divided by its shares; the flow
//! with the least goes first.

use super::{LONG_POLL, nanos};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

/// Most CPU time that a flow can save by being idle. It runs for this long before it has to wait.
pub(super) const CREDIT_MAX: Duration = Duration::from_millis(2);
/// Most CPU time that a flow can be ahead of the others, which limits its wait after a very long poll.
const DEBT_MAX: Duration = Duration::from_millis(100);
/// More shares than these count as these.
const SHARES_MAX: u32 = 1000;
/// Units of virtual time in a nanosecond at one share.
const RESOLUTION: u64 = 16;
/// Excess of long polls over short ones, from which the next poll is expected to be long.
const LONG_EXCESS: Duration = Duration::from_millis(4);
/// Each poll lowers the expected cost by this fraction (1/n).
const COST_DECAY: u64 = 32;

/// CPU time of one flow, connection or source address. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct CpuAccount(Arc<Counters>);

#[derive(Debug, Default)]
struct Counters {
    virtual_time: AtomicU64,
    /// Peak cost of recent polls, in nanoseconds. An update that is lost in a race does no harm.
    poll_cost: AtomicU64,
    /// Time in long polls less that in short ones, in nanoseconds. The same holds for its updates.
    long_excess: AtomicU64,
    /// Key of the flow in the queue; 0 if none of its requests waits. Only the queue writes it.
    queue_key: AtomicU64,
    /// Whether enough short requests for a cohort have waited recently. Only the queue writes it.
    is_crowded: AtomicBool,
}

/// Virtual time that `cost` is for a flow with `shares`.
pub(super) fn virtual_cost(cost: Duration, shares: u32) -> u64 {
    nanos(cost).saturating_mul(RESOLUTION) / u64::from(shares.clamp(1, SHARES_MAX))
}

impl CpuAccount {
    pub(super) fn virtual_time(&self) -> u64 {
        self.0.virtual_time.load(Relaxed)
    }

    /// Whether the flow may skip the queue: none of its requests waits there, and it has used no more than the
    /// waiting flows, whose virtual time is `clock`.
    pub(super) fn is_light(&self, clock: u64) -> bool {
        self.queue_key() == 0 && self.virtual_time() <= clock
    }

    /// Adds `cost`. The virtual time stays between [`CREDIT_MAX`] behind `clock` and [`DEBT_MAX`] ahead of it.
    pub(super) fn charge(&self, cost: Duration, shares: u32, clock: u64) {
        let time = &self.0.virtual_time;
        let earliest = clock.saturating_sub(virtual_cost(CREDIT_MAX, shares));
        let latest = clock.saturating_add(virtual_cost(DEBT_MAX, shares));

        let added = virtual_cost(cost.min(DEBT_MAX), shares);
        time.update(Relaxed, Relaxed, |time| time.max(earliest).saturating_add(added).min(latest));
    }

    /// Forgets what the flow has used. Only a change is written, so that threads can share the cache line.
    pub(super) fn forgive(&self) {
        if self.virtual_time() != 0 {
            self.0.virtual_time.store(0, Relaxed);
        }
    }

    /// Expected cost of the next poll; rather too high than too low.
    pub(super) fn poll_cost(&self) -> Duration {
        Duration::from_nanos(self.0.poll_cost.load(Relaxed))
    }

    pub(super) fn record_cost(&self, cost: Duration) {
        let before = self.0.poll_cost.load(Relaxed);
        let decayed = before - before / COST_DECAY;
        let peak = nanos(cost.min(LONG_POLL)).max(decayed);
        self.0.poll_cost.store(peak, Relaxed);
    }

    /// Whether the flow spends most of its time in long polls. A single one is not enough.
    pub(super) fn has_long_polls(&self) -> bool {
        self.0.long_excess.load(Relaxed) >= nanos(LONG_EXCESS)
    }

    pub(super) fn record_poll(&self, cost: Duration, is_long: bool) {
        self.record_cost(cost);

        let before = self.0.long_excess.load(Relaxed);
        let excess = if is_long {
            // One poll can't reach the threshold alone, and the upper bound lets short polls undo it soon.
            let added = nanos(cost.min(LONG_EXCESS / 2));
            (before + added).min(nanos(2 * LONG_EXCESS))
        } else {
            before.saturating_sub(nanos(cost))
        };
        self.0.long_excess.store(excess, Relaxed);
    }

    pub(super) fn is_crowded(&self) -> bool {
        self.0.is_crowded.load(Relaxed)
    }

    pub(super) fn set_crowded(&self, is_crowded: bool) {
        self.0.is_crowded.store(is_crowded, Relaxed);
    }

    pub(super) fn queue_key(&self) -> u64 {
        self.0.queue_key.load(Relaxed)
    }

    pub(super) fn set_queue_key(&self, key: u64) {
        self.0.queue_key.store(key, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLOCK: u64 = 1 << 40;

    #[test]
    fn idle_flow_saves_only_a_little_credit() {
        let account = CpuAccount::default();
        account.charge(CREDIT_MAX, 10, CLOCK);
        assert!(account.is_light(CLOCK));

        account.charge(Duration::from_micros(1), 10, CLOCK);
        assert!(!account.is_light(CLOCK));

        account.forgive();
        assert!(account.is_light(CLOCK));
    }

    #[test]
    fn debt_is_bounded_also_without_shares() {
        let account = CpuAccount::default();
        account.charge(Duration::MAX, 0, CLOCK);
        account.charge(Duration::MAX, 0, CLOCK);
        assert!(account.is_light(CLOCK + virtual_cost(DEBT_MAX, 1)));
    }

    #[test]
    fn long_polls_are_expected_after_several_and_until_short_ones_prevail() {
        let account = CpuAccount::default();
        account.record_poll(Duration::from_secs(1), true);
        assert!(!account.has_long_polls());

        for _ in 0..100 {
            account.record_poll(Duration::from_millis(3), true);
            account.record_poll(Duration::from_micros(100), false);
        }
        assert!(account.has_long_polls());

        for _ in 0..40 {
            account.record_poll(Duration::from_micros(100), false);
        }
        assert!(!account.has_long_polls());
    }
}
