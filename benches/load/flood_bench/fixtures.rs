//! Objects that exist before the first flood: a namespace, a service account and Pods for each of the two
//! users, and the configuration of the slow webhook.

use crate::client::{Client, RequestOptions};
use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use crate::progress::for_each;
use crate::retry::retry;
use crate::webhook::SlowWebhook;
use bytes::Bytes;
use pintle_benches::POD_CONFIG;
use pintle_meta::{Value, base64};
use pintle_transport::ApiEndpoint;

/// Namespace of the user that floods.
pub(crate) const FLOOD: &str = "flood";
/// Namespace of the user whose latency is measured.
pub(crate) const VICTIM: &str = "victim";
pub(crate) const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/victim/leases/leader";
pub(crate) const JSON: &str = "application/json";

/// Number of Pods that are created at once.
const CONCURRENT_CREATES: usize = 16;

/// The API server with the credentials of each user.
#[derive(Clone, Debug)]
pub(crate) struct Fixtures {
    pub(crate) flooder: ApiEndpoint,
    pub(crate) victim: ApiEndpoint,
    pub(crate) anonymous: ApiEndpoint,
    /// Number of Pods in the namespace `flood`.
    pub(crate) pods: usize,
}

/// Apply configuration of a Pod, split at the value of an annotation.
pub(crate) struct PodConfig {
    path: String,
    before_value: String,
    after_value: String,
}

impl Fixtures {
    /// Creates the objects, and waits until they are in effect.
    pub(crate) async fn create(
        plane: &ControlPlane,
        webhook: &SlowWebhook,
        pods: usize,
    ) -> Result<Fixtures, Failure> {
        let mut admin = Client::connect(&plane.endpoint(Some(&plane.admin_token))?).await?;

        let flooder = plane.endpoint(Some(&create_user(&mut admin, FLOOD).await?))?;
        let victim = plane.endpoint(Some(&create_user(&mut admin, VICTIM).await?))?;
        create_pods(&admin, FLOOD, pods).await?;
        create_pods(&admin, VICTIM, 1).await?;

        let leases = "/apis/coordination.k8s.io/v1/namespaces/victim/leases";
        create(&mut admin, leases, r#"{"metadata":{"name":"leader"}}"#).await?;
        create_webhook(&mut admin, webhook, &plane.certificate.pem).await?;

        wait_for_access(&flooder, FLOOD).await?;
        wait_for_access(&victim, VICTIM).await?;
        wait_for_webhook(&mut admin, webhook).await?;

        Ok(Fixtures { flooder, victim, anonymous: plane.endpoint(None)?, pods })
    }
}

impl PodConfig {
    pub(crate) fn new(namespace: &str, number: usize) -> PodConfig {
        let identity = format!(r#""name":"web-{number}","namespace":"{namespace}""#);
        let pod = POD_CONFIG.replacen(r#""name":"web","namespace":"default""#, &identity, 1);
        let (before, after) = pod.split_once(r#""annotations":{"#).expect("pod.json has annotations");

        PodConfig {
            path: format!("{}?fieldManager=flood-bench", pod_path(namespace, number)),
            before_value: format!(r#"{before}"annotations":{{"example.com/change":""#),
            after_value: format!(r#"",{after}"#),
        }
    }

    /// Request that creates the Pod, or changes its annotation.
    pub(crate) fn apply(&self) -> RequestOptions<'_> {
        let body = format!("{}{:08x}{}", self.before_value, rand::random::<u32>(), self.after_value);
        RequestOptions {
            method: "PATCH",
            path: &self.path,
            content_type: "application/apply-patch+yaml",
            body: body.into(),
            ..RequestOptions::default()
        }
    }
}

pub(crate) fn pod_path(namespace: &str, number: usize) -> String {
    format!("/api/v1/namespaces/{namespace}/pods/web-{number}")
}

pub(crate) fn get(path: &str) -> RequestOptions<'_> {
    RequestOptions { method: "GET", path, accept: JSON, ..RequestOptions::default() }
}

/// Request that the slow webhook admits.
pub(crate) fn create_config_map() -> RequestOptions<'static> {
    post("/api/v1/namespaces/flood/configmaps", r#"{"metadata":{"generateName":"slow-"}}"#)
}

pub(crate) fn parse(body: &[u8]) -> Result<Value, Failure> {
    let parsed = pintle_meta::value::parse(body);
    parsed.map_err(|error| Failure::Server(format!("can't decode a response: {error}")))
}

/// Creates a namespace, and a service account that may do everything in it. Returns its token.
async fn create_user(admin: &mut Client, namespace: &str) -> Result<String, Failure> {
    create(admin, "/api/v1/namespaces", &format!(r#"{{"metadata":{{"name":"{namespace}"}}}}"#)).await?;

    let accounts = format!("/api/v1/namespaces/{namespace}/serviceaccounts");
    create(admin, &accounts, r#"{"metadata":{"name":"web"}}"#).await?;

    let bindings = format!("/apis/rbac.authorization.k8s.io/v1/namespaces/{namespace}/rolebindings");
    let binding = r#"{
        "metadata": {"name": "web"},
        "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "name": "web"}]
    }"#;
    create(admin, &bindings, binding).await?;

    let request = r#"{"spec":{"expirationSeconds":604800}}"#;
    let response = create(admin, &format!("{accounts}/web/token"), request).await?;
    Ok(parse(&response)?.text_at(&["status", "token"]).to_owned())
}

async fn create_pods(admin: &Client, namespace: &str, count: usize) -> Result<(), Failure> {
    let create_pod =
        async |number| admin.share().must(&PodConfig::new(namespace, number).apply()).await.map(drop);
    for_each(count, CONCURRENT_CREATES, "Pods", create_pod).await.map(drop)
}

async fn create_webhook(admin: &mut Client, webhook: &SlowWebhook, ca_pem: &str) -> Result<(), Failure> {
    let address = webhook.address;
    let ca_bundle = base64::encode(ca_pem.as_bytes());
    let configuration = format!(
        r#"{{"metadata": {{"name": "slow"}}, "webhooks": [{{
            "name": "slow.example.com",
            "clientConfig": {{"url": "https://{address}/", "caBundle": "{ca_bundle}"}},
            "rules": [{{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}}],
            "namespaceSelector": {{"matchLabels": {{"kubernetes.io/metadata.name": "{FLOOD}"}}}},
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "timeoutSeconds": 30
        }}]}}"#
    );

    let path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
    create(admin, path, &configuration).await.map(drop)
}

async fn wait_for_access(user: &ApiEndpoint, namespace: &str) -> Result<(), Failure> {
    let mut client = Client::connect(user).await?;
    let pod = pod_path(namespace, 0);

    retry(async || client.must(&get(&pod)).await.map(drop)).await
}

async fn wait_for_webhook(admin: &mut Client, webhook: &SlowWebhook) -> Result<(), Failure> {
    retry(async || {
        admin.must(&create_config_map()).await?;
        if webhook.was_called() {
            return Ok(());
        }
        Err(Failure::Server("the API server does not call the webhook".to_owned()))
    })
    .await
}

async fn create(admin: &mut Client, path: &str, object: &str) -> Result<Bytes, Failure> {
    admin.must(&post(path, object)).await
}

fn post<'a>(path: &'a str, object: &str) -> RequestOptions<'a> {
    let body = Bytes::copy_from_slice(object.as_bytes());
    RequestOptions { method: "POST", path, content_type: JSON, body, ..RequestOptions::default() }
}
