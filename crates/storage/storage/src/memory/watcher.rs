//! Watches. Each is a position in the history: it reads batches of whole revisions until it has caught up, then waits
//! for the signal. Past and new events take the same path, so that none is lost in between.

use std::sync::Arc;

use futures_util::stream::{Stream, unfold};
use tokio::sync::watch;
use tokio::task::coop::consume_budget;
use tokio::task::yield_now;

use super::history::Change;
use super::state::{Shared, Signal};
use crate::{Error, Event, KeyRange, Result, Revision, Select, WatchRequest, WatchUpdate};

/// Number of events after which a batch ends with the current revision...
const EVENTS_PER_BATCH: usize = 1000;

/// ...or number of changes to look at, whichever comes first. Then the lock is released.
const CHANGES_PER_SCAN: usize = 4096;

#[derive(Debug)]
pub(super) struct Watcher {
    shared: Arc<Shared>,
    signal: watch::Receiver<Signal>,
    paused_key: watch::Receiver<Option<Vec<u8>>>,
    range: KeyRange,
    prev: bool,
    /// Next revision to read.
    position: Revision,
    /// Signal when the watch was opened or last handled it.
    seen: Signal,
    ended: bool,
}

/// Result of a scan of the history.
enum Scan {
    Events(Vec<Event>),
    /// No event for this watch yet, but there are more changes.
    Lagging,
    /// No more changes up to this revision.
    CaughtUp(Revision),
}

impl Watcher {
    pub(super) fn open(shared: Arc<Shared>, request: WatchRequest) -> Result<Watcher> {
        if request.range.start().is_empty() {
            return Err(Error::EmptyKey);
        }

        let signal = shared.signal.subscribe();
        let seen = *signal.borrow();
        let paused_key = shared.paused_key.subscribe();
        let position = request.from.unwrap_or_else(|| shared.state.read().revision().next());

        let WatchRequest { range, prev, .. } = request;
        Ok(Watcher { shared, signal, paused_key, range, prev, position, seen, ended: false })
    }

    pub(super) fn into_stream(self) -> impl Stream<Item = Result<WatchUpdate>> + Send {
        unfold(self, |mut watcher| async move {
            if watcher.ended {
                return None;
            }
            let next = watcher.next().await;
            watcher.ended = next.is_err();
            Some((next, watcher))
        })
    }

    async fn next(&mut self) -> Result<WatchUpdate> {
        // Yield during a long replay, which never waits.
        consume_budget().await;
        loop {
            let is_delivering =
                |key: &Option<Vec<u8>>| !key.as_ref().is_some_and(|key| self.range.contains(key));
            self.paused_key.wait_for(is_delivering).await.map_err(|_| Error::LeaderLost)?;

            // Read before the history, so that a later change wakes the wait below.
            let signal = *self.signal.borrow_and_update();
            if signal.epoch != self.seen.epoch {
                return Err(Error::LeaderLost);
            }

            match self.scan()? {
                Scan::Events(events) => return Ok(WatchUpdate::Events(events)),
                Scan::Lagging => yield_now().await,
                Scan::CaughtUp(revision) if signal.progress != self.seen.progress => {
                    self.seen.progress = signal.progress;
                    return Ok(WatchUpdate::Progress(revision));
                }
                Scan::CaughtUp(_) => self.signal.changed().await.map_err(|_| Error::LeaderLost)?,
            }
        }
    }

    /// Reads the next batch of the history.
    fn scan(&mut self) -> Result<Scan> {
        let state = self.shared.state.read();
        if self.position < state.compacted {
            return Err(Error::Compacted { revision: state.compacted });
        }

        let mut events = Vec::new();
        let mut last_revision = Revision::ZERO;
        for (scanned, change) in state.history.since(self.position).enumerate() {
            let is_full = events.len() >= EVENTS_PER_BATCH || scanned >= CHANGES_PER_SCAN;
            if is_full && change.revision() != last_revision {
                self.position = change.revision();
                return Ok(if events.is_empty() { Scan::Lagging } else { Scan::Events(events) });
            }

            last_revision = change.revision();
            if self.range.contains(&change.after.key) {
                events.push(event(change, self.prev));
            }
        }

        self.position = self.position.max(state.revision().next());
        Ok(if events.is_empty() { Scan::CaughtUp(state.revision()) } else { Scan::Events(events) })
    }
}

fn event(change: &Change, with_prev: bool) -> Event {
    let prev = match &change.before {
        Some(before) if with_prev => before.key_value(Select::Values),
        _ => None,
    };

    match change.after.key_value(Select::Values) {
        Some(kv) => Event::Put { kv, prev },
        None => Event::Delete { key: change.after.key.clone(), revision: change.revision(), prev },
    }
}
