//! Logs the start and the end of a storage outage once, however many reflectors are disconnected and however often they
//! retry.

use parking_lot::Mutex;
use pintle_storage::Error;

/// Disconnected reflectors.
#[derive(Debug, Default)]
pub(crate) struct Outage(Mutex<OutageState>);

#[derive(Debug, Default)]
struct OutageState {
    reflectors: usize,
    outage: pintle_retry::Outage,
}

impl Outage {
    /// Counts a reflector as disconnected. Each calls this once, then [`end`](Self::end).
    pub(crate) fn begin(&self, error: &Error) {
        let mut state = self.0.lock();
        state.reflectors += 1;
        if state.outage.begin() {
            drop(state);
            tracing::warn!(%error, "storage watch disconnected; retrying, cached objects may be stale");
        }
    }

    /// Counts a reflector as connected again.
    pub(crate) fn end(&self) {
        let mut state = self.0.lock();
        state.reflectors = state.reflectors.saturating_sub(1);
        if state.reflectors == 0
            && let Some(after) = state.outage.end()
        {
            drop(state);
            tracing::info!(?after, "storage watch reconnected");
        }
    }
}
