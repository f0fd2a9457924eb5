//! Watch of the keys of API servers. It only says when to read them again.

use super::RETRY_DELAY;
use futures_util::StreamExt;
use pintle_storage::{Event, KeyRange, Storage, WatchRequest, WatchStream, WatchUpdate};
use tokio::time::sleep;

/// Watch that is reopened when it ends.
pub(super) struct KeyChanges {
    keys: KeyRange,
    is_relevant: fn(&Event) -> bool,
    watch: Option<WatchStream>,
}

impl KeyChanges {
    pub(super) fn new(keys: KeyRange, is_relevant: fn(&Event) -> bool) -> KeyChanges {
        KeyChanges { keys, is_relevant, watch: None }
    }

    /// Waits for a relevant event. Also returns when the watch was opened, because earlier changes are unknown.
    pub(super) async fn next(&mut self, storage: &dyn Storage) {
        loop {
            let Some(watch) = &mut self.watch else {
                match storage.watch(WatchRequest::new(self.keys.clone())).await {
                    Ok(opened) => {
                        self.watch = Some(opened);
                        return;
                    }
                    Err(error) => {
                        tracing::debug!(%error, "watch of the API servers' keys failed; retrying");
                        sleep(RETRY_DELAY).await;
                        continue;
                    }
                }
            };

            match watch.next().await {
                Some(Ok(WatchUpdate::Events(events))) if events.iter().any(self.is_relevant) => return,
                Some(Ok(_)) => {}
                ended => {
                    tracing::debug!(?ended, "watch of the API servers' keys ended; reopening it");
                    self.watch = None;
                    sleep(RETRY_DELAY).await;
                }
            }
        }
    }
}
