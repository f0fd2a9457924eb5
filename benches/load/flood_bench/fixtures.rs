//! Objects that exist before the first flood: a namespace, a service account and Pods for each of the two
//! users, and the configuration of the slow webhook.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "manifests are written with `json!`")]

use crate::client::Client;
use crate::control_plane::ControlPlane;
use crate::failure::Failure;
use crate::namespaces::create_user;
use crate::progress::for_each;
use crate::retry::retry;
use crate::webhook::Webhook;
use pintle_benches::POD_CONFIG;
use pintle_soak::media_type::APPLY;
use pintle_soak::{Call, WebhookServer};
use pintle_transport::ApiEndpoint;
use serde_json::json;

/// Namespace of the user that floods.
pub(super) const FLOOD: &str = "flood";
/// Namespace of the user whose latency is measured.
pub(super) const VICTIM: &str = "victim";
pub(super) const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/victim/leases/leader";

/// Number of Pods that are created at once.
const CONCURRENT_CREATES: usize = 16;

/// The API server with the credentials of each user.
#[derive(Clone, Debug)]
pub(super) struct Fixtures {
    pub(super) flooder: ApiEndpoint,
    pub(super) victim: ApiEndpoint,
    pub(super) anonymous: ApiEndpoint,
    /// Number of Pods in the namespace `flood`.
    pub(super) pods: usize,
}

/// Apply configuration of a Pod, split at the value of an annotation.
pub(super) struct PodConfig {
    path: String,
    before_value: String,
    after_value: String,
}

impl Fixtures {
    /// Creates the objects, and waits until they are in effect.
    pub(super) async fn create(
        plane: &ControlPlane,
        webhook: &Webhook,
        pods: usize,
    ) -> Result<Fixtures, Failure> {
        let mut admin = Client::connect(&plane.admin_endpoint()?).await?;

        let flooder = plane.endpoint(Some(&create_user(&mut admin, FLOOD).await?))?;
        let victim = plane.endpoint(Some(&create_user(&mut admin, VICTIM).await?))?;
        create_pods(&admin, FLOOD, pods).await?;
        create_pods(&admin, VICTIM, 1).await?;

        let leases = "/apis/coordination.k8s.io/v1/namespaces/victim/leases";
        admin.must(&Call::create(leases, r#"{"metadata":{"name":"leader"}}"#)).await?;
        create_webhook(&mut admin, &webhook.server).await?;

        wait_for_access(&flooder, FLOOD).await?;
        wait_for_access(&victim, VICTIM).await?;
        wait_for_webhook(&mut admin, webhook).await?;

        Ok(Fixtures { flooder, victim, anonymous: plane.endpoint(None)?, pods })
    }
}

impl PodConfig {
    pub(super) fn new(namespace: &str, number: usize) -> PodConfig {
        let identity = format!(r#""name":"web-{number}","namespace":"{namespace}""#);
        let pod = POD_CONFIG.replacen(r#""name":"web","namespace":"default""#, &identity, 1);
        let (before, after) = pod.split_once(r#""annotations":{"#).expect("pod.json has annotations");

        PodConfig {
            path: format!("{}?fieldManager=flood-bench", pod_path(namespace, number)),
            before_value: before.to_owned() + r#""annotations":{"example.com/change":""#,
            after_value: format!(r#"",{after}"#),
        }
    }

    /// Request that creates the Pod, or changes its annotation.
    pub(super) fn apply(&self) -> Call {
        let body = format!("{}{:08x}{}", self.before_value, rand::random::<u32>(), self.after_value);
        Call::patch(&self.path, APPLY, body)
    }
}

pub(super) fn pod_path(namespace: &str, number: usize) -> String {
    format!("/api/v1/namespaces/{namespace}/pods/web-{number}")
}

/// Request that the slow webhook admits.
pub(super) fn create_config_map() -> Call {
    Call::create("/api/v1/namespaces/flood/configmaps", r#"{"metadata":{"generateName":"slow-"}}"#)
}

async fn create_pods(admin: &Client, namespace: &str, count: usize) -> Result<(), Failure> {
    let create_pod =
        async |number| admin.share().must(&PodConfig::new(namespace, number).apply()).await.map(drop);
    for_each(count, CONCURRENT_CREATES, "Pods", create_pod).await.map(drop)
}

async fn create_webhook(admin: &mut Client, server: &WebhookServer) -> Result<(), Failure> {
    let configuration = json!({"metadata": {"name": "slow"}, "webhooks": [{
        "name": "slow.example.com",
        "clientConfig": {"url": format!("{}/", server.url), "caBundle": server.ca_bundle},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}],
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": FLOOD}},
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "timeoutSeconds": 30,
    }]});

    let path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
    admin.must(&Call::create(path, &configuration)).await.map(drop)
}

async fn wait_for_access(user: &ApiEndpoint, namespace: &str) -> Result<(), Failure> {
    let mut client = Client::connect(user).await?;
    let get = Call::get(pod_path(namespace, 0));

    retry(async || client.must(&get).await.map(drop)).await
}

async fn wait_for_webhook(admin: &mut Client, webhook: &Webhook) -> Result<(), Failure> {
    retry(async || {
        admin.must(&create_config_map()).await?;
        if webhook.calls() > 0 {
            return Ok(());
        }
        Err(Failure::Server("the API server does not call the webhook".to_owned()))
    })
    .await
}
