//! A single watch.

use super::cursor::{Cursor, ReadFrom, ReadOutcome, SentRevision, Subscription, WatchSource};
use super::{EventBatch, WatchError, WatchOptions};
use crate::executor::blocking;
use std::sync::Arc;
use tokio::sync::{Semaphore, watch};
use tokio::task::{JoinSet, yield_now};

/// A watch, which consists only of its position.
#[derive(Debug)]
pub struct Watcher {
    cursor: Cursor,
    notifier: watch::Receiver<u64>,
    phase: Phase,
    /// Limits the reads from disk that a client has begun and not taken yet, together with its other watches.
    pub(crate) client_reads: Option<Arc<Semaphore>>,
}

/// State of a watch as its reader knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The watch starts in the past and nothing was read yet. Its first revision may be compacted.
    New,
    /// The watch has passed revisions without events that its reader does not know of.
    CatchingUp,
    /// The reader knows the position from the last batch, and no event came since.
    Synced,
}

impl Watcher {
    /// Begins a watch. Without [`WatchOptions::from`] it starts after `revision()`, which is called after the watch
    /// joined its group, so that no change is missed.
    pub(crate) fn begin(
        source: Arc<dyn WatchSource>,
        request: WatchOptions,
        revision: impl FnOnce() -> u64,
    ) -> Watcher {
        let group = source.watcher_groups().join(&request.span);
        let notifier = group.notifier.subscribe();

        let position = request.from.unwrap_or_else(|| revision() + 1);
        let phase = if position <= source.watcher_groups().published() { Phase::New } else { Phase::Synced };

        let subscription = Arc::new(Subscription { source, group });
        let cursor = Cursor {
            subscription,
            request: Arc::new(request),
            position,
            backlog: None,
            revision_bytes_max: usize::MAX,
        };
        Watcher { cursor, notifier, phase, client_reads: None }
    }

    /// Ends the watch at a revision with more bytes of events than this. A revision is never split, and the deletion of a
    /// prefix can have all its values.
    pub(crate) fn limit_revisions(&mut self, bytes: usize) {
        self.cursor.revision_bytes_max = bytes;
    }

    /// Waits for the next events and returns about `max_bytes` of them; a single larger revision is returned whole.
    /// Returns one empty batch when the watch has caught up without events. Cancel-safe: the next call returns the same
    /// events. Needs a tokio runtime, because it reads from disk on a blocking thread.
    ///
    /// # Errors
    /// [`WatchError`]; every further call returns it again.
    pub async fn next(&mut self, max_bytes: usize) -> Result<EventBatch, WatchError> {
        if self.phase == Phase::New {
            // As in etcd, this fails even if the group still remembers the matches since then.
            self.cursor.check(self.cursor.position)?;
            self.phase = Phase::CatchingUp;
        }

        loop {
            // Mark notifications as seen before reading, so that later ones end the wait below.
            self.notifier.borrow_and_update();
            let mut read = self.cursor.read(max_bytes, ReadFrom::Memory)?;
            if matches!(read, ReadOutcome::NeedsDisk) {
                read = self.read_on_disk(max_bytes).await?;
            }

            match read {
                ReadOutcome::Batch(batch) => {
                    self.phase = Phase::Synced;
                    return Ok(batch);
                }
                ReadOutcome::CatchingUp | ReadOutcome::NeedsDisk => {
                    self.phase = Phase::CatchingUp;
                    yield_now().await;
                }
                ReadOutcome::UpToDate if self.phase == Phase::CatchingUp => {
                    self.phase = Phase::Synced;
                    return Ok(EventBatch { events: Vec::new(), through: self.cursor.position - 1 });
                }
                // The sender is in the group, which this watcher keeps alive.
                ReadOutcome::UpToDate => self.notifier.changed().await.map_err(|_| WatchError::Stopped)?,
            }
        }
    }

    /// The revision up to which all events were delivered, if none are pending and the watch does not start in the
    /// future.
    pub fn progress(&self) -> Option<u64> {
        self.sent().progress()
    }

    /// Returns the progress of the watch, for a caller that sends the events on and tracks itself what was sent.
    pub fn sent(&self) -> SentRevision {
        let through = if self.phase == Phase::Synced { Some(self.cursor.position - 1) } else { None };
        SentRevision {
            subscription: Arc::clone(&self.cursor.subscription),
            from: self.cursor.request.from,
            through,
        }
    }

    /// The next revision to deliver. A new watch can continue from here.
    pub fn position(&self) -> u64 {
        self.cursor.position
    }

    async fn read_on_disk(&mut self, max_bytes: usize) -> Result<ReadOutcome, WatchError> {
        let _turn = match &self.client_reads {
            Some(reads) => Some(reads.acquire().await.map_err(|_| WatchError::Stopped)?),
            None => None,
        };
        let readers = Arc::clone(&self.cursor.subscription.source.watcher_groups().readers);
        // The thread reads with a copy, so the position stays as it is if this future is dropped.
        let mut cursor = self.cursor.clone();

        // Nobody polls this future while its client does not read. If it got a permit then, it would keep that permit
        // from the watches of all other clients. So a task waits for it.
        let mut task = JoinSet::new();
        task.spawn(async move {
            let permit = readers.acquire_owned().await;
            let reading = blocking(move || {
                let read = cursor.read(max_bytes, ReadFrom::Disk);
                drop(permit);
                (read, cursor)
            });
            reading.await
        });

        let ended = task.join_next().await.expect("the set has a task");
        let (read, cursor) = ended.unwrap_or_else(|error| Err(error.into())).map_err(|error| {
            tracing::error!(%error, "reading the history for a watch failed; the watch ends");
            WatchError::Stopped
        })?;

        let read = read?;
        self.cursor = cursor;
        Ok(read)
    }
}
