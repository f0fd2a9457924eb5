//! Condition that holds for ever once it holds. Readers then need no lock, whose cache line all threads would write.

use std::sync::atomic::{AtomicBool, Ordering};

/// Remembers that a condition was true.
#[derive(Debug, Default)]
pub(crate) struct Latch(AtomicBool);

impl Latch {
    /// Returns the result of `condition`, which is not called again after it was true.
    pub(crate) fn holds(&self, condition: impl FnOnce() -> bool) -> bool {
        if self.0.load(Ordering::Acquire) {
            return true;
        }

        let holds = condition();
        if holds {
            self.0.store(true, Ordering::Release);
        }
        holds
    }
}
