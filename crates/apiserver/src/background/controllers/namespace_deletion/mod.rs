//! Deletes the content of a terminating namespace, and then lets the namespace go.
//!
//! Upstream: deletion.namespacedResourcesDeleter

mod conditions;

use super::lister::{Lister, watch_all};
use super::queue::{Queue, Synced};
use conditions::Progress;
use futures_util::stream::{self, StreamExt};
use http::Method;
use parking_lot::Mutex;
use pintle_config::User;
use pintle_handlers::loopback::named;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Object, ObjectMut, Status, Str, Value};
use pintle_resources::{Extension, ExtensionResource};
use pintle_storage::Revision;
use pintle_watchcache::{Delivery, Entry, EventKind, Freshness};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Finalizer in the specification of a namespace that this controller removes.
const FINALIZER: &str = "kubernetes";
/// Objects that are deleted at the same time.
const PARALLEL_DELETES: usize = 32;
/// Delay after a change of the content, so that many changes cause one pass.
const BATCH_DELAY: Duration = Duration::from_millis(50);
/// Interval between passes while content remains: no watch sees that of extension servers.
const INTERVAL: Duration = Duration::from_secs(5);

struct Deleter<'a> {
    client: ControllerClient<'a>,
    namespaces: Lister,
    queue: Queue<Str>,
    /// Terminating namespaces, and those that went a moment ago, with that time. A create that was admitted before the
    /// deletion can be stored after it, and its object is deleted too.
    watched: Mutex<HashMap<Str, Option<Instant>>>,
}

pub(super) async fn run(server: Arc<Server>) {
    let deleter = Deleter {
        client: ControllerClient { server: &server, name: "namespace-controller" },
        namespaces: Lister::built_in(&server, "", "namespaces"),
        queue: Queue::new("namespace"),
        watched: Mutex::default(),
    };
    tokio::join!(
        watch_all(&server, |lister, delivery| deleter.observe(lister, delivery)),
        deleter.queue.run(|name| deleter.sync(name))
    );
}

impl Deleter<'_> {
    fn observe(&self, lister: &Lister, delivery: &Delivery) {
        let Delivery::Event(event) = delivery else { return };
        let (entry, mut watched) = (&event.entry, self.watched.lock());
        if lister.prefix != self.namespaces.prefix {
            if watched.contains_key(entry.namespace()) {
                self.queue.add_after(entry.namespace().into(), BATCH_DELAY);
            }
        } else if event.kind == EventKind::Deleted {
            watched.insert(entry.name().into(), Some(Instant::now()));
            self.queue.add_after(entry.name().into(), BATCH_DELAY);
        } else if !entry.is_terminating() {
            watched.remove(entry.name());
        } else if watched.insert(entry.name().into(), None) != Some(None) {
            self.queue.add(entry.name().into());
        }
    }

    async fn sync(&self, name: Str) -> Synced {
        let (entry, revision) = self.namespaces.entry("", &name, Freshness::Latest).await?;
        let Some(namespace) = entry.map(|entry| self.namespaces.decode(&entry)).transpose()? else {
            return self.delete_late_objects(&name, revision).await;
        };
        if namespace.deletion_timestamp().is_none()
            || !namespace.texts_at(&["spec", "finalizers"]).any(|finalizer| finalizer == FINALIZER)
        {
            return Ok(None);
        }
        if !self.client.server.crds.is_loaded() {
            return Ok(Some(BATCH_DELAY));
        }
        let mut progress = Progress::default();
        // Pods go first, so that none runs without its NetworkPolicies (CVE-2024-7598).
        let pods = Lister::built_in(self.client.server, "", "pods");
        self.delete_stored(&pods, &name, revision, &mut progress).await;
        if !progress.has_remaining() {
            self.delete_all_stored(&name, revision, &mut progress).await;
            self.delete_on_extensions(&name, &mut progress).await;
        }
        let now = self.client.server.sources.timestamp();
        self.client
            .change(&self.namespaces.subresource("status"), &namespace, |namespace| {
                progress.report(namespace, &now)
            })
            .await?;
        if progress.outcome()? {
            return Ok(Some(INTERVAL));
        }
        let finalize = |namespace: &mut Value| {
            let kept: Value = namespace
                .texts_at(&["spec", "finalizers"])
                .filter(|finalizer| *finalizer != FINALIZER)
                .map(Value::from)
                .collect();
            namespace
                .entry_at(&["spec", "finalizers"])
                .into_iter()
                .for_each(|finalizers| *finalizers = kept.clone());
        };
        self.client
            .change(&self.namespaces.subresource("finalize"), &namespace, finalize)
            .await
            .map(|()| None)
    }

    /// Deletes what was stored in a namespace that was absent at `revision`.
    async fn delete_late_objects(&self, name: &Str, revision: Revision) -> Synced {
        let Some(gone) = self.watched.lock().get(name).copied().flatten() else { return Ok(None) };
        let mut progress = Progress::default();
        self.delete_all_stored(name, revision, &mut progress).await;
        progress.outcome()?;
        let left = self.client.server.config.request_timeout.checked_sub(gone.elapsed());
        if left.is_none() {
            self.watched.lock().retain(|other, since| other != name || *since != Some(gone));
        }
        Ok(left)
    }

    async fn delete_all_stored(&self, namespace: &str, revision: Revision, progress: &mut Progress) {
        for lister in &Lister::namespaced(self.client.server) {
            self.delete_stored(lister, namespace, revision, progress).await;
        }
    }

    /// Deletes the objects that existed at `revision`. Later ones may belong to a new namespace with the same name.
    async fn delete_stored(
        &self,
        lister: &Lister,
        namespace: &str,
        revision: Revision,
        progress: &mut Progress,
    ) {
        let listed = match lister.list(Some(namespace), Freshness::NotOlderThan(revision)).await {
            Ok(listed) => listed,
            Err(status) => return progress.failed(&status),
        };
        let entries: Vec<Arc<Entry>> =
            listed.iter().filter(|entry| entry.create_revision() <= revision).cloned().collect();
        let delete = |entry: Arc<Entry>| async move {
            if entry.is_terminating() {
                return lister.decode(&entry).map(Some);
            }
            let mut object = named(namespace, entry.name());
            object.set_meta("uid", entry.uid());
            self.client.delete(&lister.endpoint, &object, "Background").await
        };
        let resource = &lister.endpoint.resource;
        let mut outcomes = stream::iter(entries).map(delete).buffer_unordered(PARALLEL_DELETES);
        while let Some(outcome) = outcomes.next().await {
            match outcome {
                Ok(remaining) => remaining
                    .iter()
                    .for_each(|object| progress.remains(&resource.names.plural, &resource.group, object)),
                Err(status) => {
                    progress.failed(&status);
                    progress.remains(&resource.names.plural, &resource.group, &Value::Null);
                }
            }
        }
    }

    /// An extension server that is down only blocks if it may have objects to delete. One for metrics has none.
    async fn delete_on_extensions(&self, namespace: &str, progress: &mut Progress) {
        let Some(api_services) = self.client.server.aggregation.api_services() else {
            return progress
                .failed(&Status::service_unavailable("the server has not read the APIServices yet"));
        };
        for extension in api_services.extensions().cloned().collect::<Vec<_>>() {
            let is_content = |resource: &ExtensionResource| {
                resource.is_namespaced() && resource.has_verb("delete") && resource.has_verb("list")
            };
            match extension.resources().map(|all| all.into_iter().filter(is_content).collect::<Vec<_>>()) {
                Some(resources) if resources.is_empty() || extension.is_available() => {
                    for resource in resources {
                        match delete_on_extension(
                            &self.client.extension_user(),
                            &extension,
                            &resource,
                            namespace,
                        )
                        .await
                        {
                            Ok(left) => left.items_at(&["items"]).iter().for_each(|object| {
                                progress.remains(resource.plural(), &extension.group, object)
                            }),
                            Err(status) if matches!(status.code, 404 | 405) => {}
                            Err(status) => progress.failed(&status),
                        }
                    }
                }
                _ => progress.undiscovered(&extension.group, &extension.version),
            }
        }
    }
}

/// Returns the list of the objects that are left.
async fn delete_on_extension(
    user: &User,
    extension: &Extension,
    resource: &ExtensionResource,
    namespace: &str,
) -> Result<Value, Status> {
    let collection = extension.path_of(resource, namespace, None);
    let listed = extension.request(user, Method::GET, &collection).await?;
    let alive: Vec<Value> = listed
        .items_at(&["items"])
        .iter()
        .filter(|object| object.deletion_timestamp().is_none())
        .cloned()
        .collect();
    if alive.is_empty() {
        return Ok(listed);
    }
    for object in alive {
        let path = format!(
            "{}?propagationPolicy=Background",
            extension.path_of(resource, namespace, Some(object.name()))
        );
        match extension.request(user, Method::DELETE, &path).await {
            Err(status) if status.code != 404 => return Err(status),
            Ok(_) | Err(_) => {}
        }
    }
    extension.request(user, Method::GET, &collection).await
}
