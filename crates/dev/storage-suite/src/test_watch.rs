//! A watch under test. It checks each batch: all events must be newer than those delivered before and in order, and a
//! revision must not be split between two batches.

use std::time::Duration;

use futures_util::StreamExt;
use tokio::time::timeout;

use super::steps::{revision, text};
use pintle_storage::{Error, Event, KeyRange, Revision, Storage, WatchRequest, WatchStream, WatchUpdate};

/// Longer than any store takes to deliver an event. This costs nothing when the clock is paused.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The time after which the test requests progress again, because a store may drop a request.
const PROGRESS_RETRY: Duration = Duration::from_millis(500);

pub(super) struct TestWatch {
    stream: WatchStream,
    delivered: Revision,
}

impl TestWatch {
    pub(super) async fn open(storage: &dyn Storage, request: WatchRequest) -> TestWatch {
        let stream = storage.watch(request).await.expect("the watch is opened");
        TestWatch { stream, delivered: Revision::ZERO }
    }

    /// Watches all keys from `revision` on.
    pub(super) async fn all_from(storage: &dyn Storage, revision: Revision) -> TestWatch {
        TestWatch::open(storage, WatchRequest::new(KeyRange::all()).from(revision)).await
    }

    /// The next batch of events, skipping progress.
    pub(super) async fn batch(&mut self) -> Vec<Event> {
        loop {
            let update = timeout(TIMEOUT, self.stream.next()).await.expect("an update arrives in time");
            let update = update.expect("the watch has not ended").expect("the watch does not fail");
            if let Some(events) = self.take(update) {
                return events;
            }
        }
    }

    /// Reads batches until there are `count` events.
    pub(super) async fn events(&mut self, count: usize) -> Vec<Event> {
        let mut events = Vec::new();
        while events.len() < count {
            events.extend(self.batch().await);
        }
        assert_eq!(events.len(), count, "no more events than expected");
        events
    }

    /// All events up to the current revision, which the store confirms with a progress notification.
    pub(super) async fn all_events(&mut self, storage: &dyn Storage) -> Vec<Event> {
        self.all_events_and_progress(storage).await.0
    }

    /// The same, and the revision of the progress notification.
    pub(super) async fn all_events_and_progress(&mut self, storage: &dyn Storage) -> (Vec<Event>, Revision) {
        let goal = revision(storage).await;
        let mut events = Vec::new();

        for _ in 0..40 {
            storage.request_progress().await.expect("progress can be requested");
            while let Ok(update) = timeout(PROGRESS_RETRY, self.stream.next()).await {
                let update = update.expect("the watch has not ended").expect("the watch does not fail");
                match self.take(update) {
                    Some(more) => events.extend(more),
                    None if self.delivered >= goal => return (events, self.delivered),
                    None => {}
                }
            }
        }
        panic!("no progress notification for {goal}, only for {}", self.delivered);
    }

    /// The events before the end of the watch, and the error that ended it.
    pub(super) async fn end(&mut self) -> (Vec<Event>, Error) {
        let mut events = Vec::new();
        loop {
            let update = timeout(TIMEOUT, self.stream.next()).await.expect("the watch ends in time");
            match update.expect("the watch ends with an error") {
                Ok(update) => events.extend(self.take(update).unwrap_or_default()),
                Err(error) => {
                    let after =
                        timeout(TIMEOUT, self.stream.next()).await.expect("the stream ends after the error");
                    assert_eq!(after, None, "no update follows the error");
                    return (events, error);
                }
            }
        }
    }

    /// Checks an update. Returns its events, or `None` if it is a progress notification.
    fn take(&mut self, update: WatchUpdate) -> Option<Vec<Event>> {
        let reached = update.revision();
        let events = match update {
            WatchUpdate::Events(events) => events,
            WatchUpdate::Progress(revision) => {
                assert!(revision >= self.delivered, "progress never decreases");
                self.delivered = revision;
                return None;
            }
        };

        assert!(!events.is_empty(), "a batch is not empty");
        assert!(
            events[0].revision() > self.delivered,
            "{} has been delivered already, so this event is too old: {:?}",
            self.delivered,
            events[0]
        );
        assert!(events.is_sorted_by_key(Event::revision), "events are in order: {events:?}");

        self.delivered = reached;
        Some(events)
    }
}

/// Prints an event in one line: `put /a=1 @2` or `delete /a @3`.
pub(super) fn line(event: &Event) -> String {
    let key = text(event.key());
    let at = event.revision();
    match event {
        Event::Put { kv, .. } => {
            format!("put {key}={} @{at}", text(kv.bytes().expect("the value can be read")))
        }
        Event::Delete { .. } => format!("delete {key} @{at}"),
    }
}

pub(super) fn lines(events: &[Event]) -> Vec<String> {
    events.iter().map(line).collect()
}
