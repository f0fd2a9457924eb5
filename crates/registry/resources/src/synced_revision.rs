//! Progress of a controller that watches a resource in the watch cache.

use crate::storage_errors::cache_status;
use pintle_meta::Status;
use pintle_storage::{ClusterRevision, Revision};
use pintle_watchcache::ResourceView;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// Time that the loop gets after the watch cache has reached a revision.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

/// Revision up to which the server has acted on all changes of a resource.
#[derive(Debug, Default)]
pub struct SyncedRevision(watch::Sender<Option<Revision>>);

impl SyncedRevision {
    /// Notes that the loop has processed a list with this revision.
    pub fn set(&self, revision: Revision) {
        self.0.send_replace(Some(revision));
    }

    /// Whether the loop has processed a list with this revision, or a later one.
    pub(crate) fn has_reached(&self, revision: Revision) -> bool {
        *self.0.borrow() >= Some(revision)
    }

    /// Waits until the loop has processed every change of `view` up to `revision`.
    ///
    /// # Errors
    /// 503 or 504 if that takes some seconds.
    pub async fn wait_for(&self, view: &ResourceView, revision: ClusterRevision) -> Result<(), Status> {
        let revision = view.revision_after(revision).await.map_err(cache_status)?;
        view.wait_for_revision(revision).await.map_err(cache_status)?;

        // The loop only runs after a change.
        let needed = revision.min(view.last_event());
        let mut synced = self.0.subscribe();
        let caught_up = synced.wait_for(|synced| *synced >= Some(needed));
        if timeout(SYNC_TIMEOUT, caught_up).await.is_err() {
            return Err(Status::service_unavailable("the server has not read all CRDs and APIServices yet"));
        }
        Ok(())
    }
}
