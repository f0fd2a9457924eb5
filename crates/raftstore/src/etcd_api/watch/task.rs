//! Waits for the events of one watch.

use crate::watch::{EventBatch, WatchError, Watcher};
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Maximum size of the events in one batch in bytes. A single larger revision is sent whole.
const BATCH_BYTES: usize = 1 << 20;

/// A watch of a stream.
pub(super) struct WatchTask {
    pub(super) id: i64,
    pub(super) watcher: Watcher,
    /// Whether large responses may be split into fragments.
    pub(super) fragment: bool,
    pub(super) notify: Option<ProgressNotify>,
    pub(super) cancel: CancellationToken,
}

/// Periodic progress notifications of one watch, if the client requested them (`progress_notify`).
pub(super) struct ProgressNotify {
    interval: Duration,
    next: Instant,
}

/// Result of waiting for a watch.
pub(super) enum WatchOutcome {
    /// Events, or an empty batch when the watch has caught up.
    Batch(EventBatch),
    /// There was no event during a whole interval of progress notifications.
    Idle,
    /// The watch has ended with an error.
    Ended(WatchError),
    /// The client has cancelled the watch.
    Cancelled,
}

impl ProgressNotify {
    pub(super) fn every(interval: Duration) -> ProgressNotify {
        ProgressNotify { interval, next: Instant::now() + interval }
    }
}

impl WatchTask {
    /// Waits for the next result.
    pub(super) async fn next(mut self) -> (WatchTask, WatchOutcome) {
        let outcome = tokio::select! {
            biased;
            () = self.cancel.cancelled() => WatchOutcome::Cancelled,
            batch = self.watcher.next(BATCH_BYTES) => batch.map_or_else(WatchOutcome::Ended, WatchOutcome::Batch),
            () = idle(self.notify.as_ref()) => WatchOutcome::Idle,
        };

        // Only a watch that has sent no event for a whole interval gets a notification.
        let has_events = matches!(&outcome, WatchOutcome::Batch(batch) if !batch.events.is_empty());
        if let Some(notify) = &mut self.notify
            && (has_events || matches!(outcome, WatchOutcome::Idle))
        {
            notify.next = Instant::now() + notify.interval;
        }
        (self, outcome)
    }
}

async fn idle(notify: Option<&ProgressNotify>) {
    match notify {
        Some(notify) => tokio::time::sleep_until(notify.next).await,
        None => std::future::pending().await,
    }
}
