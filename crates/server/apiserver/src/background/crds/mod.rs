//! CRD controller: serves the resources of CRDs, accepts their names, and deletes the objects of deleted
//! CRDs.
//!
//! ```text
//! watch > read changed CRDs > resources > served groups, each resource from its storage cluster
//!                                       |-> names: status.acceptedNames and conditions
//!                                       |-> deletion: objects, then the finalizer
//!                                       '-> APIServices of the served versions
//! ```

mod api_services;
mod deletion;
mod names;
mod placement;
mod state;

use super::work_queue::WorkQueue;
use api_services::{ApiServices, Edits};
use futures_util::future::join_all;
use parking_lot::Mutex;
use pintle_handlers::{Server, StartHook, loopback};
use pintle_meta::{Status, Str, Value};
use pintle_resources::{
    API_EXTENSIONS_GROUP, API_REGISTRATION_GROUP, CRD_PLURAL, CachedResource, CustomGroups, Group,
    ResourceEndpoint, indexed_field,
};
use pintle_retry::{Outage, OutageChange};
use pintle_schema::Resource;
use pintle_schema::resource::Storage;
use pintle_storage::{ClusterIndex, ClusterRevision, Revision};
use pintle_watchcache::{Error as CacheError, Freshness, Informer, Snapshot};
use placement::PlacementController;
use state::CrdState;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Shortest interval between two changes of the served resources.
const SYNC_INTERVAL_MIN: Duration = Duration::from_millis(20);
/// Time that another server has to accept the names of a CRD that it stored.
const NAMING_TIMEOUT: Duration = Duration::from_secs(1);
/// Longest wait for the last events of a resource whose watches end.
const DELETIONS_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest time between two syncs. No CRD changes when a resource may move to another cluster, or its history may leave.
const RESYNC_INTERVAL: Duration = Duration::from_secs(5 * 60);

/// Adds the start hook at once. The returned task syncs CRDs until it is dropped.
pub(super) fn run(server: Arc<Server>) -> impl Future<Output = ()> {
    server.lifecycle.start_hooks.add(StartHook::CrdInformerSynced);
    watch_and_sync(server)
}

async fn watch_and_sync(server: Arc<Server>) {
    let queue = WorkQueue::new("crd_naming_condition_controller");
    server.storage.cache.wait_ready().await;

    let api_services = CachedResource::new(&server.storage.cache, API_REGISTRATION_GROUP, "apiservices");
    let changed = Notify::new();
    let edits = Mutex::new(Edits::default());

    tokio::join!(
        Informer::run(server.apis.crds.cached().view(), |_| changed.notify_one()),
        Informer::run(server.apis.placements.records(), |_| changed.notify_one()),
        Informer::run(api_services.view(), |delivery| {
            let needs_sync = edits.lock().record(delivery);
            if needs_sync {
                changed.notify_one();
            }
        }),
        CrdController::default().run(&server, &queue, &changed, &edits),
    );
}

/// Whether a CRD is to stay as it was copied, even if that was in the middle of its deletion.
fn is_frozen(server: &Server, state: &CrdState) -> bool {
    let is_unchanged = server.config.copy.as_ref().is_some_and(|copy| state.revision.get() <= copy.revision);
    is_unchanged && server.config.is_frozen_copy()
}

/// State of all CRDs, and the API groups that they define.
#[derive(Default)]
struct CrdController {
    crds: BTreeMap<Str, CrdState>,
    /// Names of the CRDs that can't be decrypted or decoded.
    unreadable: BTreeSet<Str>,
    groups: CustomGroups,
    /// Tasks that delete the objects of CRDs, by the UIDs of those.
    deletions: BTreeMap<Str, Deletion>,
    api_services: ApiServices,
    placements: PlacementController,
}

/// Task that deletes the objects of a CRD. It stops when this is dropped.
struct Deletion {
    /// `generation` and `spec_generation` of the resource whose objects it deletes.
    generation: Option<(u64, i64)>,
    _task: JoinSet<()>,
}

/// Changes of the served resources.
#[derive(Default)]
struct Changes {
    groups: BTreeSet<Str>,
    /// Resources that return other objects now.
    outdated: Vec<Arc<Resource>>,
    /// Resources without a CRD.
    gone: Vec<Arc<Resource>>,
    /// Resources whose CRD was deleted, even if there is a new one with its name.
    deleted: Vec<Arc<Resource>>,
}

impl CrdController {
    /// Syncs now and after each change.
    async fn run(mut self, server: &Arc<Server>, queue: &WorkQueue, changed: &Notify, edits: &Mutex<Edits>) {
        let mut outage = Outage::default();

        loop {
            let next = Instant::now() + SYNC_INTERVAL_MIN;
            let edits = std::mem::take(&mut *edits.lock());
            let outcome = queue.run(self.update(server, edits)).await;
            if let Some(OutageChange::Began(status)) = outage.record(&outcome) {
                tracing::warn!(%status, "CRD sync failed; retrying");
            }

            if let Ok(is_waiting) = outcome {
                tokio::select! {
                    () = changed.notified() => {}
                    () = server.apis.crds.next_own_write(), if is_waiting => {}
                    () = sleep(if is_waiting { NAMING_TIMEOUT } else { RESYNC_INTERVAL }) => {}
                }
                sleep_until(next).await;
            } else {
                queue.retry();
                self.api_services = ApiServices::default();
                sleep(RETRY_DELAY).await;
                server.storage.cache.wait_ready().await;
            }
        }
    }

    /// Serves the resources of the CRDs as they are now, and accepts their names. True if another server has
    /// to accept some first, or a placement has to be tried again.
    async fn update(&mut self, server: &Arc<Server>, edits: Edits) -> Result<bool, Status> {
        let listed = server.apis.crds.cached().list_with_unreadable(Freshness::Any).await?;
        self.placements.sync(server, &listed).await?;

        let mut changed = Changes::default();
        self.read_crds(server, &listed, &mut changed).await;
        let has_all_crds = self.unreadable.is_empty();

        let mut deletions = Vec::new();
        for storage in changed.deleted.iter().filter_map(|resource| resource.storage.as_ref()) {
            deletions.push(wait_for_deletions(server, &storage.prefix, listed.revision()));
        }
        join_all(deletions).await;

        // Before a resource is served, because a watch that began without its index would never use it.
        self.index_selectable_fields(server, &changed).await;
        self.serve(server, &changed);
        server.lifecycle.start_hooks.pass(StartHook::CrdInformerSynced);
        if has_all_crds {
            server.apis.crds.synced_revision().set(listed.revision());
        }

        // First, because admission may reject the status of another CRD for a long time.
        self.delete_objects(server);
        let naming = self.accept_names(server).await;
        self.api_services.sync(server, &self.groups.published, has_all_crds, edits).await?;
        Ok(naming? || self.placements.needs_retry())
    }

    /// Makes `self.crds` equal to `listed`. A CRD that can't be read keeps its last state.
    async fn read_crds(&mut self, server: &Arc<Server>, listed: &Snapshot, changed: &mut Changes) {
        let mut gone: BTreeSet<Str> = self.crds.keys().cloned().collect();
        let reported = std::mem::take(&mut self.unreadable);

        for entry in listed.iter() {
            gone.remove(entry.name());
            let state = self.crds.get(entry.name());
            if state.is_some_and(|state| state.is_current(entry)) {
                continue;
            }

            match CrdState::read(server, entry, state) {
                Ok(new) => self.replace(entry.name(), new, changed),
                // Its objects stay as they are, and all others are served.
                Err(status) => {
                    self.unreadable.insert(entry.name().into());
                    if !reported.contains(entry.name()) {
                        tracing::error!(crd = entry.name(), %status, "CRD decoding failed; serving the others");
                    }
                }
            }

            // Requests share this thread, and at the start all CRDs are read.
            tokio::task::yield_now().await;
        }

        for name in gone {
            let Some(old) = self.crds.remove(&name) else { continue };
            changed.groups.insert(old.group);

            if let Some(resource) = old.resource {
                changed.deleted.push(Arc::clone(&resource));
                changed.gone.push(resource);
            }
        }

        let missing = self.unreadable.iter().filter(|name| !self.crds.contains_key(*name));
        let incomplete =
            missing.filter_map(|name| name.split_once('.')).map(|(_, group)| Str::from(group)).collect();
        changed.groups.extend(self.groups.incomplete.symmetric_difference(&incomplete).cloned());
        self.groups.incomplete = incomplete;
    }

    /// Indexes the objects by the selectable fields that their CRDs have now. It visits unchanged CRDs too, because their
    /// objects may have moved to another storage cluster.
    async fn index_selectable_fields(&self, server: &Server, changed: &Changes) {
        let has_index = |storage: &Storage| !storage.indexed.is_empty();
        let outdated = changed.outdated.iter().filter_map(|resource| resource.storage.as_ref());
        let had_index: BTreeSet<&Str> =
            outdated.filter(|storage| has_index(storage)).map(|storage| &storage.prefix).collect();

        for state in self.crds.values() {
            let Some(storage) = state.resource.as_ref().and_then(|resource| resource.storage.as_ref()) else {
                continue;
            };
            if has_index(storage) || had_index.contains(&storage.prefix) {
                let fields = storage.indexed.iter().map(|indexed| indexed_field(storage, &indexed.path));
                server.storage.cache.resource(&storage.prefix).index_by(fields.collect()).await;
            }
        }
    }

    fn replace(&mut self, name: &str, new: CrdState, changed: &mut Changes) {
        changed.groups.insert(new.group.clone());
        let generation = new.resource.as_ref().map(|resource| resource.generation);
        let uid = new.uid.clone();

        let Some(old) = self.crds.insert(name.into(), new) else { return };
        let Some(resource) = old.resource else { return };

        if old.uid != uid {
            changed.deleted.push(Arc::clone(&resource));
        }
        if Some(resource.generation) != generation {
            changed.outdated.push(resource);
        }
    }

    /// Replaces the served groups that changed, and ends watches whose clients have to list the objects
    /// again.
    fn serve(&mut self, server: &Server, changed: &Changes) {
        for name in &changed.groups {
            self.rebuild_group(name);
        }

        if !changed.groups.is_empty() || !server.served().has_loaded_crds() {
            server.change_served(|served| served.with_custom_groups(&self.groups, server.sources.now()));
        }

        let synced = self.crds.iter().map(|(name, state)| (name.clone(), state.synced()));
        server.apis.crds.set_synced(synced.collect());

        for storage in changed.outdated.iter().filter_map(|resource| resource.storage.as_ref()) {
            server.storage.cache.end_watches(&storage.prefix);
        }
        for storage in changed.gone.iter().filter_map(|resource| resource.storage.as_ref()) {
            server.storage.cache.remove_prefix(&storage.prefix);
        }
    }

    fn rebuild_group(&mut self, name: &Str) {
        let all: Vec<&CrdState> = self.crds.values().filter(|state| state.group == *name).collect();
        let established = all.iter().copied().filter(|state| state.is_established).collect();

        for (groups, states) in [(&mut self.groups.served, all), (&mut self.groups.published, established)] {
            let resources = states.iter().filter_map(|state| state.resource.as_ref());
            if let Some(group) = Group::new(name.clone(), resources) {
                groups.insert(name.clone(), Arc::new(group));
            } else {
                groups.remove(name);
            }
        }
    }

    /// Accepts the names of new and changed CRDs, as long as no other CRD of the group uses them. A CRD whose
    /// status is rejected does not hold up the others.
    async fn accept_names(&mut self, server: &Arc<Server>) -> Result<bool, Status> {
        let unnamed = self.crds.iter().filter(|(_, state)| state.needs_names() && !is_frozen(server, state));
        let names: Vec<Str> = unnamed.map(|(name, _)| name.clone()).collect();
        let mut is_waiting = false;
        let mut failure = None;

        for name in names {
            let state = &self.crds[&name];
            if !server.apis.crds.is_own_write(state.revision) && state.since.elapsed() < NAMING_TIMEOUT {
                is_waiting = true;
                continue;
            }

            if state.resource.is_none() && self.placements.is_undecided(&name) {
                continue;
            }

            let in_group = self.crds.values().filter(|other| other.group == state.group);
            let accepted: Vec<&Value> = in_group.map(|other| &other.accepted).collect();
            let Some(crd) = state.crd() else { continue };
            let Some(reviewed) = names::reviewed(&crd, &accepted, &server.sources.timestamp()) else {
                continue;
            };

            let Some(status) = endpoint(server).and_then(|endpoint| endpoint.with_subresource("status"))
            else {
                return Ok(false);
            };
            match loopback::update(server, &status, reviewed).await {
                // The next event brings the newer version, or the deletion.
                Err(status) if matches!(status.code, 404 | 409) => {}
                Err(status) => failure = Some(status),
                Ok(stored) => {
                    let new = CrdState::stored(server, &stored, &self.crds[&name]);
                    let mut changed = Changes::default();
                    self.replace(&name, new, &mut changed);
                    self.serve(server, &changed);
                }
            }
        }

        match failure {
            Some(status) => Err(status),
            None => Ok(is_waiting),
        }
    }

    /// Keeps one task for each CRD that waits for the deletion of its objects, with its current resource. So
    /// none outlives a CRD whose finalizer a user has removed.
    fn delete_objects(&mut self, server: &Arc<Server>) {
        let mut running = std::mem::take(&mut self.deletions);

        for (name, state) in
            self.crds.iter().filter(|(_, state)| state.is_deleted && !is_frozen(server, state))
        {
            let generation =
                state.resource.as_ref().map(|resource| (resource.generation, resource.spec_generation));
            let current = running.remove(&state.uid).filter(|deletion| deletion.generation == generation);
            let deletion = current.unwrap_or_else(|| {
                let mut task = JoinSet::new();
                let target = deletion::DeletedCrd { name: name.clone(), uid: state.uid.clone() };
                let deleting = deletion::run(Arc::clone(server), target, state.resource.clone());
                task.spawn(super::on_request_threads(server, Box::pin(deleting)));
                Deletion { generation, _task: task }
            });

            self.deletions.insert(state.uid.clone(), deletion);
        }
    }
}

/// Waits until the watch cache has the deletions of the objects of a resource that was empty at `revision` of the
/// main cluster, so that watches deliver them before they end. They can come through another storage watch.
async fn wait_for_deletions(server: &Server, prefix: &str, revision: Revision) {
    let view = server.storage.cache.resource(prefix);
    if view.check_reachable().is_err() || (view.is_cached() && view.stats().objects == 0) {
        return;
    }

    let waiting = async {
        let revision = view.revision_after(ClusterRevision::new(ClusterIndex::MAIN, revision)).await?;
        view.wait_for_revision(revision).await
    };
    if let Err(error) = timeout(DELETIONS_TIMEOUT, waiting).await.unwrap_or(Err(CacheError::NotReady)) {
        tracing::warn!(resource = prefix, %error, "watch cache is behind; watches may miss deletions");
    }
}

fn endpoint(server: &Server) -> Option<ResourceEndpoint> {
    server.served().preferred(API_EXTENSIONS_GROUP, CRD_PLURAL)
}

/// Name of an object, for a request to read it.
fn named(name: &str) -> Value {
    loopback::named("", name)
}

#[cfg(test)]
mod tests;
