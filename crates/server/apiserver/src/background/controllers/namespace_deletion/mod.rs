//! Deletes the content of a terminating namespace, and then lets the namespace go.
//!
//! Upstream: deletion.namespacedResourcesDeleter

mod conditions;
mod content;
mod unserved;

use super::extensions;
use super::lister::{Lister, Lookup, wait_for_resources, watch_all};
use super::queue::{Queue, Synced};
use conditions::Progress;
use parking_lot::Mutex;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Object, Status, Str, Value};
use pintle_resources::ExtensionResource;
use pintle_storage::ClusterRevision;
use pintle_watchcache::{Delivery, EventKind, Freshness};
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;
use unserved::Unserved;

/// Finalizer in the specification of a namespace that this controller removes.
const FINALIZER: &str = "kubernetes";
/// Delay before the first pass, in which the creates are stored whose transactions don't require an active namespace:
/// those of kube-apiserver and of older releases, and those that read the namespace just before their write.
///
/// Upstream: namespace.namespaceDeletionGracePeriod
const GRACE_PERIOD: Duration = Duration::from_secs(5);
/// Delay after a change of the content, so that many changes cause one pass.
const BATCH_DELAY: Duration = Duration::from_millis(50);
/// Interval between passes while content remains: that of extension servers and of peers is not watched.
const INTERVAL: Duration = Duration::from_secs(5);

struct Deleter<'a> {
    client: ControllerClient<'a>,
    namespaces: Lister,
    queue: Queue<Str>,
    /// Terminating namespaces whose grace period is over.
    in_progress: Mutex<HashSet<Str>>,
}

pub(super) async fn run(server: Arc<Server>) {
    let deleter = Deleter {
        client: ControllerClient { server: &server, name: "namespace-controller" },
        namespaces: Lister::built_in(&server, "", "namespaces"),
        queue: Queue::new("namespace"),
        in_progress: Mutex::default(),
    };

    tokio::join!(
        watch_all(&server, |lister, delivery| deleter.observe(lister, delivery)),
        deleter.queue.run(|name| deleter.sync(name))
    );
}

impl Deleter<'_> {
    fn observe(&self, lister: &Lister, delivery: &Delivery) {
        let Delivery::Event(event) = delivery else { return };
        let entry = &event.entry;

        if lister.prefix != self.namespaces.prefix {
            if self.in_progress.lock().contains(entry.namespace()) {
                self.queue.add_after(entry.namespace().into(), BATCH_DELAY);
            }
        } else if event.kind != EventKind::Deleted && entry.is_terminating() {
            self.queue.add_after(entry.name().into(), GRACE_PERIOD);
        } else {
            self.in_progress.lock().remove(entry.name());
        }
    }

    async fn sync(&self, name: Str) -> Synced {
        let Lookup { entry, revision } = self.namespaces.lookup("", &name, Freshness::Latest).await?;
        let namespace = entry.map(|entry| self.namespaces.decode(&entry)).transpose()?;
        let Some(namespace) = namespace.filter(awaits_finalization) else {
            self.in_progress.lock().remove(&name);
            return Ok(None);
        };

        wait_for_resources(self.client.server, revision).await?;
        self.in_progress.lock().insert(name.clone());

        let progress = self.delete_content(&namespace, revision).await?;
        let now = self.client.server.sources.timestamp();
        let report = |namespace: &mut Value| progress.report(namespace, &now);
        let status = self.namespaces.subresource("status");
        // The conditions only inform, so they don't keep the namespace.
        if let Err(status) = self.client.change(&status, &namespace, report).await {
            tracing::debug!(namespace = %name, %status, "conditions of a terminating namespace not written");
        }

        if progress.must_wait()? {
            return Ok(Some(INTERVAL));
        }

        self.client.change(&self.namespaces.subresource("finalize"), &namespace, finalize).await?;
        Ok(None)
    }

    /// Upstream: namespacedResourcesDeleter.deleteAllContent
    async fn delete_content(&self, namespace: &Value, revision: ClusterRevision) -> Result<Progress, Status> {
        let server = self.client.server;
        let name = namespace.name();
        let mut progress = Progress::new(namespace, server.sources.unix_seconds());
        self.check_discovery(&mut progress)?;
        let unserved = Unserved::all(server).await?;

        // Pods go first, so that none runs without its NetworkPolicies (CVE-2024-7598).
        let mut listers = Lister::namespaced(server);
        if let Some(pods) = Lister::find(server, "", "pods") {
            listers.retain(|lister| lister.prefix != pods.prefix);

            let deleted = content::delete_stored(self.client, &pods, namespace, revision).await;
            // Their storage cluster may be down, or one of them can't be read.
            let is_elsewhere = pods.view.cluster() != revision.cluster();
            let are_unknown = deleted
                .remaining
                .as_ref()
                .is_err_and(|status| is_elsewhere || status.code >= 500 || status.code == 429);
            progress.add(deleted);
            if are_unknown {
                return Ok(progress);
            }
            if progress.has_remaining() {
                return Ok(progress.waiting_for_pods());
            }
        } else if let Some(pods) = unserved.iter().find(|unserved| unserved.is_pods()) {
            let count = pods.count(server, name).await;
            if count != Ok(0) {
                progress.add_unserved(&pods.resource, count);
                return Ok(progress);
            }
        }

        for lister in listers {
            progress.add(content::delete_stored(self.client, &lister, namespace, revision).await);
        }

        for of_peers in &unserved {
            progress.add_unserved(&of_peers.resource, of_peers.count(server, name).await);
        }

        for client in extensions::with_verbs(self.client, &["delete"]) {
            if !client.resource.is_namespaced() {
                continue;
            }
            if client.extension.is_available() {
                progress.add(content::delete_on_extension(&client, name).await);
            } else {
                // It may have gone down during this pass, for example with its Service in this namespace.
                progress.add_undiscovered(&client.extension.group, &client.extension.version);
            }
        }
        Ok(progress)
    }

    /// An extension server that is down only blocks if it may have objects to delete. One for metrics has
    /// none.
    fn check_discovery(&self, progress: &mut Progress) -> Result<(), Status> {
        let Some(api_services) = self.client.server.apis.aggregation.api_services() else {
            return Err(Status::service_unavailable("the server has not read the APIServices yet"));
        };

        let is_content =
            |resource: &ExtensionResource| resource.is_namespaced() && resource.has_verb("delete");
        for extension in api_services.extensions() {
            let is_known = extension
                .resources()
                .is_some_and(|resources| extension.is_available() || !resources.iter().any(is_content));
            if !is_known {
                progress.add_undiscovered(&extension.group, &extension.version);
            }
        }
        Ok(())
    }
}

/// The content of a namespace without finalizers stays, and is there again when the namespace is recreated.
fn awaits_finalization(namespace: &Value) -> bool {
    namespace.deletion_timestamp().is_some() && !namespace.items_at(&["spec", "finalizers"]).is_empty()
}

/// Removes the finalizer of this controller, and sorts the others.
///
/// Upstream: namespacedResourcesDeleter.finalizeNamespace
fn finalize(namespace: &mut Value) {
    let mut kept: BTreeSet<Str> = namespace.texts_at(&["spec", "finalizers"]).map(Str::from).collect();
    kept.remove(FINALIZER);
    if let Some(finalizers) = namespace.entry_at(&["spec", "finalizers"]) {
        *finalizers = kept.into_iter().map(Value::from).collect();
    }
}
