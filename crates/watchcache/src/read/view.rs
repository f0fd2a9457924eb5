//! Access of readers to one resource.

use std::sync::Arc;

use pintle_storage::{ClusterIndex, ClusterRevision, KeyRange, Revision, Storage};

use crate::context::CacheContext;
use crate::entry::IndexedField;
use crate::error::{Error, Result};
use crate::freshness::Freshness;
use crate::placement::Placement;
use crate::reflector::Reflector;
use crate::resource::ResourceCache;
use crate::stats::ResourceStats;

/// One resource of the cache. Cheap to clone.
#[derive(Clone, Debug)]
pub struct ResourceView {
    pub(super) context: Arc<CacheContext>,
    pub(super) reflector: Arc<Reflector>,
    pub(super) resource: Arc<ResourceCache>,
    placement: Placement,
}

impl ResourceView {
    pub(crate) fn new(
        context: Arc<CacheContext>,
        reflector: Arc<Reflector>,
        resource: Arc<ResourceCache>,
        placement: Placement,
    ) -> ResourceView {
        ResourceView { context, reflector, resource, placement }
    }

    /// Placement of the resource when this view was made. The view does not follow later ones.
    pub fn placement(&self) -> &Placement {
        &self.placement
    }

    /// Checks that [`storage`](Self::storage) has the objects. All reads of the view do so themselves.
    ///
    /// # Errors
    /// [`Unreachable`](Error::Unreachable).
    pub fn check_reachable(&self) -> Result<()> {
        match &self.placement {
            Placement::Unreachable(reason) => Err(Error::Unreachable(Arc::clone(reason))),
            Placement::Default | Placement::Override(_) => Ok(()),
        }
    }

    /// Index of the storage cluster that has the resource. All revisions of the view are those of that
    /// cluster.
    pub fn cluster(&self) -> ClusterIndex {
        self.context.cluster
    }

    /// The storage cluster that has the resource.
    pub fn storage(&self) -> &dyn Storage {
        &*self.context.storage
    }

    /// Freshness of a read that must not be older than an earlier read, of any resource, at `revision`.
    pub fn freshness_after(&self, revision: ClusterRevision) -> Freshness {
        revision.in_cluster(self.cluster()).map_or(Freshness::Latest, Freshness::NotOlderThan)
    }

    /// A revision of this resource's cluster that is not older than `revision`: the same one, or the current
    /// one.
    ///
    /// # Errors
    /// [`Storage`](Error::Storage).
    pub async fn revision_after(&self, revision: ClusterRevision) -> Result<Revision> {
        match revision.in_cluster(self.cluster()) {
            Some(revision) => Ok(revision),
            None => self.current_revision().await,
        }
    }

    /// Key of an object. Cluster-scoped objects have no namespace.
    pub fn key(&self, namespace: Option<&str>, name: &str) -> Vec<u8> {
        let prefix = &self.resource.prefix[..];
        match namespace {
            Some(namespace) => [prefix, namespace.as_bytes(), b"/", name.as_bytes()].concat(),
            None => [prefix, name.as_bytes()].concat(),
        }
    }

    /// Keys of a namespace, or of all namespaces.
    pub fn range(&self, namespace: Option<&str>) -> KeyRange {
        KeyRange::prefix(match namespace {
            Some(_) => self.key(namespace, ""),
            None => self.resource.prefix.to_vec(),
        })
    }

    /// Whether objects are cached. If not, gets and lists read storage.
    pub fn is_cached(&self) -> bool {
        self.reflector.cached
    }

    /// Revision at which the cache last changed the objects of the resource; zero before they are loaded. What was
    /// computed from a later list is current as long as this stays the same.
    pub fn last_change(&self) -> Revision {
        self.resource.read(|state| state.applied)
    }

    /// Revision of the last event for watchers, or one up to which they have no events to come. Unlike
    /// [`last_change`](Self::last_change), it does not change if a key is created and deleted in one revision.
    pub fn last_event(&self) -> Revision {
        self.resource.read(|state| {
            let newest = state.ring.newest_first(state.applied, Revision::ZERO).next();
            newest.map_or(state.ring.floor().min(state.applied), |change| change.revision)
        })
    }

    /// Sizes and counts for metrics.
    pub fn stats(&self) -> ResourceStats {
        self.resource.stats()
    }

    /// Number of open watches.
    pub fn watchers(&self) -> usize {
        self.resource.read(|state| state.watchers.count())
    }

    /// Indexed fields of the resource.
    pub fn fields(&self) -> Arc<[IndexedField]> {
        self.resource.read(|state| Arc::clone(state.map.fields()))
    }
}
