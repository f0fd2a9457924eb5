//! Listers: controllers read and watch built-in and custom resources through them.

use super::queue::{Queue, Synced};
use futures_util::stream::{FuturesUnordered, StreamExt};
use pintle_handlers::Server;
use pintle_meta::value::parse;
use pintle_meta::{Object, ObjectMut, Status, Str, Value};
use pintle_resources::{API_REGISTRATION_GROUP, ResourceEndpoint, cache_status, decode_entry};
use pintle_schema::Resource;
use pintle_storage::ClusterRevision;
use pintle_watchcache::{
    Delivery, Entry, Freshness, Informer, ListReader, ListRequest, ResourceView, WatchEvent,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Interval at which [`watch_all`] looks whether the storage cluster of a resource has been found.
const UNREACHABLE_DELAY: Duration = Duration::from_secs(1);

/// Reads and watches a resource in its storage version, which needs no conversion webhook.
#[derive(Clone, Debug)]
pub(super) struct Lister {
    pub(super) endpoint: ResourceEndpoint,
    /// Key prefix, which identifies the resource.
    pub(super) prefix: Str,
    pub(super) view: ResourceView,
}

/// Key of an object of a [`Lister`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    pub(super) group: Str,
    pub(super) plural: Str,
    pub(super) namespace: Str,
    pub(super) name: Str,
}

/// Result of [`Lister::lookup`].
pub(super) struct Lookup {
    /// `None` if the object does not exist.
    pub(super) entry: Option<Arc<Entry>>,
    /// Revision at which that was true.
    pub(super) revision: ClusterRevision,
}

impl Lister {
    /// `None` if the resource is not stored.
    pub(super) fn of(server: &Server, resource: &Arc<Resource>) -> Option<Lister> {
        let storage = resource.storage.as_ref()?;
        // Events of the group events.k8s.io are stored as those of the core group, even if these are turned
        // off.
        if storage.kind.group != resource.group {
            return Some(Lister::built_in(server, &storage.kind.group, &resource.names.plural));
        }

        let version_index = resource.versions.iter().position(|version| version.kind == storage.kind)?;
        Some(Lister {
            endpoint: ResourceEndpoint::new(Arc::clone(resource), version_index),
            prefix: storage.prefix.clone(),
            view: server.storage.cache.resource(&storage.prefix),
        })
    }

    /// `None` if the resource is not served.
    pub(super) fn find(server: &Server, group: &str, plural: &str) -> Option<Lister> {
        let served = server.served();
        if !served.is_served(group, plural) {
            return None;
        }
        Lister::of(server, &served.preferred(group, plural)?.resource)
    }

    /// Lister of a stable resource, even if it is turned off.
    pub(super) fn built_in(server: &Server, group: &str, plural: &str) -> Lister {
        let endpoint = server.served().preferred(group, plural).expect("the resource is built in");
        Lister::of(server, &endpoint.resource).expect("the resource is stored")
    }

    /// All served resources, once each.
    pub(super) fn all(server: &Server) -> Vec<Lister> {
        let served = server.served();
        let resources =
            served.groups().flat_map(|group| &group.versions).flat_map(|version| &version.resources);

        let by_prefix: BTreeMap<Str, Lister> = resources
            .filter_map(|(resource, _)| Lister::of(server, resource))
            .map(|lister| (lister.prefix.clone(), lister))
            .collect();
        by_prefix.into_values().collect()
    }

    pub(super) fn namespaced(server: &Server) -> Vec<Lister> {
        Lister::all(server).into_iter().filter(|lister| lister.endpoint.is_namespaced()).collect()
    }

    /// The endpoint in the preferred version, through which controllers write: policies and webhooks
    /// match versions that are served.
    pub(super) fn preferred(&self, server: &Server) -> ResourceEndpoint {
        let resource = &self.endpoint.resource;
        let preferred = server.served().preferred(&resource.group, &resource.names.plural);
        preferred.unwrap_or_else(|| self.endpoint.clone())
    }

    pub(super) fn subresource(&self, name: &str) -> ResourceEndpoint {
        self.endpoint.clone().with_subresource(name).expect("the built-in resource has this subresource")
    }

    pub(super) fn key(&self, entry: &Entry) -> Key {
        let resource = &self.endpoint.resource;
        Key {
            group: resource.group.clone(),
            plural: resource.names.plural.clone(),
            namespace: entry.namespace().into(),
            name: entry.name().into(),
        }
    }

    /// Whether [`watch_all`] has the resource: all but events, which are many, and expire.
    pub(super) fn is_watched(&self) -> bool {
        self.view.is_cached() || self.endpoint.resource.is_custom()
    }

    /// Controllers rely on reads that are not older than their last event. Without a cache, `Any` could read a
    /// member that is behind.
    fn not_before_events(&self, freshness: Freshness) -> Freshness {
        if freshness == Freshness::Any && !self.view.is_cached() { Freshness::Latest } else { freshness }
    }

    /// Reads the entry of an object without decoding it. `namespace` is ignored if the resource is
    /// cluster-scoped.
    pub(super) async fn lookup(
        &self,
        namespace: &str,
        name: &str,
        freshness: Freshness,
    ) -> Result<Lookup, Status> {
        let namespace = if self.endpoint.is_namespaced() { Some(namespace) } else { None };
        let key = self.view.key(namespace, name);

        let found = self.view.get(&key, self.not_before_events(freshness)).await.map_err(cache_status)?;
        Ok(Lookup { entry: found.entry, revision: ClusterRevision::new(self.view.cluster(), found.revision) })
    }

    pub(super) async fn get(
        &self,
        namespace: &str,
        name: &str,
        freshness: Freshness,
    ) -> Result<Option<Value>, Status> {
        let lookup = self.lookup(namespace, name, freshness).await?;
        lookup.entry.map(|entry| self.decode(&entry)).transpose()
    }

    /// Begins to read the objects of a namespace, or all. Together they may not fit into memory.
    pub(super) async fn list(
        &self,
        namespace: Option<&str>,
        freshness: Freshness,
    ) -> Result<ListReader, Status> {
        let request = ListRequest::new(self.view.range(namespace), self.not_before_events(freshness));
        self.view.read_list(&request, None).await.map_err(cache_status)
    }

    /// The object of an entry. Of one that is stored in an earlier version, only the metadata is reliable.
    pub(super) fn decode(&self, entry: &Entry) -> Result<Value, Status> {
        decode_entry(&self.endpoint.resource, self.endpoint.version(), entry)
    }

    /// Like [`decode`](Self::decode), for a caller that only needs the metadata. A custom object may be
    /// stored in a version that is newer than this lister.
    pub(super) fn metadata(&self, entry: &Entry) -> Result<Value, Status> {
        let status = match self.decode(entry) {
            Ok(object) => return Ok(object),
            Err(status) => status,
        };

        let as_stored = entry.value().ok().and_then(|bytes| parse(bytes).ok());
        as_stored.ok_or(status)
    }

    /// Passes all objects to `handler`, and then their changes. After an interruption it begins with all
    /// objects again.
    pub(super) async fn watch_events(&self, handler: impl Fn(&WatchEvent)) {
        let view =
            self.view.cached().expect("controllers of one resource watch neither Events nor custom objects");
        Informer::run(&view, |delivery| {
            if let Delivery::Event(event) = delivery {
                handler(event);
            }
        })
        .await;
    }

    /// Runs a controller that syncs each object for which `is_wanted` holds, at the start and after its
    /// changes.
    pub(super) async fn sync_each<F: Future<Output = Synced>>(
        &self,
        queue_name: &'static str,
        is_wanted: impl Fn(&Entry) -> bool,
        sync: impl Fn(Key) -> F,
    ) {
        let queue = Queue::new(queue_name);
        let watching = self.watch_events(|event| {
            if is_wanted(&event.entry) {
                queue.add(self.key(&event.entry));
            }
        });
        tokio::join!(watching, queue.run(sync));
    }

    /// Runs a controller that keeps an object with this name in every namespace that is not terminating.
    /// `sync` gets the namespace, after each change of it or of the object.
    pub(super) async fn sync_in_namespaces<F: Future<Output = Synced>>(
        &self,
        server: &Server,
        queue_name: &'static str,
        name: &str,
        sync: impl Fn(Str) -> F,
    ) {
        let namespaces = &Lister::built_in(server, "", "namespaces");
        let queue = Queue::new(queue_name);

        let sync = &sync;
        let sync_active = |namespace: Str| async move {
            match namespaces.lookup("", &namespace, Freshness::Any).await?.entry {
                Some(entry) if !entry.is_terminating() => sync(namespace).await,
                _ => Ok(None),
            }
        };

        tokio::join!(
            namespaces.watch_events(|event| queue.add(Str::from(event.entry.name()))),
            self.watch_events(|event| {
                if event.entry.name() == name {
                    queue.add(event.entry.namespace().into());
                }
            }),
            queue.run(sync_active),
        );
    }
}

/// Waits until this server knows every resource that existed at `revision`. Another server may have stored
/// objects for a CRD or an APIService that this one has not read yet.
pub(super) async fn wait_for_resources(server: &Server, revision: ClusterRevision) -> Result<(), Status> {
    server.apis.crds.synced_revision().wait_for(server.apis.crds.cached().view(), revision).await?;

    let placements = &server.apis.placements;
    placements.synced_revision().wait_for(placements.records(), revision).await?;

    let api_services = Lister::built_in(server, API_REGISTRATION_GROUP, "apiservices");
    server.apis.aggregation.synced_revision().wait_for(&api_services.view, revision).await
}

pub(super) fn remove_finalizer(object: &mut Value, finalizer: &str) {
    let kept: Vec<Str> = object.finalizers().filter(|other| *other != finalizer).map(Str::from).collect();
    object.set_finalizers(kept.iter().map(Str::as_str));
}

/// Watches all served resources, also those that are defined later, except events. Each watch
/// begins with all objects.
pub(super) async fn watch_all(server: &Server, handle: impl Fn(&Lister, &Delivery)) {
    let handle = &handle;
    let mut changes = server.served_changes();
    let mut watches = FuturesUnordered::new();
    let mut watched = BTreeSet::new();

    loop {
        for lister in Lister::all(server) {
            if !lister.is_watched() || watched.contains(&lister.prefix) {
                continue;
            }

            watched.insert(lister.prefix.clone());
            watches.push(async move {
                if lister.view.check_reachable().is_err() {
                    tokio::time::sleep(UNREACHABLE_DELAY).await;
                    return lister.prefix;
                }

                let resource = &lister.endpoint.resource;
                let is_served = || {
                    server.served().preferred(&resource.group, &resource.names.plural).is_some()
                        && server.storage.cache.placement(&lister.prefix) == *lister.view.placement()
                };
                Informer::run_once(&lister.view, is_served, |delivery| handle(&lister, delivery)).await;
                lister.prefix
            });
        }

        tokio::select! {
            _ = changes.changed() => {}
            Some(ended) = watches.next() => {
                watched.remove(&ended);
            }
        }
    }
}
