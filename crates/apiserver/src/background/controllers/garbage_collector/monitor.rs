//! Feeds the graph with the events of all resources, and knows how far each watch is.
//!
//! Upstream: garbagecollector.GraphBuilder

use super::super::extensions;
use super::super::lister::{Key, Lister};
use super::{Collector, VERBS};
use pintle_meta::{GroupResource, Object, Str, Value};
use pintle_resources::{ExtensionClient, ExtensionEvent};
use pintle_storage::Revision;
use pintle_watchcache::{Delivery, Entry, EventKind, WatchEvent};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// Progress of the watches.
#[derive(Debug, Default)]
pub(super) struct Monitors {
    /// Revision up to which the graph has the changes of each stored resource, by its prefix.
    seen: HashMap<Str, Revision>,
    /// Prefixes of the resources whose watches have ended.
    interrupted: HashSet<Str>,
    /// Resources of extension servers whose first list has succeeded or failed.
    tried: HashSet<GroupResource>,
}

impl Collector<'_> {
    pub(super) fn observe(&self, lister: &Lister, delivery: &Delivery) {
        let affected = match delivery {
            Delivery::Event(event) => {
                let affected = self.apply(lister, event);
                if let Some(seen) = self.monitors.lock().seen.get_mut(&lister.prefix) {
                    *seen = event.revision;
                }
                affected
            }
            Delivery::InitialEventsEnd(revision) => {
                let mut monitors = self.monitors.lock();
                monitors.seen.insert(lister.prefix.clone(), *revision);
                // Owners may have been deleted since the last watch ended.
                if monitors.interrupted.remove(&lister.prefix) { self.graph.lock().all() } else { Vec::new() }
            }
            Delivery::Ended(_) => {
                let mut monitors = self.monitors.lock();
                monitors.seen.remove(&lister.prefix);
                monitors.interrupted.insert(lister.prefix.clone());
                self.graph.lock().forget(&lister.endpoint.group_resource())
            }
        };
        affected.into_iter().for_each(|key| self.queue.add(key));
    }

    /// Returns the objects to check.
    fn apply(&self, lister: &Lister, event: &WatchEvent) -> Vec<Key> {
        let entry = &event.entry;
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
            // Its check fails in the same way, and says so.
            Err(_) => vec![lister.key(entry)],
        }
    }

    pub(super) fn observe_extension(&self, client: &ExtensionClient, event: Option<ExtensionEvent<'_>>) {
        let resource = client.group_resource();
        let key = |object: &Value| Key {
            group: resource.group.clone(),
            plural: resource.resource.clone(),
            namespace: object.namespace().into(),
            name: object.name().into(),
        };

        let affected = match event {
            Some(ExtensionEvent::Changed(object)) => self.graph.lock().update(&key(object), object),
            Some(ExtensionEvent::Deleted(object)) => {
                self.graph.lock().remove(&key(object), object.uid(), || client.kind())
            }
            Some(ExtensionEvent::Listed | ExtensionEvent::Failed) => {
                self.monitors.lock().tried.insert(resource.clone());
                Vec::new()
            }
            None => {
                self.monitors.lock().tried.remove(&resource);
                self.graph.lock().forget(&resource)
            }
        };
        affected.into_iter().for_each(|key| self.queue.add(key));
    }

    /// Whether the graph has every stored dependent that existed at `revision`. Each resource has its own
    /// watch, so it may know of the deletion of an owner before the creation of a dependent.
    pub(super) fn has_seen(&self, revision: Revision) -> bool {
        let server = self.client.server;
        let all = Lister::all(server);
        let has_caught_up = |lister: &Lister| {
            let seen = self.monitors.lock().seen.get(&lister.prefix).copied();
            seen.is_some_and(|seen| seen >= revision.min(lister.view.last_event()))
        };
        server.crds.is_loaded()
            && all.iter().filter(|lister| lister.view.is_cached()).all(has_caught_up)
            && self.has_tried_extensions()
    }

    /// An extension server that is down must not stop the collector, so a failed list counts too.
    fn has_tried_extensions(&self) -> bool {
        let Some(api_services) = self.client.server.aggregation.api_services() else { return false };
        let is_tried =
            |client: &ExtensionClient| self.monitors.lock().tried.contains(&client.group_resource());
        api_services.extensions().all(|extension| extension.availability().is_some())
            && extensions::watched(self.client, VERBS).iter().all(is_tried)
    }
}
