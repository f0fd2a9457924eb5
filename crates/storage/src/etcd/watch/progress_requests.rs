//! Matches progress notifications to watches. A member responds to a progress request once for all watches of the gRPC
//! stream, when they are synced. That response may arrive before the confirmation of a new watch, which has then not
//! received its past events.
//!
//! So a watch that starts in the past ignores notifications that may belong to requests sent before it.

use crate::Revision;

/// Maximum number of pending requests on a stream. etcd drops further ones.
const MAX_OUTSTANDING: u64 = 128;

/// Progress requests on a stream without a response. A member responds to each at most once, in order.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ProgressRequests {
    outstanding: u64,
}

impl ProgressRequests {
    pub(super) fn sent(&mut self) {
        self.outstanding = (self.outstanding + 1).min(MAX_OUTSTANDING);
    }

    pub(super) fn response_received(&mut self) {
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
    pub(super) fn accepts(&mut self, revision: Revision) -> bool {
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
