//! Waits until the cache is as fresh as a read requires (upstream: `waitUntilFreshAndBlock`).

use std::time::Duration;

use pintle_storage::Revision;
use tokio::time::{Instant, timeout_at};

use super::view::ResourceView;
use crate::error::{Error, Result};
use crate::freshness::Freshness;
use crate::reflector::ReflectorStatus;

impl ResourceView {
    /// A revision at or above that of every write acknowledged before the call.
    ///
    /// # Errors
    /// [`Storage`](Error::Storage).
    pub async fn current_revision(&self) -> Result<Revision> {
        match self.context.storage.revision_now() {
            Some(revision) => Ok(revision),
            // Boxed, because this future is a part of every request.
            None => Ok(Box::pin(self.context.current_revision.revision()).await?),
        }
    }

    /// Waits until the cache has loaded the resource, and has every change up to `revision`.
    ///
    /// # Errors
    /// [`NotReady`](Error::NotReady) or [`TooLargeRevision`](Error::TooLargeRevision) after
    /// [`Timing::read_timeout`](crate::Timing::read_timeout).
    pub async fn wait_for_revision(&self, revision: Revision) -> Result<()> {
        self.check_reachable()?;
        if self.has_reached(revision) {
            return Ok(());
        }

        // Boxed, because this future is a part of every write.
        Box::pin(async {
            let deadline = self.deadline();
            self.wait_until_loaded(deadline).await?;
            self.wait_until_synced(revision, deadline).await
        })
        .await
    }

    /// Whether the cached objects can be read at once.
    pub(super) fn is_fresh_enough(&self, freshness: Freshness) -> bool {
        if !self.reflector.cached {
            return false;
        }

        match freshness {
            Freshness::Any => self.has_reached(Revision::ZERO),
            Freshness::NotOlderThan(revision) => self.has_reached(revision),
            Freshness::Exact(_) | Freshness::Latest => false,
        }
    }

    /// Whether all values are loaded, with every change up to `revision`.
    fn has_reached(&self, revision: Revision) -> bool {
        self.reflector.synced.get() >= revision && !self.is_loading() && self.resource.is_all_loaded()
    }

    /// Waits until the cache has loaded all values of this resource.
    pub(super) async fn wait_until_loaded(&self, deadline: Instant) -> Result<()> {
        let mut status = self.reflector.status();
        let mut all_loaded = self.resource.all_loaded();

        if *status.borrow() == ReflectorStatus::Loading {
            let loaded = status.wait_for(|status| *status != ReflectorStatus::Loading);
            timeout_at(deadline, loaded).await.map_err(|_| Error::NotReady)?.map_err(|_| Error::NotReady)?;
        }

        if !*all_loaded.borrow() {
            let loaded = all_loaded.wait_for(|all_loaded| *all_loaded);
            timeout_at(deadline, loaded).await.map_err(|_| Error::NotReady)?.map_err(|_| Error::NotReady)?;
        }
        Ok(())
    }

    /// Whether the initial list is being read.
    pub(super) fn is_loading(&self) -> bool {
        self.reflector.is_loading()
    }

    /// Waits until the cache has reached the revision of a request.
    pub(super) async fn wait_until_synced(&self, revision: Revision, deadline: Instant) -> Result<()> {
        if self.reflector.synced.wait_for(revision, deadline).await {
            return Ok(());
        }
        Err(Error::TooLargeRevision { requested: revision, current: self.reflector.synced.get() })
    }

    /// Waits until the cache contains every write acknowledged before the call. Returns false if it does not within
    /// `timeout`; then storage must be read.
    pub(super) async fn wait_until_consistent(&self, timeout: Duration) -> Result<bool> {
        let revision = self.current_revision().await?;
        if self.has_reached(revision) {
            return Ok(true);
        }

        // A read of storage costs less than the write that would advance the cache.
        if !self.reflector.sees_all_revisions() {
            return Ok(false);
        }

        let deadline = Instant::now() + timeout;
        let reached = async {
            self.reflector.synced.wait_for(revision, deadline).await
                && self.wait_until_loaded(deadline).await.is_ok()
        };
        Ok(Box::pin(reached).await)
    }

    pub(super) fn deadline(&self) -> Instant {
        Instant::now() + self.context.timing.read_timeout
    }
}
