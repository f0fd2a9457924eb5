//! `pintle-load clean`: deletes what has the label of this program, and nothing else.

use crate::client::Client;
use crate::encoding::Encoding::Json;
use crate::failure::Failure;
use crate::manifests::{MANAGED_BY, PROGRAM};
use crate::namespaces::list_namespaces;
use crate::objects::is_managed;
use crate::progress::bar;
use crate::{cluster, crds};
use http::StatusCode;
use pintle_meta::Object;
use pintle_soak::ADMISSION_COLLECTIONS;
use pintle_transport::ApiEndpoint;

/// Deletes everything that this program has created. Returns the number of its namespaces.
///
/// # Errors
/// If the server rejects a request.
pub(crate) async fn run(endpoint: &ApiEndpoint) -> Result<u64, Failure> {
    let mut client = Client::connect(endpoint).await?;
    crds::clean(&mut client).await?;

    // This program has no objects in a collection that the server lacks, or that the user may not delete.
    for collection in ADMISSION_COLLECTIONS.into_iter().chain(["/api/v1/nodes", cluster::LEASES]) {
        let delete = Json.delete(format!("{collection}?labelSelector={MANAGED_BY}%3D{PROGRAM}"));
        client.tolerate(&[StatusCode::FORBIDDEN, StatusCode::NOT_FOUND], &delete).await?;
    }

    let mut namespaces = list_namespaces(&mut client).await?;
    namespaces.retain(is_managed);

    let bar = bar(namespaces.len() as u64, "namespaces");
    for name in namespaces.iter().map(Object::name) {
        for path in [
            format!("/api/v1/namespaces/{name}/pods?gracePeriodSeconds=0"),
            format!("/api/v1/namespaces/{name}/configmaps"),
            format!("/apis/coordination.k8s.io/v1/namespaces/{name}/leases"),
            format!("/api/v1/namespaces/{name}"),
        ] {
            // The namespace may be terminating already.
            client.tolerate(&[StatusCode::NOT_FOUND, StatusCode::CONFLICT], &Json.delete(path)).await?;
        }
        bar.inc(1);
    }
    bar.finish_and_clear();
    Ok(namespaces.len() as u64)
}
