//! Deletion of a CRD: first its objects, then the finalizer that keeps it.
//!
//! Watches stay open meanwhile, on every API server. Each gets DELETED for every object, and ends without an
//! error after the last one, as long as the history of the watch cache has the events.
//!
//! Upstream: finalizer.CRDFinalizer

use super::{endpoint, named, placement};
use pintle_catalog::custom::{CLEANUP_FINALIZER, set_condition};
use pintle_handlers::{Server, loopback};
use pintle_meta::{Object, ObjectMut, Status, Str, Value};
use pintle_resources::{ResourceEndpoint, cache_status};
use pintle_retry::Outage;
use pintle_schema::Resource;
use pintle_storage::Revision;
use pintle_watchcache::{Entry, Freshness, ListRequest, Start, WatchRequest};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Longest time between two lists of the remaining objects.
const RELIST_INTERVAL: Duration = Duration::from_secs(5);
/// Time after which the condition `Terminating` reports that objects are left, and the deletion begins again.
const DELETION_TIMEOUT: Duration = Duration::from_secs(60);
/// Shortest time for which `Terminating` is true if other finalizers keep the CRD. Clients poll for that
/// condition, and count on the time that kube-apiserver needs to list the objects.
const TERMINATING_MIN: Duration = Duration::from_secs(1);
/// Resources of kube-apiserver whose keys are those of custom resources. A CRD of them does not own their
/// objects.
const OVERLAPPING: [&str; 2] =
    ["apiservices.apiregistration.k8s.io", "customresourcedefinitions.apiextensions.k8s.io"];

/// The CRD that was deleted. Its name is not enough: another server may finish first, and a client may then
/// create the CRD and its objects again before this server knows.
pub(super) struct DeletedCrd {
    pub(super) name: Str,
    pub(super) uid: Str,
}

/// Deletes the objects of `resource` and removes the finalizer. Ends when that is done.
pub(super) async fn run(server: Arc<Server>, target: DeletedCrd, resource: Option<Arc<Resource>>) {
    let mut outage = Outage::default();
    while let Err(status) = finish(&server, &target, resource.as_ref()).await {
        if outage.begin() {
            tracing::warn!(crd = %target.name, %status, "deletion of the objects of a CRD failed; retrying");
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn finish(
    server: &Arc<Server>,
    target: &DeletedCrd,
    resource: Option<&Arc<Resource>>,
) -> Result<(), Status> {
    let progress = ("True", "InstanceDeletionInProgress", "CustomResource deletion is in progress");
    let Some(crd) = report(server, target, progress).await? else { return Ok(()) };

    let outcome = if OVERLAPPING.contains(&target.name.as_str()) {
        ("False", "OverlappingBuiltInResource", "instances overlap with built-in resources in storage")
    } else if let Some(resource) = resource {
        if let Err(failure) = delete_in_time(server, target, resource).await {
            report(server, target, ("True", failure.reason, &failure.message)).await?;
            return Err(Status::unclassified(failure.message));
        }
        ("False", "InstanceDeletionCompleted", "removed all instances")
    } else {
        ("False", "NeverEstablished", "resource was never established")
    };

    placement::release(server, &target.name, &target.uid).await?;

    if crd.finalizers().any(|finalizer| finalizer != CLEANUP_FINALIZER) {
        sleep(TERMINATING_MIN).await;
    }

    let released = update_status(server, target, |crd| {
        set_condition(crd, "Terminating", outcome, &server.sources.timestamp());
        let kept: Vec<String> =
            crd.finalizers().filter(|name| *name != CLEANUP_FINALIZER).map(str::to_owned).collect();
        crd.set_finalizers(kept.iter().map(String::as_str));
    });
    released.await?;
    Ok(())
}

/// Sets the status, reason and message of the condition `Terminating`.
async fn report(
    server: &Arc<Server>,
    target: &DeletedCrd,
    condition: (&str, &str, &str),
) -> Result<Option<Value>, Status> {
    let set_terminating =
        |crd: &mut Value| set_condition(crd, "Terminating", condition, &server.sources.timestamp());
    update_status(server, target, set_terminating).await
}

/// Changes a CRD that waits for the deletion of its objects, whatever other clients write meanwhile. `None`
/// if it does not wait any more: every API server does this work.
async fn update_status(
    server: &Arc<Server>,
    target: &DeletedCrd,
    change: impl Fn(&mut Value),
) -> Result<Option<Value>, Status> {
    let Some(status) = endpoint(server).and_then(|crds| crds.with_subresource("status")) else {
        return Ok(None);
    };

    loop {
        let Some(mut crd) = get_pending(server, target).await? else { return Ok(None) };
        change(&mut crd);

        match loopback::update(server, &status, crd).await {
            // A webhook may respond with these codes each time.
            Err(status) if matches!(status.code, 404 | 409) => sleep(super::SYNC_INTERVAL_MIN).await,
            written => return written.map(Some),
        }
    }
}

/// The CRD from storage, if it still waits for the deletion of its objects.
async fn get_pending(server: &Arc<Server>, target: &DeletedCrd) -> Result<Option<Value>, Status> {
    let Some(crds) = endpoint(server) else { return Ok(None) };
    let stored = loopback::get_stored(server, &crds, &named(&target.name)).await?;
    Ok(stored.filter(|crd| crd.uid() == target.uid.as_str() && is_pending(crd)))
}

/// Whether the CRD was deleted and still has the finalizer.
pub(super) fn is_pending(crd: &Value) -> bool {
    crd.deletion_timestamp().is_some() && crd.finalizers().any(|finalizer| finalizer == CLEANUP_FINALIZER)
}

/// Reason and message of the condition `Terminating` if objects are left.
struct Failure {
    reason: &'static str,
    message: String,
}

/// Upstream: finalizer.CRDFinalizer.deleteInstances
async fn delete_in_time(
    server: &Arc<Server>,
    target: &DeletedCrd,
    resource: &Arc<Resource>,
) -> Result<(), Failure> {
    match timeout(DELETION_TIMEOUT, delete_objects(server, target, resource)).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(status)) => Err(Failure {
            reason: "InstanceDeletionFailed",
            message: format!("could not issue all deletes: {}", status.message),
        }),
        Err(_) => Err(Failure {
            reason: "InstanceDeletionCheck",
            message: "could not confirm zero CustomResources remaining: context deadline exceeded".to_owned(),
        }),
    }
}

/// Deletes all objects, and waits until their finalizers have let them go. Stops if the CRD does not wait any
/// more.
async fn delete_objects(
    server: &Arc<Server>,
    target: &DeletedCrd,
    resource: &Arc<Resource>,
) -> Result<(), Status> {
    let Some(storage) = &resource.storage else { return Ok(()) };
    let stored = resource.versions.iter().position(|version| version.kind == storage.kind);
    let endpoint = ResourceEndpoint::new(Arc::clone(resource), stored.unwrap_or_default());
    let view = server.storage.cache.resource(&storage.prefix);
    placement::close_fence(&view).await?;

    let mut seen = Revision::ZERO;
    loop {
        // Before the list, so that no change is missed.
        let watch = view.watch(WatchRequest::new(Start::Live(Freshness::Any))).await;
        let mut changes = watch.map_err(cache_status)?;

        let request = ListRequest::new(view.range(None), Freshness::Latest);
        let mut remaining = view.read_list(&request, None).await.map_err(cache_status)?;

        let mut is_empty = true;
        let mut has_checked_crd = false;
        while let Some(entry) = remaining.next().await.map_err(cache_status)? {
            is_empty = false;
            // It was deleted in the last round, and waits for its finalizers.
            if entry.mod_revision() <= seen {
                continue;
            }

            // After the list has begun, so that it has no objects of a later CRD.
            if !has_checked_crd && get_pending(server, target).await?.is_none() {
                return Ok(());
            }
            has_checked_crd = true;

            // kube-apiserver deletes them directly in storage.
            loopback::without_webhooks(loopback::delete(server, &endpoint, &identity(&entry))).await?;
        }
        if is_empty {
            return Ok(());
        }

        seen = remaining.revision();
        // Also if nothing changes: the watch may have ended.
        let _ = timeout(RELIST_INTERVAL, changes.next()).await;
    }
}

/// Namespace, name and UID of an object.
fn identity(entry: &Entry) -> Value {
    let metadata = Value::from([
        ("name", entry.name().into()),
        ("namespace", entry.namespace().into()),
        ("uid", entry.uid().into()),
    ]);
    Value::from([("metadata", metadata)])
}
