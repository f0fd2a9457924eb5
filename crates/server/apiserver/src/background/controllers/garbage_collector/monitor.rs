//! Feeds the graph with the events of all resources, and knows how far each watch is.
//!
//! Upstream: garbagecollector.GraphBuilder

use super::super::extensions;
use super::super::lister::{Key, Lister, wait_for_resources};
use super::{CATCH_UP_DELAY, Collector, VERBS};
use pintle_meta::{GroupResource, Object, Status, Str, Value};
use pintle_resources::{ExtensionClient, ExtensionEvent, cache_status};
use pintle_storage::{ClusterRevision, Revision};
use pintle_watchcache::{Delivery, Entry, EventKind, WatchEvent};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// Number of resources without a watch from which those are forgotten that are not served any more.
const UNWATCHED_MAX: usize = 256;

/// Progress of the watches.
#[derive(Debug, Default)]
pub(super) struct Monitors {
    /// Revision up to which the graph has the changes of each stored resource, by its prefix.
    seen: HashMap<Str, ClusterRevision>,
    /// Stored resources whose watches have ended.
    interrupted: HashSet<GroupResource>,
    /// Resources of extension servers whose first list has succeeded or failed.
    tried: HashSet<GroupResource>,
    /// Resources of extension servers whose objects the graph has forgotten, and not got again.
    forgotten: HashSet<GroupResource>,
}

impl Collector<'_> {
    pub(super) fn observe(&self, lister: &Lister, delivery: &Delivery) {
        let cluster = lister.view.cluster();
        let affected = match delivery {
            Delivery::Event(event) => {
                let affected = self.apply(lister, event);
                if let Some(seen) = self.monitors.lock().seen.get_mut(&lister.prefix) {
                    *seen = ClusterRevision::new(cluster, event.revision);
                }
                affected
            }
            Delivery::InitialEventsEnd(revision) => {
                let mut monitors = self.monitors.lock();
                monitors.seen.insert(lister.prefix.clone(), ClusterRevision::new(cluster, *revision));

                // Owners may have been deleted since the last watch ended.
                let was_interrupted = monitors.interrupted.remove(&lister.endpoint.group_resource());
                if was_interrupted { self.graph.lock().all() } else { Vec::new() }
            }
            Delivery::Ended(_) => {
                let resource = lister.endpoint.group_resource();
                let served = self.client.server.served();
                let is_served = |other: &GroupResource| served.is_served(&other.group, &other.resource);

                let mut monitors = self.monitors.lock();
                monitors.seen.remove(&lister.prefix);
                add_unwatched(&mut monitors.interrupted, resource.clone(), is_served);
                self.graph.lock().forget(&resource)
            }
        };

        for key in affected {
            self.queue.add(key);
        }
    }

    /// Returns the objects to check.
    fn apply(&self, lister: &Lister, event: &WatchEvent) -> Vec<Key> {
        let entry = &event.entry;
        let is_undecryptable = |entry: &Arc<Entry>| entry.value().is_err();
        let may_have_owners = |entry: &Arc<Entry>| is_undecryptable(entry) || entry.has_owner_references();
        if may_have_owners(entry) || event.previous.as_ref().is_some_and(may_have_owners) {
            let stays_undecryptable = is_undecryptable(entry) && event.kind != EventKind::Deleted;
            self.graph.lock().set_unreadable(lister.key(entry), stays_undecryptable);
        }

        if event.kind == EventKind::Deleted {
            let kind = || lister.preferred(self.client.server).version().kind.clone();
            return self.graph.lock().remove(&lister.key(entry), &entry.uid(), kind);
        }

        let is_relevant = |entry: &Arc<Entry>| entry.has_owner_references() || entry.is_terminating();
        if !is_relevant(entry) && !event.previous.as_ref().is_some_and(is_relevant) {
            return Vec::new();
        }

        match lister.metadata(entry) {
            Ok(object) => self.graph.lock().update(&lister.key(entry), &object),
            Err(_) => {
                self.graph.lock().set_unreadable(lister.key(entry), may_have_owners(entry));
                // Its check fails in the same way, and says so.
                vec![lister.key(entry)]
            }
        }
    }

    pub(super) fn observe_extension(&self, client: &ExtensionClient, event: Option<ExtensionEvent<'_>>) {
        let resource = client.group_resource();
        let key = |object: &Value| extension_key(&resource, object);

        let affected = match event {
            Some(ExtensionEvent::Changed(object)) => self.graph.lock().update(&key(object), object),
            Some(ExtensionEvent::Deleted(object)) => {
                self.graph.lock().remove(&key(object), object.uid(), || client.kind())
            }
            Some(ExtensionEvent::Listed) => {
                let mut monitors = self.monitors.lock();
                monitors.tried.insert(resource.clone());
                monitors.forgotten.remove(&resource);
                Vec::new()
            }
            Some(ExtensionEvent::Failed) => {
                self.monitors.lock().tried.insert(resource.clone());
                Vec::new()
            }
            None => {
                let extensions = self.client.server.apis.aggregation.extensions();
                let is_served =
                    |other: &GroupResource| extensions.iter().any(|extension| extension.group == other.group);

                let mut monitors = self.monitors.lock();
                monitors.tried.remove(&resource);
                add_unwatched(&mut monitors.forgotten, resource.clone(), is_served);
                self.graph.lock().forget(&resource)
            }
        };

        for key in affected {
            self.queue.add(key);
        }
    }

    /// The dependents of an owner that extension servers have now. No revision tells whether their watches
    /// have caught up, and a dependent that is not orphaned would be deleted.
    ///
    /// # Errors
    /// If a list fails, and the graph has lost the objects of that resource.
    pub(super) async fn list_extension_dependents(&self, owner: &Value) -> Result<Vec<Key>, Status> {
        let mut dependents = Vec::new();
        for client in extensions::watched(self.client, VERBS) {
            if !client.resource.is_namespaced() && !owner.namespace().is_empty() {
                continue;
            }

            let resource = client.group_resource();
            let list = match client.list(owner.namespace()).await {
                Ok(list) => list,
                Err(status) if self.monitors.lock().forgotten.contains(&resource) => return Err(status),
                // A server that is down only holds up the owners whose dependents the graph has.
                Err(_) => continue,
            };

            let names_owner = |reference: &Value| reference.text_at(&["uid"]) == owner.uid();
            for object in &list.items {
                if object.owner_references().iter().any(names_owner) {
                    dependents.push(extension_key(&resource, object));
                }
            }
        }
        Ok(dependents)
    }

    /// Waits until the graph has every stored dependent that existed at `revision`. For each other storage
    /// cluster, its current revision stands in for that one.
    ///
    /// # Errors
    /// If another cluster does not respond, or the served resources stay behind: they may have dependents.
    pub(super) async fn wait_until_seen(&self, revision: ClusterRevision) -> Result<(), Status> {
        wait_for_resources(self.client.server, revision).await?;

        let mut revisions: Vec<ClusterRevision> = Vec::new();
        for lister in Lister::all(self.client.server) {
            let view = &lister.view;
            if lister.is_watched() && revisions.iter().all(|known| known.cluster() != view.cluster()) {
                let after = view.revision_after(revision).await.map_err(cache_status)?;
                revisions.push(ClusterRevision::new(view.cluster(), after));
            }
        }

        while !self.has_seen(&revisions).await? {
            tokio::time::sleep(CATCH_UP_DELAY).await;
        }
        Ok(())
    }

    /// Whether the graph has every dependent that existed at `revisions`, in their clusters and in the
    /// resources that are served now. Each resource has its own watch, so it may know of the deletion of an
    /// owner before the creation of a dependent.
    ///
    /// # Errors
    /// If the watch cache stays behind `revisions`.
    pub(super) async fn has_seen(&self, revisions: &[ClusterRevision]) -> Result<bool, Status> {
        let server = self.client.server;
        let revision_in = |cluster| revisions.iter().find_map(|revision| revision.in_cluster(cluster));

        let mut awaited = Vec::new();
        for lister in Lister::all(server) {
            if lister.is_watched()
                && let Some(revision) = revision_in(lister.view.cluster())
            {
                // The cache has several storage watches, and one can be behind the others.
                lister.view.wait_for_revision(revision).await.map_err(cache_status)?;
                awaited.push((lister, revision));
            }
        }

        let has_caught_up = |(lister, revision): &(Lister, Revision)| {
            let seen = self.monitors.lock().seen.get(&lister.prefix).copied();
            // The watch of a resource that has just been moved is still that of the other cluster.
            let seen = seen.and_then(|seen| seen.in_cluster(lister.view.cluster()));
            seen.is_some_and(|seen| seen >= lister.view.last_event().min(*revision))
        };
        Ok(awaited.iter().all(has_caught_up) && self.has_tried_extensions())
    }

    /// An extension server that is down must not stop the collector, so a failed list counts too.
    fn has_tried_extensions(&self) -> bool {
        let Some(api_services) = self.client.server.apis.aggregation.api_services() else { return false };

        let is_tried =
            |client: &ExtensionClient| self.monitors.lock().tried.contains(&client.group_resource());
        let are_all_checked = api_services.extensions().all(|extension| extension.availability().is_some());
        are_all_checked && extensions::watched(self.client, VERBS).iter().all(is_tried)
    }
}

/// A resource that is not served may return soon, but most never do: CRDs and APIServices get ever new names.
fn add_unwatched(
    unwatched: &mut HashSet<GroupResource>,
    resource: GroupResource,
    is_served: impl Fn(&GroupResource) -> bool,
) {
    if unwatched.len() >= UNWATCHED_MAX {
        unwatched.retain(is_served);
    }
    unwatched.insert(resource);
}

fn extension_key(resource: &GroupResource, object: &Value) -> Key {
    Key {
        group: resource.group.clone(),
        plural: resource.resource.clone(),
        namespace: object.namespace().into(),
        name: object.name().into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_served_resources_stay_unwatched_for_ever() {
        let pods = GroupResource::new("", "pods");
        let mut unwatched = HashSet::from([pods.clone()]);

        for number in 0..3 * UNWATCHED_MAX {
            let deleted = GroupResource::new("example.com", format!("tabs{number}"));
            add_unwatched(&mut unwatched, deleted.clone(), |resource| *resource == pods);

            assert!(unwatched.contains(&pods) && unwatched.contains(&deleted));
            assert!(unwatched.len() <= UNWATCHED_MAX);
        }
    }
}
