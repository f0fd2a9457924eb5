//! State and signal that the member, its watchers and the lease expiry share. The lock is never held across an await.
//! The signal is sent after it is released.

use parking_lot::RwLock;
use tokio::sync::watch;
use tokio::time::Instant;

use super::state::State;
use crate::{Limits, Revision};

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) state: RwLock<State>,
    pub(super) signal: watch::Sender<Signal>,
    /// Watches that include this key deliver nothing.
    pub(super) paused_key: watch::Sender<Option<Vec<u8>>>,
    pub(super) limits: Limits,
}

/// Wakes watchers. It only has the latest values, as watchers read the history from their own positions.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Signal {
    /// Current revision.
    pub(super) revision: Revision,
    /// Number of progress requests.
    pub(super) progress: u64,
    /// Number of lost leaders. Watches end when it changes.
    pub(super) epoch: u64,
}

impl Shared {
    pub(super) fn new(state: State, limits: Limits) -> Shared {
        Shared {
            state: RwLock::new(state),
            signal: watch::Sender::default(),
            paused_key: watch::Sender::default(),
            limits,
        }
    }

    /// Revokes expired leases, applies `change` to the state, and wakes watchers.
    pub(super) fn write<T>(&self, change: impl FnOnce(&mut State, Instant) -> T) -> T {
        let now = Instant::now();
        let mut state = self.state.write();
        state.revoke_overdue(now);
        let result = change(&mut state, now);
        let revision = state.revision();
        drop(state);

        // Writers may get here in any order, so the signal keeps the highest revision.
        self.signal.send_if_modified(|signal| {
            let is_newer = revision > signal.revision;
            signal.revision = signal.revision.max(revision);
            is_newer
        });
        result
    }
}
