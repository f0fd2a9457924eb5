//! Deletion of a CRD: first its objects, then the finalizer that keeps it.
//!
//! Upstream: finalizer.CRDFinalizer

use super::{endpoint, named};
use pintle_catalog::custom::{CLEANUP, is_true, set_condition};
use pintle_config::cache_status;
use pintle_handlers::{Server, loopback};
use pintle_meta::{Object, ObjectMut, Status};
use pintle_resources::ResourceEndpoint;
use pintle_retry::Outage;
use pintle_schema::Resource;
use pintle_storage::Revision;
use pintle_watchcache::{Freshness, ListRequest, Start, WatchRequest};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Wait after a failure.
const RETRY: Duration = Duration::from_secs(1);
/// Longest time between two looks at the objects that are left.
const LOOK: Duration = Duration::from_secs(5);
/// Resources of kube-apiserver whose keys are those of custom resources. A CRD of them does not own their
/// objects.
const OVERLAPPING: [&str; 2] =
    ["apiservices.apiregistration.k8s.io", "customresourcedefinitions.apiextensions.k8s.io"];

/// Deletes the objects of `resource` and removes the finalizer. Ends when the CRD is gone.
pub(super) async fn run(server: &Arc<Server>, name: &str, resource: Option<&Arc<Resource>>) {
    let mut outage = Outage::default();
    while let Err(status) = finish(server, name, resource).await {
        if outage.begin() {
            tracing::warn!(crd = name, %status, "deletion of the objects of a CRD failed; retrying");
        }
        sleep(RETRY).await;
    }
}

async fn finish(server: &Arc<Server>, name: &str, resource: Option<&Arc<Resource>>) -> Result<(), Status> {
    let Some(crds) = endpoint(server) else { return Ok(()) };
    let Some(mut crd) = loopback::get_stored(server, &crds, &named(name)).await? else {
        return Ok(());
    };
    if crd.deletion_timestamp().is_none() {
        return Ok(());
    }
    let now = server.sources.timestamp();
    let progress = ("True", "InstanceDeletionInProgress", "CustomResource deletion is in progress");
    set_condition(&mut crd, "Terminating", progress, &now);
    if let Some(status) = crds.clone().with_subresource("status") {
        crd = match loopback::update(server, &status, crd).await {
            Ok(crd) => crd,
            // Another server does the same.
            Err(status) if status.code == 404 => return Ok(()),
            Err(status) => return Err(status),
        };
    }
    if let Some(resource) = resource
        && is_true(&crd, "Established")
        && !OVERLAPPING.contains(&name)
    {
        delete_objects(server, resource).await?;
    }
    remove_finalizer(server, &crds, name).await
}

/// Removes the finalizer, whatever other clients write meanwhile.
async fn remove_finalizer(server: &Arc<Server>, crds: &ResourceEndpoint, name: &str) -> Result<(), Status> {
    loop {
        let Some(mut crd) = loopback::get_stored(server, crds, &named(name)).await? else {
            return Ok(());
        };
        let kept: Vec<String> =
            crd.finalizers().filter(|finalizer| *finalizer != CLEANUP).map(str::to_owned).collect();
        crd.set_finalizers(kept.iter().map(String::as_str));
        match loopback::update(server, crds, crd).await {
            Err(status) if status.code == 409 => {}
            Err(status) if status.code != 404 => return Err(status),
            Ok(_) | Err(_) => return Ok(()),
        }
    }
}

/// Deletes all objects, and waits until their finalizers have let them go.
async fn delete_objects(server: &Arc<Server>, resource: &Arc<Resource>) -> Result<(), Status> {
    let Some(storage) = &resource.storage else { return Ok(()) };
    let stored = resource.versions.iter().position(|version| version.kind == storage.kind);
    let endpoint = ResourceEndpoint::new(Arc::clone(resource), stored.unwrap_or_default());
    let view = server.cache.resource(&storage.prefix);
    let mut seen = Revision::ZERO;
    loop {
        // Before the list, so that no change is missed.
        let watch = view.watch(WatchRequest::new(Start::Live(Freshness::Any))).await;
        let mut changes = watch.map_err(cache_status)?;
        let left = view.list(ListRequest::new(view.range(None), Freshness::Latest)).await;
        let left = left.map_err(cache_status)?;
        if left.count() == 0 {
            return Ok(());
        }
        for entry in left.iter() {
            // All others were deleted in the last round, and wait for their finalizers.
            if entry.mod_revision() > seen {
                // kube-apiserver deletes them directly in storage.
                let deletion = loopback::delete_named(server, &endpoint, entry.namespace(), entry.name());
                loopback::without_webhooks(deletion).await?;
            }
        }
        seen = left.revision();
        // Also if nothing changes: the watch may have ended.
        let _ = timeout(LOOK, changes.next()).await;
    }
}
