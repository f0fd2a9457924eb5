//! State of the member. Invariants:
//! - Every change in `history` is at or above `compacted`, except during a compaction.
//! - `index` has all versions that can be read at `compacted` or later.
//! - A key is in the list of a lease if and only if its current version has that lease.
//!
//! The lock of [`Shared`] is held while a range is read.

use super::history::History;
use super::index::Index;
use super::leases::Leases;
use crate::{Error, Limits, RangeRequest, RangeResponse, Result, Revision, Select};
use parking_lot::RwLock;
use tokio::sync::watch;
use tokio::time::Instant;

#[derive(Debug)]
pub(super) struct State {
    pub(super) revision: Revision,
    pub(super) compacted: Revision,
    pub(super) index: Index,
    pub(super) history: History,
    pub(super) leases: Leases,
    pub(super) history_bytes: usize,
}

impl State {
    pub(super) fn new(history_bytes: usize) -> State {
        State {
            revision: Revision::FIRST,
            compacted: Revision::ZERO,
            index: Index::default(),
            history: History::default(),
            leases: Leases::default(),
            history_bytes,
        }
    }

    /// Revision of the last write.
    pub(super) fn revision(&self) -> Revision {
        self.revision
    }

    /// Size of the current values in bytes, estimated.
    pub(super) fn size_in_use(&self) -> usize {
        self.index.bytes()
    }

    /// Size of current values and history in bytes, estimated.
    pub(super) fn size(&self) -> usize {
        self.index.bytes() + self.history.bytes()
    }
}

/// State and signal that the member, its watchers and the lease expiry share. The lock is never held across an await.
/// The signal is sent after it is released.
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

impl State {
    /// Serves a validated range request.
    pub(super) fn range(&self, request: &RangeRequest) -> Result<RangeResponse> {
        self.check_readable(request.revision)?;
        Ok(self.collect(request, self.revision))
    }

    /// Checks that `revision` can be read.
    pub(super) fn check_readable(&self, revision: Option<Revision>) -> Result<()> {
        match revision {
            Some(revision) if revision > self.revision => Err(Error::FutureRevision),
            Some(revision) if revision < self.compacted => Err(Error::Compacted { revision: self.compacted }),
            _ => Ok(()),
        }
    }

    /// Reads a range at a readable revision. `now` is the revision of the response.
    pub(super) fn collect(&self, request: &RangeRequest, now: Revision) -> RangeResponse {
        let mut versions = self.index.range(&request.range, request.revision);
        if request.select == Select::Count {
            return RangeResponse {
                revision: now,
                kvs: Vec::new(),
                more: false,
                count: versions.count() as u64,
            };
        }

        let limit = match request.limit {
            0 => usize::MAX,
            limit => usize::try_from(limit).unwrap_or(usize::MAX),
        };
        let kvs: Vec<_> =
            versions.by_ref().take(limit).filter_map(|version| version.key_value(request.select)).collect();

        let remaining = versions.count();
        RangeResponse { revision: now, more: remaining > 0, count: (kvs.len() + remaining) as u64, kvs }
    }
}
