//! Watches of a gRPC stream, and how responses change them.

use super::event_queue::{EventQueue, event_bytes};
use crate::etcd::messages::header_revision;
use crate::{Error, Event, KeyRange, Revision};
use pintle_wire::etcdserverpb as wire;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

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
        let error = Error::NotApplied(crate::etcd::call_error::reason_of(reason));
        watch.queue.opened(Err(error.clone()));
        watch.queue.end(if error.is_denied() { error } else { Error::LeaderLost });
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

/// Joins fragmented watch responses. A revision is passed on when it is complete, without waiting for the last
/// fragment.
///
/// Events of a revision that may continue in the next fragment.
#[derive(Debug, Default)]
pub(super) struct Fragments {
    incomplete: Vec<Event>,
    bytes: usize,
}

impl Fragments {
    /// Adds events; `more` means that another fragment follows. Returns the events of complete revisions.
    pub(super) fn join(&mut self, received: Vec<Event>, more: bool) -> Vec<Event> {
        let mut events = std::mem::take(&mut self.incomplete);
        if events.is_empty() {
            events = received;
        } else {
            events.extend(received);
        }

        if more {
            let last_revision = events.last().map_or(Revision::ZERO, Event::revision);
            let complete_count = events.partition_point(|event| event.revision() < last_revision);
            self.incomplete = events.split_off(complete_count);
        }

        self.bytes = self.incomplete.iter().map(event_bytes).sum();
        events
    }

    /// Whether a fragment is missing. Progress notifications are ignored until it arrives.
    fn is_incomplete(&self) -> bool {
        !self.incomplete.is_empty()
    }

    /// Size of the incomplete revision in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}

/// Maximum number of pending requests on a stream. etcd drops further ones.
const MAX_OUTSTANDING: u64 = 128;

/// Matches progress notifications to watches. A member responds to a progress request once for all watches of the gRPC
/// stream, when they are synced. That response may arrive before the confirmation of a new watch, which has then not
/// received its past events.
///
/// So a watch that starts in the past ignores notifications that may belong to requests sent before it.
///
/// Progress requests on a stream without a response. A member responds to each at most once, in order.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ProgressRequests {
    outstanding: u64,
}

impl ProgressRequests {
    pub(super) fn sent(&mut self) {
        self.outstanding = (self.outstanding + 1).min(MAX_OUTSTANDING);
    }

    fn response_received(&mut self) {
        self.outstanding = self.outstanding.saturating_sub(1);
    }

    /// Number of responses that may still arrive.
    pub(super) fn outstanding(self) -> u64 {
        self.outstanding
    }
}

/// Selects the progress notifications that are valid for a watch.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProgressFilter {
    /// A revision at or after the creation of the watch.
    created: Revision,
    /// Number of responses that may belong to earlier requests.
    stale: u64,
}

impl ProgressFilter {
    /// Creates the filter of a watch that starts at `from`. It was created at `created` or before, after `outstanding`
    /// pending requests.
    pub(super) fn new(from: Option<Revision>, created: Revision, outstanding: u64) -> ProgressFilter {
        let replays_past_events = from.is_some_and(|from| from <= created);
        let stale = if replays_past_events { outstanding } else { 0 };
        ProgressFilter { created, stale }
    }

    /// Whether a notification with this revision is valid.
    fn accepts(&mut self, revision: Revision) -> bool {
        if revision > self.created {
            self.stale = 0;
        }

        if self.stale > 0 {
            self.stale -= 1;
            return false;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn events(revisions: &[u64]) -> Vec<Event> {
        let delete = |revision: &u64| Event::Delete {
            key: "/a".into(),
            revision: Revision::new(*revision),
            prev: None,
        };
        revisions.iter().map(delete).collect()
    }

    #[test]
    fn complete_revisions_are_passed_on() {
        let mut fragments = Fragments::default();
        assert_eq!(fragments.join(events(&[1, 2, 2]), true), events(&[1]));
        assert!(fragments.is_incomplete() && fragments.bytes() > 0);
        assert_eq!(fragments.join(events(&[2]), true), events(&[]));
        assert_eq!(fragments.join(events(&[2, 3, 4]), true), events(&[2, 2, 2, 2, 3]));
        assert_eq!(fragments.join(events(&[4, 5]), false), events(&[4, 4, 5]));
        assert!(!fragments.is_incomplete());
        assert_eq!((fragments.bytes(), fragments.join(events(&[6]), false)), (0, events(&[6])));
    }

    const AT: Revision = Revision::new(7);

    #[test]
    fn watch_from_the_past_ignores_responses_to_earlier_requests() {
        let mut filter = ProgressFilter::new(Some(Revision::new(3)), AT, 2);
        assert_eq!([AT, AT, AT].map(|revision| filter.accepts(revision)), [false, false, true]);
    }

    #[test]
    fn notification_after_the_creation_is_valid() {
        let mut filter = ProgressFilter::new(Some(Revision::new(3)), AT, 100);
        assert!(filter.accepts(AT.next()));
        assert!(filter.accepts(AT.next()));
    }

    #[test]
    fn watch_without_past_events_accepts_all_notifications() {
        assert!(ProgressFilter::new(None, AT, 2).accepts(AT));
        assert!(ProgressFilter::new(Some(AT.next()), AT, 2).accepts(AT));
    }

    #[test]
    fn number_of_pending_requests_is_limited() {
        let mut requests = ProgressRequests::default();
        for _ in 0..1000 {
            requests.sent();
        }
        assert_eq!(requests.outstanding(), MAX_OUTSTANDING);

        requests.response_received();
        assert_eq!(requests.outstanding(), MAX_OUTSTANDING - 1);
    }
}
