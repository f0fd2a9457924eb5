//! CustomResourceDefinitions in the watch cache, and how far the served resources are synced with them.

use crate::cached_resource::CachedResource;
use crate::storage_errors::cache_status;
use crate::synced_revision::SyncedRevision;
use parking_lot::Mutex;
use pintle_catalog::custom::{has_condition, has_current_spec_conditions, is_true};
use pintle_meta::{Status, Str};
use pintle_schema::Resource;
use pintle_storage::{Compare, Revision};
use pintle_watchcache::{Freshness, WatchCache};
use std::collections::{HashMap, VecDeque};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout_at};

/// API group of CRDs.
pub const API_EXTENSIONS_GROUP: &str = "apiextensions.k8s.io";
/// Plural of CRDs.
pub const CRD_PLURAL: &str = "customresourcedefinitions";

/// How long a request waits for a CRD that was created just now.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);
/// Seconds after which clients should try again while the server starts.
const RETRY_AFTER: u32 = 5;
/// Number of the last writes that are remembered.
const OWN_WRITES_MAX: usize = 1000;

/// The CRDs of the cluster, as requests and the CRD controller share them.
#[derive(Debug)]
pub struct Crds {
    cached: CachedResource,
    /// The CRDs that the served resources include; `None` until all are loaded.
    synced: watch::Sender<Option<HashMap<Str, SyncedCrd>>>,
    synced_revision: SyncedRevision,
    /// Revisions of CRDs that this server wrote, in order. It accepts their names; other servers wait.
    own_writes: Mutex<VecDeque<Revision>>,
    own_write_noted: Notify,
}

/// State of a CRD that the served resources include.
#[derive(Clone, Copy, Debug)]
pub struct SyncedCrd {
    /// Modification revision of the CRD when it was synced.
    revision: Revision,
    /// `None` until the names of the CRD are accepted.
    resource: Option<ResourceState>,
}

impl SyncedCrd {
    /// State of a CRD that makes `resource` at `revision`.
    pub fn new(revision: Revision, resource: Option<&Resource>) -> SyncedCrd {
        SyncedCrd { revision, resource: resource.map(ResourceState::of) }
    }
}

/// What a write to a custom resource depends on. It is only stored while this stays the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ResourceState {
    generation: u64,
    spec_generation: i64,
    is_terminating: bool,
}

impl ResourceState {
    fn of(resource: &Resource) -> ResourceState {
        let is_terminating = resource.validation.create_forbidden().is_some();
        ResourceState {
            generation: resource.generation,
            spec_generation: resource.spec_generation,
            is_terminating,
        }
    }
}

impl Crds {
    /// CRDs of `cache`. None is served before the first sync.
    pub fn new(cache: &WatchCache) -> Crds {
        Crds {
            cached: CachedResource::new(cache, API_EXTENSIONS_GROUP, CRD_PLURAL),
            synced: watch::Sender::new(None),
            synced_revision: SyncedRevision::default(),
            own_writes: Mutex::default(),
            own_write_noted: Notify::new(),
        }
    }

    /// Revision up to which the served resources include all changes of CRDs.
    pub fn synced_revision(&self) -> &SyncedRevision {
        &self.synced_revision
    }

    /// The stored CRDs, which may be newer than the served resources.
    pub fn cached(&self) -> &CachedResource {
        &self.cached
    }

    /// Waits until the served resources include the CRD of a resource. False if there is none, or if its
    /// names are in use.
    ///
    /// # Errors
    /// 503 until the CRDs are loaded, 500 if the CRD can't be read, and errors of storage.
    pub async fn wait_for(&self, group: &str, plural: &str) -> Result<bool, Status> {
        let unavailable = || {
            let text = "the definitions of custom resources are not loaded yet";
            Status::service_unavailable(text).retry_after(RETRY_AFTER)
        };

        let mut synced = self.synced.subscribe();
        if synced.borrow().is_none() {
            return Err(unavailable());
        }

        let name = Str::from(format!("{plural}.{group}"));
        if name.contains('/') {
            return Ok(false);
        }

        let key = self.cached.key("", &name);
        let deadline = Instant::now() + SYNC_TIMEOUT;
        loop {
            let found = self.cached.view().get(&key, Freshness::Latest).await.map_err(cache_status)?;
            let Some(entry) = found.entry else { return Ok(false) };
            let crd = self.cached.decode(&entry)?;

            let state = synced.borrow_and_update().as_ref().and_then(|all| all.get(&name).copied());
            if state.is_some_and(|state| state.revision >= entry.mod_revision()) {
                if is_true(&crd, "Established") {
                    return Ok(true);
                }

                // Otherwise the controller has yet to write the conditions.
                if has_condition(&crd, "NamesAccepted") && has_current_spec_conditions(&crd) {
                    return Ok(is_true(&crd, "NamesAccepted"));
                }
            }

            if timeout_at(deadline, synced.changed()).await.is_err() {
                return Err(unavailable());
            }
        }
    }

    /// Whether this server has written or seen a newer CRD than the one that made `resource`. Reads no storage.
    pub async fn is_outdated(&self, resource: &Resource) -> bool {
        let view = self.cached.view();
        let written = self.own_writes.lock().back().copied().unwrap_or(Revision::ZERO);
        if self.synced_revision.has_reached(written.max(view.last_event())) {
            return !self.defines(resource);
        }

        let name = crd_name(resource);
        let key = self.cached.key("", &name);
        // If the watch cache can't tell, the condition of the transaction decides.
        let Ok(found) = Box::pin(view.get(&key, Freshness::NotOlderThan(written))).await else {
            return false;
        };
        found.entry.is_some_and(|entry| self.revision_defining(&name, resource) < Some(entry.mod_revision()))
    }

    /// Condition of a transaction: the CRD still makes this custom resource.
    pub fn unchanged(&self, resource: &Resource) -> Compare {
        // The served resources may have changed since the request began, and the CRD may be deleted. The
        // generation is the revision that first made this resource.
        let name = crd_name(resource);
        let revision = self.revision_defining(&name, resource).unwrap_or(Revision::new(resource.generation));
        Compare::unchanged(self.cached.key("", &name), revision)
    }

    /// Whether the synced CRD still makes this resource.
    pub fn defines(&self, resource: &Resource) -> bool {
        self.revision_of(resource).is_some()
    }

    /// Revision of the synced CRD, if it still makes this resource.
    pub fn revision_of(&self, resource: &Resource) -> Option<Revision> {
        self.revision_defining(&crd_name(resource), resource)
    }

    /// Revision of the synced CRD with this name, if it makes `resource`.
    fn revision_defining(&self, name: &Str, resource: &Resource) -> Option<Revision> {
        let state = *self.synced.borrow().as_ref()?.get(name)?;
        if state.resource == Some(ResourceState::of(resource)) { Some(state.revision) } else { None }
    }

    /// Sets the CRDs that the served resources include.
    pub fn set_synced(&self, crds: HashMap<Str, SyncedCrd>) {
        self.synced.send_replace(Some(crds));
    }

    /// Notes that this server has written an object of `resource`.
    pub fn wrote(&self, resource: &Resource, revision: Revision) {
        if resource.group != API_EXTENSIONS_GROUP || resource.names.plural != CRD_PLURAL {
            return;
        }

        let mut own_writes = self.own_writes.lock();
        let at = own_writes.partition_point(|earlier| *earlier < revision);
        own_writes.insert(at, revision);
        if own_writes.len() > OWN_WRITES_MAX {
            own_writes.pop_front();
        }
        self.own_write_noted.notify_one();
    }

    /// Waits until a write of a CRD was noted since the last call. That can be after its watch event. For one
    /// caller only.
    pub async fn next_own_write(&self) {
        self.own_write_noted.notified().await;
    }

    /// Whether this server wrote that revision of a CRD.
    pub fn is_own_write(&self, revision: Revision) -> bool {
        self.own_writes.lock().contains(&revision)
    }
}

fn crd_name(resource: &Resource) -> Str {
    Str::from(format!("{}.{}", resource.names.plural, resource.group))
}
