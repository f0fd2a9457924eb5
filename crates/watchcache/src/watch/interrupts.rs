//! Interrupts of a watch: what its task waits for besides changes, such as a timer. They get a waker of their own, so
//! that they are not polled at each event.

use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use super::watcher::Watcher;

impl Watcher {
    /// Whether [`poll_interrupts`](Self::poll_interrupts) has something to do.
    pub fn has_interrupt(&self) -> bool {
        self.registration.state.has_interrupt()
    }

    /// Calls `poll`, unless it has returned `Pending` and was not woken since.
    pub fn poll_interrupts<T>(
        &mut self,
        context: &mut Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        // Before the check, so that no wake-up after it is lost.
        self.set_task(context.waker());
        let state = &self.registration.state;
        if !state.replace_interrupt(false) {
            return Poll::Pending;
        }

        let waker = Waker::from(Arc::clone(state));
        let polled = poll(&mut Context::from_waker(&waker));
        if polled.is_ready() {
            // Nothing holds the waker now, so the next call has to poll.
            state.replace_interrupt(true);
        }
        polled
    }
}
