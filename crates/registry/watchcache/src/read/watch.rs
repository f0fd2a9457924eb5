//! Start of a watch.

use std::sync::Arc;

use pintle_storage::{ClusterIndex, Revision};

use super::list::ListRequest;
use super::view::ResourceView;
use crate::error::{Error, Result};
use crate::filter::Filter;
use crate::freshness::Freshness;
use crate::reflector::ReflectorStatus;
use crate::watch::{InitialEvents, InitialEventsFilter, Start, WatchRequest, Watcher};

impl ResourceView {
    /// Starts a watch. Every change after the call is delivered.
    ///
    /// # Errors
    /// [`Expired`](Error::Expired) if changes in scope after the requested revision may have been dropped,
    /// [`NotReady`](Error::NotReady) also while the storage watch is disconnected, and those of [`get`](Self::get).
    pub async fn watch(&self, request: WatchRequest) -> Result<Watcher> {
        self.check_reachable()?;
        self.wait_until_loaded(self.deadline()).await?;
        if *self.reflector.status().borrow() != ReflectorStatus::Live {
            return Err(Error::NotReady);
        }

        let WatchRequest { scope, filter, start, .. } = &request;
        let (initial, after) = match *start {
            Start::After(revision) | Start::Live(Freshness::Exact(revision)) => {
                self.reject_lost_revision(revision).await?;
                (None, Some(revision))
            }
            Start::Live(Freshness::Any) => (None, None),
            Start::Live(Freshness::Latest) => (None, Some(self.context.current_revision.revision().await?)),
            Start::Live(Freshness::NotOlderThan(revision)) => {
                self.wait_until_synced(revision, self.deadline()).await?;
                (None, None)
            }
            Start::InitialThenLive(freshness) => {
                let range = scope.range(&self.resource.prefix);
                let request = ListRequest::new(range, freshness).field(scope.field.clone());
                let initial_filter = Arc::new(InitialEventsFilter {
                    scope: scope.clone(),
                    filter: filter.clone(),
                    fields: self.fields(),
                });

                let cached = self.read_cache_for(&request, Some(&*initial_filter)).await?;
                let objects = self.read_from(cached, &request, Some(initial_filter)).await?;
                let revision = objects.revision();
                let initial = InitialEvents::new(revision, objects.into_stream());
                (Some(initial), Some(revision))
            }
        };

        // The watcher starts at `after` in the ring buffer, so it misses no change that was made since the list.
        let labels = filter.as_deref().and_then(Filter::label_hint);
        let registration = self
            .resource
            .add_watcher(|fields| request.group(fields), |state| scope.horizon(state, labels.as_ref()), after)
            .map_err(|oldest| Error::Expired { oldest })?;

        let resource = Arc::clone(&self.resource);
        let watcher = Watcher::new(resource, Arc::clone(&self.reflector), request, registration, initial);

        // A disconnect during the waits above has ended only the earlier watchers. This one would stay silent.
        if *self.reflector.status().borrow() == ReflectorStatus::Lost {
            return Err(Error::NotReady);
        }
        Ok(watcher)
    }

    /// Fails for a revision that only another storage had: the one before a restore, or the cluster from which
    /// an override has taken the resource. Its watch would silently miss all changes up to that revision.
    async fn reject_lost_revision(&self, revision: Revision) -> Result<()> {
        let may_be_lost = self.context.storage_was_replaced || self.cluster() != ClusterIndex::MAIN;
        if !may_be_lost || revision <= self.reflector.synced.get() {
            return Ok(());
        }

        if revision > self.context.current_revision.revision().await? {
            return Err(Error::Expired { oldest: self.resource.read(|state| state.ring.floor()) });
        }
        Ok(())
    }
}
