//! Memory for one step of work that does not wait for anything, such as decoding an object for a response.

use super::MemoryBudget;
use parking_lot::{ReentrantMutex, ReentrantMutexGuard};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Bytes that a step may take without a reservation. The number of request threads bounds their sum.
const SMALL_STEP: usize = 1 << 20;

/// Steps for which the budget has no room run one at a time, in the part of the limit that is outside of the budget.
/// Their holder waits for nothing else, so each of them gets its turn.
static BEYOND_BUDGET: ReentrantMutex<()> = ReentrantMutex::new(());

#[derive(Debug)]
pub(crate) enum WorkMemory {
    InBudget { budget: Arc<MemoryBudget>, bytes: usize },
    BeyondBudget { _turn: ReentrantMutexGuard<'static, ()> },
}

impl MemoryBudget {
    /// A step never makes the budget tight, because it can wait, while other requests would be rejected. Blocks. `None`
    /// for a small step.
    pub(crate) fn reserve_for_work(self: &Arc<Self>, bytes: usize) -> Option<WorkMemory> {
        if bytes <= SMALL_STEP {
            return None;
        }

        let with_step = |used: usize| used.checked_add(bytes).filter(|sum| *sum <= self.tight_from());
        Some(match self.used.try_update(Relaxed, Relaxed, with_step) {
            Ok(_) => WorkMemory::InBudget { budget: Arc::clone(self), bytes },
            Err(_) => WorkMemory::BeyondBudget { _turn: BEYOND_BUDGET.lock() },
        })
    }
}

impl Drop for WorkMemory {
    fn drop(&mut self) {
        if let WorkMemory::InBudget { budget, bytes } = self {
            budget.used.fetch_sub(*bytes, Relaxed);
            budget.wake_waiters();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_that_would_make_the_budget_tight_run_one_at_a_time() {
        let budget = Arc::<MemoryBudget>::default();
        budget.resize(8 * SMALL_STEP, 0);

        let within = budget.reserve_for_work(5 * SMALL_STEP);
        assert!(!BEYOND_BUDGET.is_owned_by_current_thread());
        let beyond = budget.reserve_for_work(2 * SMALL_STEP);
        assert!(BEYOND_BUDGET.is_owned_by_current_thread());
        assert_eq!(budget.used(), 5 * SMALL_STEP);

        drop((within, beyond));
        assert!(!BEYOND_BUDGET.is_owned_by_current_thread());
        assert_eq!(budget.used(), 0);
    }
}
