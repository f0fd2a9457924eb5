//! Keeps the index of roles and bindings up to date.
//!
//! All changes up to a revision are applied together. Otherwise a user who was removed from a binding could
//! get rules that its role gained later.
//!
//! The age of the index is bounded. A storage watch can stall or fall behind while storage responds to reads, and a
//! deleted binding would grant for as long as that lasts.

use super::index::Index;
use super::{CATCH_UP_TIMEOUT, Rbac, Shared};
use futures_util::FutureExt;
use futures_util::future::select_all;
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_resources::CachedResource;
use pintle_storage::Revision;
use pintle_watchcache::{EventKind, Informer, InformerError, WatchEvent};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Wait after a failure of a watch.
const RETRY: Duration = Duration::from_millis(200);

/// Name of the default ClusterRole and ClusterRoleBinding that allow the anonymous probes of kubelets.
const PUBLIC_INFO_VIEWER: &str = "system:public-info-viewer";
/// Name of the role in [`PROBES_BINDING`]. No stored role or binding can name it, because it has a slash.
const PROBES: &str = "system:public-info-viewer/probes";
const PROBES_ROLE: &str =
    r#"{"rules":[{"verbs":["get"],"nonResourceURLs":["/healthz","/livez","/readyz"]}]}"#;
const PROBES_BINDING: &str = r#"{
    "metadata":{"name":"system:public-info-viewer"},
    "roleRef":{"kind":"ClusterRole","name":"system:public-info-viewer/probes"},
    "subjects":[{"kind":"Group","name":"system:authenticated"},{"kind":"Group","name":"system:unauthenticated"}]
}"#;

impl Rbac {
    /// Watches the changes of roles and bindings until it is dropped. While a watch is lost, the last index
    /// stays.
    pub async fn run_informers(self) {
        loop {
            let Err(error) = sync_index(&self.0).await;
            tracing::debug!(reason = %error, "watch of roles and role bindings ended; starting it again");
            tokio::time::sleep(RETRY).await;
        }
    }
}

/// Makes a new index of all roles and bindings. Publishes it whenever it has all changes up to a revision.
async fn sync_index(shared: &Shared) -> Result<Infallible, InformerError> {
    let mut index = Index::default();
    let mut informers = Vec::new();
    for resource in &shared.resources {
        let informer = Informer::list(resource.view(), |event| apply(&mut index, resource, &event)).await?;
        informers.push(informer);
    }

    let mut revision = informers.iter().map(Informer::revision).max().unwrap_or_default();
    let mut wanted = shared.wanted.subscribe();
    // Events that are newer than the index.
    let mut pending = Vec::new();

    loop {
        for (resource, informer) in shared.resources.iter().zip(&mut informers) {
            informer.sync(revision, |event| pending.push((resource, event))).await?;
        }
        for (resource, event) in pending.extract_if(.., |(_, event)| event.revision <= revision) {
            apply(&mut index, resource, &event);
        }

        index.revision = revision;
        let complete = Arc::new(index.clone());
        shared.index.store(Some(Arc::clone(&complete)));
        shared.published.send_replace(Some(complete));

        // Waits for an event, or for a request that needs a newer revision.
        while pending.is_empty() && *wanted.borrow_and_update() <= revision {
            let next = select_all(informers.iter_mut().map(|informer| informer.next().boxed()));
            tokio::select! {
                (event, at, _) = next => pending.push((&shared.resources[at], event?)),
                _ = wanted.changed() => {}
            }
        }

        revision = revision.max(*wanted.borrow());
        revision = pending.iter().map(|(_, event)| event.revision).fold(revision, Revision::max);
    }
}

fn apply(index: &mut Index, resource: &CachedResource, event: &WatchEvent) {
    let plural = &resource.resource().names.plural;
    let namespace = event.entry.namespace();
    let name = event.entry.name();
    let object = match event.kind {
        EventKind::Deleted => None,
        EventKind::Added | EventKind::Modified => match resource.decode(&event.entry) {
            Ok(object) => Some(object),
            Err(error) if namespace.is_empty() && name == PUBLIC_INFO_VIEWER => {
                tracing::error!(resource = %plural, name, %error, "stored object is invalid; it grants only health checks");
                allow_probes(index, plural);
                return;
            }
            Err(error) => {
                tracing::error!(resource = %plural, namespace, name, %error, "stored object is invalid; it grants nothing");
                None
            }
        },
    };

    if matches!(plural.as_str(), "clusterroles" | "roles") {
        index.set_role(namespace, name, object.as_ref());
    } else {
        index.set_binding(namespace, name, object.as_ref());
    }
}

/// Replaces the unreadable role or binding [`PUBLIC_INFO_VIEWER`]. If probes got 403, kubelets would kill all API
/// servers again and again, and nobody could repair the object through the API.
///
/// The last readable version would not do: a restart loses it, and the unreadable write may be a revocation. Nor would
/// the default binding, because an administrator may have removed anonymous users from it and added rules to its role.
fn allow_probes(index: &mut Index, plural: &str) {
    let object = |json: &str| -> Value { parse(json.as_bytes()).expect("the constant is JSON") };

    if plural == "clusterroles" {
        index.set_role("", PUBLIC_INFO_VIEWER, Some(&object(PROBES_ROLE)));
    } else {
        index.set_role("", PROBES, Some(&object(PROBES_ROLE)));
        index.set_binding("", PUBLIC_INFO_VIEWER, Some(&object(PROBES_BINDING)));
    }
}

/// Longest time for which an index counts as fresh. It allows for a few failed checks, such as during an
/// election.
const MAX_AGE: Duration = Duration::from_secs(20);
/// Number of times that a check waits for the watch cache, for a few seconds each.
const WAITS: usize = 5;
/// Time in which a write of the cluster may advance a watch that gets no progress notifications.
const WRITE_DELAY: Duration = Duration::from_secs(4);

impl Rbac {
    /// Waits until the index has caught up with storage, and notes the time. A failure changes nothing.
    pub async fn check_freshness(&self) {
        let begun = Instant::now();
        let view = self.0.resources[0].view();
        let Ok(Ok(revision)) = timeout(CATCH_UP_TIMEOUT, view.current_revision()).await else { return };

        // A tenant of a shared etcd has to write a marker if it waits for the revision of another tenant. While there is
        // time, any write of its own saves that, such as the renewal of a Lease.
        let has_time = self.0.complete_at.lock().elapsed() < MAX_AGE / 2;
        if has_time && !view.storage().reports_progress() {
            tokio::time::sleep(WRITE_DELAY).await;
        }

        // The watch cache comes first. Informers that wait for it in vain build the index again, on a server
        // that is overloaded already.
        for _ in 0..WAITS {
            if view.wait_for_revision(revision).await.is_err() {
                continue;
            }
            if self.reach(revision).await.is_ok() {
                *self.0.complete_at.lock() = begun;
            }
            return;
        }
    }

    /// Whether the index is known to have every write that is more than 20 seconds old.
    /// [`check_freshness`](Self::check_freshness) has to run regularly.
    pub fn is_fresh(&self) -> bool {
        self.0.complete_at.lock().elapsed() <= MAX_AGE
    }
}
