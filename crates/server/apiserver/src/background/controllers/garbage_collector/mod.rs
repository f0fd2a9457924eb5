//! Deletes objects whose owners are gone, and completes deletions with the policies Foreground and Orphan.
//!
//! Upstream: garbagecollector.GarbageCollector

mod event;
mod graph;
mod monitor;
mod owner;
mod resource;
#[cfg(test)]
mod tests;

use super::extensions;
use super::lister::{Key, remove_finalizer, watch_all};
use super::queue::{Queue, Synced};
use futures_util::stream::{self, StreamExt};
use graph::Graph;
use monitor::Monitors;
use owner::OwnerState;
use parking_lot::Mutex;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Object, ObjectMut, Status, Value};
use pintle_watchcache::Freshness;
use resource::{FoundObject, ResourceClient};
use std::sync::Arc;
use std::time::Duration;

pub(super) const FOREGROUND: &str = "foregroundDeletion";
pub(super) const ORPHAN: &str = "orphan";
/// Verbs of the resources whose objects are collected. Upstream: garbagecollector.GetDeletableResources
const VERBS: &[&str] = &["delete", "list", "watch"];
/// Wait for the watches to catch up.
const CATCH_UP_DELAY: Duration = Duration::from_millis(10);
/// Interval at which an owner is looked up whose deletion no watch may see.
const UNWATCHED_INTERVAL: Duration = Duration::from_secs(30);
/// Dependents that are orphaned at the same time.
const PARALLEL_WRITES: usize = 16;

struct Collector<'a> {
    client: ControllerClient<'a>,
    queue: Queue<Key>,
    graph: Mutex<Graph>,
    monitors: Mutex<Monitors>,
}

pub(super) async fn run(server: Arc<Server>) {
    let collector = Collector {
        client: ControllerClient { server: &server, name: "generic-garbage-collector" },
        queue: Queue::new("garbage_collector_attempt_to_delete"),
        graph: Mutex::default(),
        monitors: Mutex::default(),
    };

    let watch_stored = watch_all(&server, |lister, delivery| collector.observe(lister, delivery));
    let watch_extensions = extensions::watch_all(collector.client, VERBS, |client, event| {
        collector.observe_extension(client, event);
    });
    tokio::join!(watch_stored, watch_extensions, collector.queue.run(|key| collector.sync(key)));
}

impl Collector<'_> {
    async fn sync(&self, key: Key) -> Synced {
        let Some(resource) = ResourceClient::find(self.client, &key) else { return Ok(None) };
        let Some(found) = resource.get(&key.namespace, &key.name, Freshness::Any).await? else {
            return Ok(None);
        };

        let object = &found.object;
        if object.deletion_timestamp().is_none() {
            return self.collect(&resource, &key, &found).await;
        }

        let Some(finalizer) = awaited_finalizer(object) else { return Ok(None) };
        let is_blocked = || finalizer == FOREGROUND && self.graph.lock().has_blocking_dependent(object.uid());
        if is_blocked() {
            return Ok(None);
        }

        if !self.has_seen(&[found.changed_at]).await? {
            return Ok(Some(CATCH_UP_DELAY));
        }

        // Other storage clusters, and resources that are not served yet, may add dependents.
        self.wait_until_seen(found.changed_at).await?;
        if is_blocked() {
            return Ok(None);
        }

        // It may block its owner, and if it is not orphaned, it is deleted as soon as it can be read.
        if let Some(key) = self.graph.lock().unreadable_in(object.namespace()) {
            let unreadable = format!("{} {}/{}", key.plural, key.namespace, key.name);
            return Err(Status::internal(format!("{unreadable} can't be read, and may be a dependent")));
        }

        if finalizer == ORPHAN {
            self.orphan_dependents(object).await?;
        }
        resource.change(object, |object| remove_finalizer(object, finalizer)).await?;
        Ok(None)
    }

    /// Deletes an object unless one of its owners is alive. Upstream: GarbageCollector.attemptToDeleteItem
    async fn collect(&self, resource: &ResourceClient<'_>, key: &Key, found: &FoundObject) -> Synced {
        let object = &found.object;
        let states = self.owner_states(resource, key, object).await?;
        if states.is_empty() || states.contains(&OwnerState::Unresolvable) {
            return Ok(None);
        }

        let mut lost = Vec::new();
        for (reference, state) in object.owner_references().iter().zip(&states) {
            if matches!(state, OwnerState::Absent | OwnerState::WaitsForDependents) {
                lost.push(reference.text_at(&["uid"]));
            }
        }

        if lost.len() < states.len() {
            if !lost.is_empty() {
                resource.change(object, |object| remove_owners(object, &lost)).await?;
            }
            if states.contains(&OwnerState::AliveUnwatched) {
                return Ok(Some(UNWATCHED_INTERVAL));
            }
            return Ok(None);
        }

        let mut propagation = match collector_finalizer(object) {
            Some(ORPHAN) => "Orphan",
            Some(_) => "Foreground",
            None => "Background",
        };

        if states.contains(&OwnerState::WaitsForDependents) {
            // Not by returning: deletes of other dependents would raise the revision that it has to see.
            self.wait_until_seen(found.read_at).await?;
            if self.graph.lock().has_waiting_dependent(object.uid()) {
                // In a cycle, each object would wait for the next one.
                resource.change(object, unblock_owners).await?;
            }
            if self.graph.lock().dependents(object.uid()).next().is_some() {
                propagation = "Foreground";
            }
        }

        delete(resource, object, propagation).await?;
        Ok(None)
    }

    /// The state of each owner. Records an Event for those that are in another namespace.
    ///
    /// Upstream: GarbageCollector.classifyReferences
    async fn owner_states(
        &self,
        resource: &ResourceClient<'_>,
        key: &Key,
        object: &Value,
    ) -> Result<Vec<OwnerState>, Status> {
        let namespace = object.namespace();
        let mut states = Vec::new();
        let mut invalid = Vec::new();

        for reference in object.owner_references() {
            if self.graph.lock().was_deleted(reference, namespace) {
                states.push(OwnerState::Absent);
                continue;
            }

            let state = owner::state(self.client, reference, namespace).await?;
            if matches!(state, OwnerState::Absent | OwnerState::Unresolvable)
                && owner::is_in_other_namespace(self.client.server, reference, namespace).await?
            {
                invalid.push(reference);
            }
            states.push(state);
        }

        let must_report = !invalid.is_empty() && self.graph.lock().begin_report(key);
        if must_report {
            for reference in invalid {
                event::invalid_namespace(self.client, &resource.kind(), object, reference).await;
            }
        }
        Ok(states)
    }

    /// A dependent that can't be changed does not hold up the others.
    async fn orphan_dependents(&self, owner: &Value) -> Result<(), Status> {
        let mut dependents: Vec<Key> = self.graph.lock().dependents(owner.uid()).cloned().collect();
        dependents.extend(self.list_extension_dependents(owner).await?);
        dependents.sort();
        dependents.dedup();

        let orphan = |key: Key| async move {
            let Some(resource) = ResourceClient::find(self.client, &key) else { return Ok(()) };
            let Some(dependent) = resource.get(&key.namespace, &key.name, Freshness::Any).await? else {
                return Ok(());
            };
            resource.change(&dependent.object, |object| remove_owners(object, &[owner.uid()])).await
        };

        let outcomes: Vec<Result<(), Status>> =
            stream::iter(dependents).map(orphan).buffer_unordered(PARALLEL_WRITES).collect().await;
        outcomes.into_iter().collect()
    }
}

/// Deletes an object as long as it has the same owners, even if something else about it keeps changing.
///
/// Upstream: GarbageCollector.deleteObject
async fn delete(resource: &ResourceClient<'_>, object: &Value, propagation: &str) -> Result<(), Status> {
    let conflict = match resource.delete(object, propagation).await {
        Err(status) if status.code == 409 => status,
        outcome => return outcome,
    };

    let Some(found) = resource.get(object.namespace(), object.name(), Freshness::Latest).await? else {
        return Ok(());
    };

    let mut latest = found.object;
    if latest.uid() != object.uid() || latest.owner_references() != object.owner_references() {
        return Err(conflict);
    }
    // Another delete would replace the policy that a client has chosen meanwhile.
    if awaited_finalizer(&latest).is_some() {
        return Ok(());
    }
    // The policy was chosen for a cached object, which may lack the finalizer `orphan`.
    if collector_finalizer(&latest) != collector_finalizer(object) {
        return Err(conflict);
    }

    latest.remove_meta("resourceVersion");
    resource.delete(&latest, propagation).await
}

/// The finalizer of the garbage collector that an object has.
fn collector_finalizer(object: &Value) -> Option<&'static str> {
    [ORPHAN, FOREGROUND].into_iter().find(|own| object.finalizers().any(|finalizer| finalizer == *own))
}

/// The finalizer of the garbage collector that a terminating object waits for.
fn awaited_finalizer(object: &Value) -> Option<&'static str> {
    object.deletion_timestamp()?;
    collector_finalizer(object)
}

fn is_blocking(reference: &Value) -> bool {
    reference["blockOwnerDeletion"] == Value::Bool(true)
}

fn remove_owners(object: &mut Value, uids: &[&str]) {
    let is_kept = |reference: &&Value| !uids.contains(&reference.text_at(&["uid"]));
    let kept: Value = object.owner_references().iter().filter(is_kept).cloned().collect();

    if kept.is_empty() {
        object.remove_meta("ownerReferences");
    } else {
        object.set_meta("ownerReferences", kept);
    }
}

fn unblock_owners(object: &mut Value) {
    let unblocked = |mut reference: Value| {
        if is_blocking(&reference)
            && let Some(blocks) = reference.entry_at(&["blockOwnerDeletion"])
        {
            *blocks = false.into();
        }
        reference
    };

    let references: Value = object.owner_references().iter().cloned().map(unblocked).collect();
    object.set_meta("ownerReferences", references);
}
