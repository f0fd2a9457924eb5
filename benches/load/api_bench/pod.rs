//! Pod that is read and written: about 4 KB as JSON, including managed fields.

use crate::client::Client;
use crate::failure::Failure;
use bytes::Bytes;
use pintle_benches::POD_CONFIG;
use pintle_meta::value::{parse, to_json};

pub(crate) const PODS: &str = "/api/v1/namespaces/default/pods";
pub(crate) const POD: &str = "/api/v1/namespaces/default/pods/web";
/// Field manager.
pub(crate) const MANAGER: &str = "bench";

const SERVICE_ACCOUNT: &str = "/api/v1/namespaces/default/serviceaccounts/web";

/// Creates the Pod and its ServiceAccount, and returns the size of the Pod in bytes.
///
/// # Errors
/// If the server rejects the request.
pub(crate) async fn create(client: &mut Client) -> Result<usize, Failure> {
    apply(
        client,
        SERVICE_ACCOUNT,
        r#"{"apiVersion":"v1","kind":"ServiceAccount","metadata":{"name":"web"}}"#,
    )
    .await?;
    Ok(apply(client, POD, POD_CONFIG).await?.len())
}

async fn apply(client: &mut Client, path: &str, config: &str) -> Result<Bytes, Failure> {
    let path = format!("{path}?fieldManager={MANAGER}");
    client.request("PATCH", &path, "application/apply-patch+yaml", config.as_bytes().to_vec()).await
}

/// Size of the managed fields, in bytes.
///
/// # Errors
/// If the server rejects the request.
pub(crate) async fn owners_size(client: &mut Client) -> Result<usize, Failure> {
    let response = client.request("GET", POD, "application/json", Vec::new()).await?;
    let pod = parse(&response).map_err(|error| Failure::Server(error.to_string()))?;
    Ok(pod.at(&["metadata", "managedFields"]).map(|owners| to_json(owners).len()).unwrap_or_default())
}

/// Creates the Pod as a dry run. The time of a sync to disk varies by more than admission takes.
pub(crate) async fn try_create(client: &mut Client) -> Result<Bytes, Failure> {
    let pod = POD_CONFIG.replacen(r#""name":"web""#, r#""name":"other""#, 1);
    client.request("POST", &format!("{PODS}?dryRun=All"), "application/json", pod.into_bytes()).await
}
