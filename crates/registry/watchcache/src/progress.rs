//! Progress requester: asks storage for progress notifications while readers wait for a revision. A storage watch may
//! never deliver that revision by itself, because it may belong to a key outside of the watch's range.

use std::sync::Arc;

use pintle_retry::tick_after;
use pintle_storage::{Result, Storage};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout_at};

use crate::config::Timing;
use crate::reflector::Reflector;

/// Requests progress shortly after a reader begins to wait, regularly while readers wait, and rarely otherwise.
pub(crate) async fn run(
    storage: Arc<dyn Storage>,
    reflectors: Vec<Arc<Reflector>>,
    waiter_added: Arc<Notify>,
    timing: Timing,
) {
    let has_waiters = || reflectors.iter().any(|reflector| reflector.synced.has_waiters());
    loop {
        let now = Instant::now();
        let due = if has_waiters() {
            now + timing.progress_interval
        } else {
            tick_after(now, timing.progress_idle_interval)
        };
        if timeout_at(due, waiter_added.notified()).await.is_ok() {
            // The watch mostly catches up within this time.
            sleep(timing.progress_delay).await;
            if !has_waiters() {
                continue;
            }
        }

        // A failure needs no retry here: the next round requests progress again.
        if let Err(error) = storage.request_progress().await {
            tracing::debug!(%error, "storage progress request failed; it is sent again while readers wait");
        }

        // The watch of such a reflector gets no progress notifications. Only an event advances it.
        let is_stuck =
            |reflector: &&Arc<Reflector>| reflector.synced.has_waiters() && !reflector.sees_all_revisions();
        if let Some(reflector) = reflectors.iter().find(is_stuck) {
            if let Err(error) = advance_by_write(&*storage, reflector).await {
                tracing::debug!(%error, "progress marker not written; it is tried again while readers wait");
            }
            // Limits the writes that readers can cause.
            sleep(timing.progress_interval).await;
        }
    }
}

async fn advance_by_write(storage: &dyn Storage, reflector: &Reflector) -> Result<()> {
    // The reader may be served meanwhile, or wait for a revision that does not exist yet.
    if storage.revision().await? > reflector.synced.get() && reflector.synced.has_waiters() {
        reflector.write_progress_marker(storage).await?;
    }
    Ok(())
}
