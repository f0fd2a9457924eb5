//! Deletes objects whose owners are gone, and completes deletions with the policies Foreground and Orphan.
//!
//! Upstream: garbagecollector.GarbageCollector

mod graph;
mod owner;

use super::lister::{Key, Lister, watch_all};
use super::queue::{Queue, Synced};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use graph::Graph;
use owner::{OwnerState, waits_for_dependents};
use parking_lot::Mutex;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Object, ObjectMut, Status, Str, Value};
use pintle_storage::Revision;
use pintle_watchcache::{Delivery, EventKind, Freshness};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

const FOREGROUND: &str = "foregroundDeletion";
const ORPHAN: &str = "orphan";
/// Wait for the watches to catch up.
const CATCH_UP: Duration = Duration::from_millis(10);
/// Interval at which an owner on an extension server is looked up.
const EXTENSION_INTERVAL: Duration = Duration::from_secs(30);
/// Dependents that are orphaned at the same time.
const PARALLEL_WRITES: usize = 16;

struct Collector<'a> {
    client: ControllerClient<'a>,
    queue: Queue<Key>,
    graph: Mutex<Graph>,
    /// Revision up to which the graph has the changes of each resource, by its prefix.
    seen: Mutex<HashMap<Str, Revision>>,
    /// Prefixes of the resources whose watches have ended.
    interrupted: Mutex<HashSet<Str>>,
}

pub(super) async fn run(server: Arc<Server>) {
    let collector = Collector {
        client: ControllerClient { server: &server, name: "generic-garbage-collector" },
        queue: Queue::new("garbage_collector_attempt_to_delete"),
        graph: Mutex::default(),
        seen: Mutex::default(),
        interrupted: Mutex::default(),
    };
    tokio::join!(
        watch_all(&server, |lister, delivery| collector.observe(lister, delivery)),
        collector.queue.run(|key| collector.sync(key))
    );
}

impl Collector<'_> {
    fn observe(&self, lister: &Lister, delivery: &Delivery) {
        let affected = match delivery {
            Delivery::Event(event) if event.kind == EventKind::Deleted => {
                self.graph.lock().remove(&lister.key(&event.entry), &event.entry.uid())
            }
            Delivery::Event(event) => {
                let is_relevant = |entry: &Arc<pintle_watchcache::Entry>| {
                    entry.has_owner_references() || entry.is_terminating()
                };
                match (is_relevant(&event.entry) || event.previous.as_ref().is_some_and(is_relevant))
                    .then(|| lister.decode(&event.entry))
                {
                    Some(Ok(object)) => self.graph.lock().update(&lister.key(&event.entry), &object),
                    // Its check fails in the same way, and says so.
                    Some(Err(_)) => vec![lister.key(&event.entry)],
                    None => Vec::new(),
                }
            }
            Delivery::InitialEventsEnd(revision) => {
                self.seen.lock().insert(lister.prefix.clone(), *revision);
                // Owners may have been deleted since the last watch ended.
                if self.interrupted.lock().remove(&lister.prefix) {
                    self.graph.lock().all()
                } else {
                    Vec::new()
                }
            }
            Delivery::Ended(_) => {
                self.seen.lock().remove(&lister.prefix);
                self.interrupted.lock().insert(lister.prefix.clone());
                self.graph
                    .lock()
                    .forget(&lister.endpoint.resource.group, &lister.endpoint.resource.names.plural)
            }
        };
        if let (Delivery::Event(event), Some(seen)) = (delivery, self.seen.lock().get_mut(&lister.prefix)) {
            *seen = event.revision;
        }
        affected.into_iter().for_each(|key| self.queue.add(key));
    }

    /// Whether the graph has every dependent that existed at `revision`. Each resource has its own watch, so it may know of
    /// the deletion of an owner before the creation of a dependent.
    fn has_seen(&self, revision: Revision) -> bool {
        let server = self.client.server;
        let (all, seen) = (Lister::all(server), self.seen.lock());
        let has_caught_up = |lister: &Lister| {
            seen.get(&lister.prefix).is_some_and(|seen| *seen >= revision.min(lister.view.last_change()))
        };
        server.crds.is_loaded() && all.iter().filter(|lister| lister.view.is_cached()).all(has_caught_up)
    }

    async fn sync(&self, key: Key) -> Synced {
        let Some(lister) = Lister::find(self.client.server, &key.group, &key.plural) else {
            return Ok(None);
        };
        let (Some(entry), revision) = lister.entry(&key.namespace, &key.name, Freshness::Any).await? else {
            return Ok(None);
        };
        let object = lister.decode(&entry)?;
        if object.deletion_timestamp().is_none() {
            return self.collect(&lister, &object, revision).await;
        }
        let has_finalizer = |name: &str| object.finalizers().any(|finalizer| finalizer == name);
        let Some(finalizer) = [ORPHAN, FOREGROUND].into_iter().find(|name| has_finalizer(name)) else {
            return Ok(None);
        };
        let is_blocked = || {
            finalizer == FOREGROUND
                && self.graph.lock().dependents(object.uid(), &key.namespace).any(|(_, blocks)| blocks)
        };
        if is_blocked() {
            return Ok(None);
        }
        if !self.has_seen(entry.mod_revision()) {
            return Ok(Some(CATCH_UP));
        }
        if finalizer == ORPHAN {
            self.orphan_dependents(&object).await?;
        }
        self.client.remove_finalizer(&lister.endpoint, &object, finalizer).await.map(|()| None)
    }

    /// Deletes an object unless one of its owners is alive. Upstream: GarbageCollector.attemptToDeleteItem
    async fn collect(&self, lister: &Lister, object: &Value, revision: Revision) -> Synced {
        let (mut states, mut lost) = (Vec::new(), Vec::new());
        for reference in object.owner_references() {
            let uid = reference.text_at(&["uid"]);
            let was_deleted = self.graph.lock().was_deleted(uid, object.namespace());
            let state = if was_deleted {
                OwnerState::Absent
            } else {
                owner::state(self.client, reference, object.namespace()).await?
            };
            lost.extend(matches!(state, OwnerState::Absent | OwnerState::WaitsForDependents).then_some(uid));
            states.push(state);
        }
        if states.is_empty() || states.contains(&OwnerState::Unresolvable) {
            return Ok(None);
        }
        if lost.len() < states.len() {
            if !lost.is_empty() {
                self.client.change(&lister.endpoint, object, |object| remove_owners(object, &lost)).await?;
            }
            return Ok(states.contains(&OwnerState::AliveElsewhere).then_some(EXTENSION_INTERVAL));
        }
        let mut propagation = match object.finalizers().any(|finalizer| finalizer == ORPHAN) {
            true => "Orphan",
            false if object.finalizers().any(|finalizer| finalizer == FOREGROUND) => "Foreground",
            false => "Background",
        };
        if states.contains(&OwnerState::WaitsForDependents) {
            // Not by returning: deletes of other dependents would raise the revision that it has to see.
            while !self.has_seen(revision) {
                tokio::time::sleep(CATCH_UP).await;
            }
            if self.graph.lock().has_finalizing_dependent(object.uid()) {
                // In a cycle, each object would wait for the next one.
                self.client.change(&lister.endpoint, object, unblock_owners).await?;
            }
            if self.graph.lock().dependents(object.uid(), object.namespace()).next().is_some() {
                propagation = "Foreground";
            }
        }
        self.delete(lister, object, propagation).await.map(|()| None)
    }

    /// Deletes an object as long as it has the same owners, even if something else about it keeps changing.
    async fn delete(&self, lister: &Lister, object: &Value, propagation: &str) -> Result<(), Status> {
        let conflict = match self.client.delete(&lister.endpoint, object, propagation).await {
            Err(status) if status.code == 409 => status,
            outcome => return outcome.map(drop),
        };
        let Some(mut now) = lister.get(object.namespace(), object.name(), Freshness::Latest).await? else {
            return Ok(());
        };
        if now.uid() != object.uid() || !owner_uids(&now).eq(owner_uids(object)) {
            return Err(conflict);
        }
        if waits_for_dependents(&now) {
            return Ok(());
        }
        now.remove_meta("resourceVersion");
        self.client.delete(&lister.endpoint, &now, propagation).await.map(drop)
    }

    async fn orphan_dependents(&self, owner: &Value) -> Result<(), Status> {
        let dependents: Vec<Key> = self
            .graph
            .lock()
            .dependents(owner.uid(), owner.namespace())
            .map(|(key, _)| key.clone())
            .collect();
        let orphan = |key: Key| async move {
            let Some(lister) = Lister::find(self.client.server, &key.group, &key.plural) else {
                return Ok(());
            };
            let Some(dependent) = lister.get(&key.namespace, &key.name, Freshness::Any).await? else {
                return Ok(());
            };
            self.client
                .change(&lister.endpoint, &dependent, |object| remove_owners(object, &[owner.uid()]))
                .await
        };
        stream::iter(dependents).map(Ok).try_for_each_concurrent(PARALLEL_WRITES, orphan).await
    }
}

fn owner_uids(object: &Value) -> impl Iterator<Item = &str> {
    object.owner_references().iter().map(|reference| reference.text_at(&["uid"]))
}

fn remove_owners(object: &mut Value, uids: &[&str]) {
    let kept =
        object.owner_references().iter().filter(|reference| !uids.contains(&reference.text_at(&["uid"])));
    let kept: Value = kept.cloned().collect();
    if kept.is_empty() {
        drop(object.remove_meta("ownerReferences"))
    } else {
        object.set_meta("ownerReferences", kept)
    }
}

fn unblock_owners(object: &mut Value) {
    let unblocked = |mut reference: Value| {
        reference.entry_at(&["blockOwnerDeletion"]).into_iter().for_each(|blocks| *blocks = false.into());
        reference
    };
    let references: Value = object.owner_references().iter().cloned().map(unblocked).collect();
    object.set_meta("ownerReferences", references);
}
