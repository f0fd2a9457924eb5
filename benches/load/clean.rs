//! Deletes what has the label of this program, and nothing else: at the end of each run, and in `pintle-load clean`.

use crate::client::Client;
use crate::encoding::Encoding::Json;
use crate::failure::Failure;
use crate::manifests::{MANAGED_BY, PROGRAM, RUN_ID, RUN_LABEL};
use crate::objects::NAMESPACE;
use crate::progress::{for_each, note};
use crate::{cluster, crds};
use bytes::Bytes;
use http::StatusCode;
use pintle_meta::Object;
use pintle_soak::{ADMISSION_COLLECTIONS, Call};
use pintle_transport::ApiEndpoint;
use std::time::Duration;
use tokio::time::sleep;

const CONCURRENT_DELETES: usize = 8;
/// A run may end while a server restarts, and a server gives up on a large collection before it is empty.
const ATTEMPTS: usize = 10;
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// This program has no objects in a collection that the server lacks, or that the user may not use.
const UNAVAILABLE: &[StatusCode] = &[StatusCode::FORBIDDEN, StatusCode::NOT_FOUND];
/// A controller may delete the same objects.
const DELETED: &[StatusCode] = &[StatusCode::NOT_FOUND, StatusCode::CONFLICT];
const ONLY_METADATA: &str = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";

/// Whose objects are deleted.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Runs {
    This,
    All,
}

/// Returns the number of namespaces. Each server gets a turn, because a fault may have outlasted the run.
pub(crate) async fn run(endpoints: &[ApiEndpoint], runs: Runs) -> Result<usize, Failure> {
    let last = endpoints.len() - 1;
    for server in 0..last {
        match run_on(endpoints, server, runs).await {
            Ok(namespaces) => return Ok(namespaces),
            Err(failure) => {
                note(format_args!("warning: the cleanup goes on with the next server: {failure}"))
            }
        }
    }
    run_on(endpoints, last, runs).await
}

async fn run_on(endpoints: &[ApiEndpoint], server: usize, runs: Runs) -> Result<usize, Failure> {
    let client = &retry(async || Client::connect_to(endpoints, server).await).await?;
    let query = match runs {
        Runs::This => format!("labelSelector={MANAGED_BY}%3D{PROGRAM},{RUN_LABEL}%3D{}", *RUN_ID),
        Runs::All => format!("labelSelector={MANAGED_BY}%3D{PROGRAM}"),
    };

    // kube-apiserver deletes the objects of a CRD only if that is deleted by its name.
    let crds = names(client, &format!("{}?{query}", crds::PATH), UNAVAILABLE).await?;
    let delete_crd =
        async |number: usize| delete(client, format!("{}/{}", crds::PATH, crds[number]), DELETED).await;
    for_each(crds.len(), CONCURRENT_DELETES, "CRDs deleted", delete_crd).await?;

    for collection in ADMISSION_COLLECTIONS.into_iter().chain(["/api/v1/nodes", cluster::LEASES]) {
        delete(client, format!("{collection}?{query}"), UNAVAILABLE).await?;
    }

    let tolerated = match runs {
        Runs::This => UNAVAILABLE,
        Runs::All => &[],
    };
    let mut namespaces = names(client, &format!("/api/v1/namespaces?{query}"), tolerated).await?;
    namespaces.retain(|name| name.starts_with(NAMESPACE));
    let delete_namespace = async |number: usize| delete_namespace(client, &namespaces[number]).await;
    for_each(namespaces.len(), CONCURRENT_DELETES, "namespaces deleted", delete_namespace).await?;
    Ok(namespaces.len())
}

/// The namespace comes first, so that a create which is still on its way fails. Its contents are deleted here, because
/// the server may have no controller that does so.
async fn delete_namespace(client: &Client, name: &str) -> Result<(), Failure> {
    for path in [
        format!("/api/v1/namespaces/{name}"),
        format!("/apis/apps/v1/namespaces/{name}/replicasets"),
        format!("/api/v1/namespaces/{name}/pods?gracePeriodSeconds=0"),
        format!("/api/v1/namespaces/{name}/configmaps"),
        format!("/apis/coordination.k8s.io/v1/namespaces/{name}/leases"),
    ] {
        delete(client, path, DELETED).await?;
    }
    Ok(())
}

async fn delete(client: &Client, path: String, tolerated: &[StatusCode]) -> Result<(), Failure> {
    let call = Json.delete(path);
    retry(async || client.share().tolerate(tolerated, &call).await).await
}

async fn names(client: &Client, list: &str, tolerated: &[StatusCode]) -> Result<Vec<String>, Failure> {
    let call = Call::get(list).accept(ONLY_METADATA);
    let list: Bytes = match retry(async || client.share().must(&call).await).await {
        Err(Failure::Rejected { status, .. }) if tolerated.contains(&status) => return Ok(Vec::new()),
        result => result?,
    };
    Ok(Json.decode(&list)?.items_at(&["items"]).iter().map(|item| item.name().to_owned()).collect())
}

async fn retry<T>(attempt: impl AsyncFn() -> Result<T, Failure>) -> Result<T, Failure> {
    for _ in 1..ATTEMPTS {
        match attempt().await {
            Err(failure) if failure.is_transient() => sleep(RETRY_PAUSE).await,
            result => return result,
        }
    }
    attempt().await
}
