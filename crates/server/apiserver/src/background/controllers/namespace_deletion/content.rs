//! Deletes the objects of one resource in a namespace, and finds out what remains.
//!
//! Upstream: namespacedResourcesDeleter.deleteAllContentForGroupVersionResource

use super::super::garbage_collector::{FOREGROUND, ORPHAN};
use super::super::lister::Lister;
use pintle_handlers::loopback::named;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{GroupResource, Object, ObjectMut, Status, Str, Value};
use pintle_resources::{ExtensionClient, cache_status};
use pintle_storage::ClusterRevision;
use pintle_watchcache::Freshness;
use std::collections::BTreeMap;

/// A delete with this policy also removes the finalizers of the garbage collector.
const PROPAGATION: Option<&str> = Some("Background");

/// Outcome of the deletion of the objects of one resource.
pub(super) struct Content {
    pub(super) resource: GroupResource,
    pub(super) version: Str,
    pub(super) remaining: Result<Remaining, Status>,
}

/// What the conditions of the namespace report about the objects of one resource that are left.
#[derive(Default)]
pub(super) struct Remaining {
    pub(super) objects: usize,
    /// Number of objects by finalizer.
    pub(super) finalizers: BTreeMap<String, usize>,
    /// Of Pods, the longest time that one may take to end, in seconds.
    ///
    /// Upstream: namespacedResourcesDeleter.estimateGracefulTerminationForPods
    pub(super) grace_period: i64,
}

impl Remaining {
    fn add(&mut self, object: &Value) {
        self.objects += 1;
        for finalizer in object.finalizers() {
            *self.finalizers.entry(finalizer.to_owned()).or_default() += 1;
        }

        if !matches!(object.text_at(&["status", "phase"]), "Succeeded" | "Failed") {
            let seconds = object["spec"]["terminationGracePeriodSeconds"].as_int().unwrap_or_default();
            self.grace_period = self.grace_period.max(seconds);
        }
    }
}

/// `revision` is one at which the namespace was terminating.
pub(super) async fn delete_stored(
    client: ControllerClient<'_>,
    lister: &Lister,
    namespace: &Value,
    revision: ClusterRevision,
) -> Content {
    Content {
        resource: lister.endpoint.group_resource(),
        version: lister.preferred(client.server).version().name.clone(),
        remaining: delete_collection(client, lister, namespace, revision).await,
    }
}

/// Deletes the objects in the order of their names. The first failure ends it.
async fn delete_collection(
    client: ControllerClient<'_>,
    lister: &Lister,
    namespace: &Value,
    revision: ClusterRevision,
) -> Result<Remaining, Status> {
    let mut listed = lister.list(Some(namespace.name()), lister.view.freshness_after(revision)).await?;
    let mut next = listed.next().await.map_err(cache_status)?;
    if next.is_none() {
        return Ok(Remaining::default());
    }

    // Later objects may belong to a new namespace with the same name. If not, they remain for the next pass.
    let last_revision = match revision.in_cluster(lister.view.cluster()) {
        Some(revision) => revision,
        None => {
            check_not_removed(client.server, namespace).await?;
            listed.revision()
        }
    };

    let endpoint = lister.preferred(client.server);
    while let Some(entry) = next {
        let is_due = entry.create_revision() <= last_revision
            && !(entry.is_terminating() && waits_for_others(&lister.metadata(&entry)?));
        if is_due {
            let mut object = named(namespace.name(), entry.name());
            object.set_meta("uid", entry.uid());
            client.delete_in_collection(&endpoint, &object, PROPAGATION).await?;
        }
        next = listed.next().await.map_err(cache_status)?;
    }

    let mut remaining = Remaining::default();
    let mut listed = lister.list(Some(namespace.name()), Freshness::Latest).await?;
    while let Some(entry) = listed.next().await.map_err(cache_status)? {
        remaining.add(&lister.metadata(&entry)?);
    }
    Ok(remaining)
}

/// Checks that the namespace still exists. Then no object that was listed before belongs to a later one.
async fn check_not_removed(server: &Server, namespace: &Value) -> Result<(), Status> {
    let namespaces = Lister::built_in(server, "", "namespaces");
    let current = namespaces.get("", namespace.name(), Freshness::Latest).await?;
    if current.is_some_and(|current| current.uid() == namespace.uid()) {
        return Ok(());
    }
    Err(Status::not_found(&namespaces.endpoint.group_resource(), namespace.name()))
}

/// Whether another delete would not change a terminating object.
fn waits_for_others(object: &Value) -> bool {
    let has_grace_period = object.deletion_grace_period_seconds().is_some_and(|seconds| seconds > 0);
    let has_finalizers = object.finalizers().next().is_some();
    let waits_for_collector = object.finalizers().any(|name| [FOREGROUND, ORPHAN].contains(&name));
    has_grace_period || (has_finalizers && !waits_for_collector)
}

pub(super) async fn delete_on_extension(client: &ExtensionClient, namespace: &str) -> Content {
    Content {
        resource: client.group_resource(),
        version: client.extension.version.clone(),
        remaining: delete_extension_collection(client, namespace).await,
    }
}

/// Deletes the objects one by one if the server can't delete a collection.
async fn delete_extension_collection(client: &ExtensionClient, namespace: &str) -> Result<Remaining, Status> {
    let options = ControllerClient::delete_options(&Value::Null, PROPAGATION);
    let mut is_deleted = false;
    if client.resource.has_verb("deletecollection") {
        let outcome = client.delete(namespace, None, &options).await;
        is_deleted = if_supported(outcome)?.is_some();
    }

    if !is_deleted {
        for object in list(client, namespace).await? {
            if_supported(client.delete(namespace, Some(object.name()), &options).await)?;
        }
    }

    let mut remaining = Remaining::default();
    for object in list(client, namespace).await? {
        remaining.add(&object);
    }
    Ok(remaining)
}

async fn list(client: &ExtensionClient, namespace: &str) -> Result<Vec<Value>, Status> {
    if !client.resource.has_verb("list") {
        return Ok(Vec::new());
    }

    let list = if_supported(client.list(namespace).await)?;
    Ok(list.unwrap_or_default().items)
}

/// `None` if the server has no such path or method.
fn if_supported<T>(outcome: Result<T, Status>) -> Result<Option<T>, Status> {
    match outcome {
        Ok(result) => Ok(Some(result)),
        Err(status) if matches!(status.code, 404 | 405) => Ok(None),
        Err(status) => Err(status),
    }
}
