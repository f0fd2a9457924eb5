//! The namespaces of this program, and their service accounts.

use crate::client::Client;
use crate::encoding::Encoding::Json;
use crate::failure::Failure;
use crate::manifests::{RUN_ID, manifest, named};
use crate::objects::{self, NAMESPACE};
use crate::progress::for_each;
use pintle_soak::Call;

const CONCURRENT_CREATES: usize = 8;

/// Creates namespaces that no other run uses, and returns their names.
pub(crate) async fn make_namespaces(client: &mut Client, count: usize) -> Result<Vec<String>, Failure> {
    let create = async |number: usize| {
        let name = format!("{NAMESPACE}{}-{number}", *RUN_ID);
        create_namespace(&mut client.share(), &name).await?;
        Ok(name)
    };
    for_each(count.max(1), CONCURRENT_CREATES, "namespaces", create).await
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
