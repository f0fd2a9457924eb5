//! What the scheduler knows of one flow. Its virtual time is its CPU time divided by its shares; the flow
//! with the least goes first.

use super::nanos;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Most CPU time that a flow can save by being idle. It runs for this long before it has to wait.
pub(super) const CREDIT_MAX: Duration = Duration::from_millis(2);
/// Most CPU time that a flow can be ahead of the others, which limits its wait after a very long poll.
const DEBT_MAX: Duration = Duration::from_millis(100);
/// More shares than these count as these.
const SHARES_MAX: u32 = 1000;
/// Units of virtual time in a nanosecond at one share.
const RESOLUTION: u64 = 16;
/// A poll that costs more counts as this much for the expected cost, so that a single one is soon forgotten.
const EXPECTED_COST_MAX: Duration = Duration::from_millis(2);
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
    /// Key of the flow in the queue; 0 if none of its requests waits. Only the queue writes it.
    queue_key: AtomicU64,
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
        let peak = nanos(cost.min(EXPECTED_COST_MAX)).max(decayed);
        self.0.poll_cost.store(peak, Relaxed);
    }

    /// Whether `other` is this account, or a clone of it.
    pub(super) fn is_same(&self, other: &CpuAccount) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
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
}
