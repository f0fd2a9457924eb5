//! Watches of embedded storage.

use crate::key_index::Record;
use crate::node::Node;
use crate::watch::{Event as StoreEvent, EventBatch, WatchError, Watcher};
use futures_util::stream;
use pintle_storage::{
    Error, Event, KeyValue, LeaseId, Payload, Reason, Result, Revision, WatchStream, WatchUpdate,
};
use tokio::sync::watch;

/// Maximum size of the events in one update in bytes. A single larger revision is sent whole.
const UPDATE_BYTES: usize = 1 << 20;

/// Number of progress requests. Every watch opened before a request responds to the latest one.
#[derive(Debug)]
pub(super) struct ProgressRequests(watch::Sender<u64>);

impl Default for ProgressRequests {
    fn default() -> ProgressRequests {
        ProgressRequests(watch::Sender::new(0))
    }
}

impl ProgressRequests {
    /// Requests progress from all open watches: each responds when it has delivered all revisions published until now.
    pub(super) fn send(&self) {
        self.0.send_modify(|requests| *requests += 1);
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<u64> {
        self.0.subscribe()
    }
}

/// An open watch.
struct Watching {
    node: Node,
    watcher: Watcher,
    requests: watch::Receiver<u64>,
    /// Whether it still has to respond to a progress request.
    owes_progress: bool,
}

pub(super) fn watch_stream(node: Node, watcher: Watcher, requests: watch::Receiver<u64>) -> WatchStream {
    let watching = Watching { node, watcher, requests, owes_progress: false };
    Box::pin(stream::unfold(Some(watching), |watching| async move {
        let mut watching = watching?;
        match watching.next().await {
            Ok(update) => Some((Ok(update), Some(watching))),
            Err(error) => Some((Err(error), None)),
        }
    }))
}

impl Watching {
    async fn next(&mut self) -> Result<WatchUpdate> {
        loop {
            if self.owes_progress
                && let Some(revision) = self.watcher.progress()
            {
                self.owes_progress = false;
                return Ok(WatchUpdate::Progress(Revision::new(revision)));
            }

            tokio::select! {
                biased;
                batch = self.watcher.next(UPDATE_BYTES) => {
                    let batch = batch.map_err(watch_error)?;
                    // An empty batch only means that the watch has caught up, so it may have to report progress.
                    if !batch.events.is_empty() {
                        return Ok(update(batch));
                    }
                }
                changed = self.requests.changed() => {
                    changed.map_err(|_| Error::LeaderLost)?;
                    self.owes_progress = true;
                }
                () = self.node.leaderless() => return Err(Error::LeaderLost),
            }
        }
    }
}

fn update(batch: EventBatch) -> WatchUpdate {
    WatchUpdate::Events(batch.events.iter().map(event).collect())
}

fn event(event: &StoreEvent) -> Event {
    let record = event.record();
    let prev = event.prev.as_ref().map(key_value);

    if record.version.is_deletion() {
        return Event::Delete {
            key: record.key.clone(),
            revision: Revision::new(record.version.at.revision),
            prev,
        };
    }
    Event::Put { kv: key_value(record), prev }
}

fn key_value(record: &Record) -> KeyValue {
    KeyValue {
        key: record.key.clone(),
        payload: Payload::Bytes(record.value.clone()),
        stale: false,
        create_revision: Revision::new(record.version.created),
        mod_revision: Revision::new(record.version.at.revision),
        version: record.version.version,
        lease: LeaseId::new(record.version.lease),
    }
}

fn watch_error(error: WatchError) -> Error {
    match error {
        WatchError::Compacted { revision } => Error::Compacted { revision: Revision::new(revision) },
        WatchError::Damaged(damaged) => Error::NotApplied(Reason::Unavailable(damaged.to_string().into())),
        WatchError::Stopped => Error::LeaderLost,
    }
}
