//! The namespaces of this program, and their service accounts.

use crate::client::Client;
use crate::encoding::Encoding::Json;
use crate::failure::Failure;
use crate::manifests::{manifest, named};
use crate::objects::{self, NAMESPACE, is_managed};
use pintle_meta::{Object, Value};
use pintle_soak::Call;

/// Creates missing namespaces, and returns their names. Skips the names of namespaces that this program has not
/// created, and of terminating ones, which exist until a controller has deleted their contents.
///
/// # Errors
/// If the server rejects a request.
pub(crate) async fn make_namespaces(client: &mut Client, count: usize) -> Result<Vec<String>, Failure> {
    let unusable: Vec<String> = list_namespaces(client)
        .await?
        .iter()
        .filter(|namespace| !is_managed(namespace) || namespace.deletion_timestamp().is_some())
        .map(|namespace| namespace.name().to_owned())
        .collect();

    let names = (0..).map(|number| format!("{NAMESPACE}{number}")).filter(|name| !unusable.contains(name));
    let names: Vec<String> = names.take(count.max(1)).collect();
    for name in &names {
        create_namespace(client, name).await?;
    }
    Ok(names)
}

/// With the service account that Pods need, as the server may have no controller that creates it.
pub(crate) async fn create_namespace(client: &mut Client, name: &str) -> Result<(), Failure> {
    client.ensure(&Json.create("/api/v1/namespaces", &objects::namespace(name))?).await?;

    let accounts = format!("/api/v1/namespaces/{name}/serviceaccounts");
    client.ensure(&Json.create(accounts, &named("ServiceAccount", "default"))?).await
}

/// Creates a namespace, and a service account that may do everything in it. Returns its token.
pub(crate) async fn create_user(admin: &mut Client, namespace: &str) -> Result<String, Failure> {
    admin.must(&Json.create("/api/v1/namespaces", &objects::namespace(namespace))?).await?;

    let accounts = format!("/api/v1/namespaces/{namespace}/serviceaccounts");
    admin.must(&Call::create(accounts, r#"{"metadata":{"name":"web"}}"#)).await?;

    let bindings = format!("/apis/rbac.authorization.k8s.io/v1/namespaces/{namespace}/rolebindings");
    let binding = r#"{
        "metadata": {"name": "web"},
        "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "name": "web"}]
    }"#;
    admin.must(&Call::create(bindings, binding)).await?;

    request_token(admin, namespace, "web").await
}

/// Returns a token of a service account, which is valid for a week.
pub(crate) async fn request_token(
    client: &mut Client,
    namespace: &str,
    name: &str,
) -> Result<String, Failure> {
    let path = format!("/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token");
    let request = manifest(r#"{"spec": {"expirationSeconds": 604800}}"#);

    let response = client.fetch(&Json.create(path, &request)?).await?;
    Ok(response.text_at(&["status", "token"]).to_owned())
}

/// Namespaces with a name that this program could have chosen.
pub(crate) async fn list_namespaces(client: &mut Client) -> Result<Vec<Value>, Failure> {
    let list = client.fetch(&Json.get("/api/v1/namespaces")).await?;
    let items = list.items_at(&["items"]).iter();
    Ok(items.filter(|item| item.name().starts_with(NAMESPACE)).cloned().collect())
}
