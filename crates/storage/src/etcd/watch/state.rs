//! Watches of a gRPC stream, and how responses change them.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use pintle_wire::etcdserverpb as wire;

use super::event_queue::EventQueue;
use super::fragments::Fragments;
use super::progress_requests::{ProgressFilter, ProgressRequests};
use crate::etcd::messages::header_revision;
use crate::{Error, KeyRange, Reason, Revision};

/// Watches of a gRPC stream.
#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) watches: HashMap<WatchKey, Watch>,
    /// By etcd's watch ID. IDs are not reused, so late responses to an old one are ignored.
    pub(super) ids: HashMap<i64, WatchKey>,
    /// IDs of pending create requests, in order.
    pub(super) creating: VecDeque<i64>,
    pub(super) last_id: i64,
    pub(super) last_key: u64,
    pub(super) progress: ProgressRequests,
    pub(super) ended: bool,
}

/// Identifies a watch while its reader exists, across changes of its etcd watch ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct WatchKey(pub(super) u64);

/// A watch, with everything that is needed to reopen it.
#[derive(Debug)]
pub(super) struct Watch {
    pub(super) queue: Arc<EventQueue>,
    pub(super) range: KeyRange,
    pub(super) prev: bool,
    pub(super) from: Option<Revision>,
    pub(super) phase: WatchPhase,
    pub(super) fragments: Fragments,
}

/// State of a watch on the member.
#[derive(Debug)]
pub(super) enum WatchPhase {
    /// Requested. `outstanding` earlier progress requests may still get a response.
    Creating {
        id: i64,
        outstanding: u64,
    },
    Open {
        id: i64,
        filter: ProgressFilter,
    },
    /// Not open: the queue is full, or the watch has ended.
    Paused,
}

/// Response that violates the protocol or a limit. It ends the stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(super) struct ProtocolError(pub(super) &'static str);

impl State {
    pub(super) fn created(
        &mut self,
        response: &wire::WatchResponse,
    ) -> std::result::Result<(), ProtocolError> {
        // Responses to create requests arrive in order. That to a failed request has no ID.
        let id =
            self.creating.pop_front().ok_or(ProtocolError("etcd created a watch that was not requested"))?;
        if !response.canceled && response.watch_id != id {
            return Err(ProtocolError("etcd created a watch with a wrong ID"));
        }

        // The reader may have closed the watch in the meantime.
        let Some(key) = self.ids.get(&id).copied() else { return Ok(()) };
        if response.canceled {
            self.ids.remove(&id);
            self.finish(key, response);
            return Ok(());
        }

        let created_at = header_revision(response.header.as_ref())
            .map_err(|_| ProtocolError("a watch response has no header"))?;
        if let Some(watch) = self.watches.get_mut(&key) {
            if let WatchPhase::Creating { outstanding, .. } = watch.phase {
                watch.phase =
                    WatchPhase::Open { id, filter: ProgressFilter::new(watch.from, created_at, outstanding) };
            }
            watch.queue.opened(Ok(()));
        }
        Ok(())
    }

    pub(super) fn cancelled(&mut self, response: &wire::WatchResponse) {
        if let Some(key) = self.ids.remove(&response.watch_id) {
            self.finish(key, response);
        }
    }

    /// Handles the end of a watch by the member. It counts towards the stream's limit until its reader is dropped.
    fn finish(&mut self, key: WatchKey, response: &wire::WatchResponse) {
        let Some(watch) = self.watches.get_mut(&key) else { return };
        let phase = std::mem::replace(&mut watch.phase, WatchPhase::Paused);

        let compacted = Error::Compacted { revision: Revision::ZERO };
        if response.compact_revision > 0 || response.cancel_reason == compacted.to_string() {
            let reported = u64::try_from(response.compact_revision).unwrap_or(0);
            let revision = Revision::new(reported).max(watch.queue.resume_from());
            // A watch from a compacted revision opens, and then ends with this error.
            watch.queue.opened(Ok(()));
            watch.queue.end(Error::Compacted { revision });
            return;
        }

        let reason = &response.cancel_reason;
        // A watch that is rejected returns the reason to its caller, who may try again and again.
        if matches!(phase, WatchPhase::Open { .. }) {
            tracing::info!(%reason, "etcd cancelled a watch; it has to be reopened");
        }
        watch.queue.opened(Err(Error::NotApplied(Reason::Unavailable(reason.as_str().into()))));
        watch.queue.end(Error::LeaderLost);
    }

    /// Handles a progress notification. Those for a single watch are reliable in all etcd versions, those for all
    /// watches only if `trusted`.
    pub(super) fn progressed(
        &mut self,
        response: &wire::WatchResponse,
        trusted: bool,
    ) -> std::result::Result<(), ProtocolError> {
        const ALL: i64 = -1;

        let revision = header_revision(response.header.as_ref())
            .map_err(|_| ProtocolError("a watch response has no header"))?;

        if response.watch_id == ALL {
            if !trusted {
                return Ok(());
            }
            self.progress.response_received();
            for watch in self.watches.values_mut() {
                watch.all_progressed(revision);
            }
        } else if let Some(watch) = self.ids.get(&response.watch_id).and_then(|key| self.watches.get_mut(key))
            && matches!(watch.phase, WatchPhase::Open { .. })
            && !watch.fragments.is_incomplete()
        {
            watch.queue.progress(revision);
        }
        Ok(())
    }
}

impl Watch {
    fn all_progressed(&mut self, revision: Revision) {
        // The filter comes first, because it has to count each notification.
        if let WatchPhase::Open { filter, .. } = &mut self.phase
            && filter.accepts(revision)
            && !self.fragments.is_incomplete()
        {
            self.queue.progress(revision);
        }
    }
}
