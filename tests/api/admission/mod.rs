//! Admission control: policies, webhooks and their circuit breakers, quotas, and the plugins that have
//! settings.

mod breaker;
mod configuration_files;
mod damaged;
mod load_balancing;
mod manifests;
mod plugins;
mod policies;
mod quota;
mod requests;
mod responses;
mod stream_limit;
mod trace;
mod webhooks;

use crate::fixtures::{ADMISSION, ca_bundle, pod_spec, webhook_configuration, with};
use pintle_meta::value::parse;
use pintle_meta::{Value, base64};
use pintle_tests::{Cluster, Directory, Planned, WebhookServer};
use serde_json::{Value as Json, json};
use std::net::SocketAddr;

/// Starts a server in whose namespaces pods need no ServiceAccount.
async fn start(flags: &[&str]) -> Cluster {
    Cluster::in_memory(&[&["--disable-admission-plugins=ServiceAccount"], flags].concat()).await
}

fn deployment(name: &str, labels: &Json) -> String {
    let template = json!({"metadata": {"labels": {"a": "b"}}, "spec": pod_spec()});
    let spec = json!({"selector": {"matchLabels": {"a": "b"}}, "template": template});
    json!({"metadata": {"name": name, "labels": labels}, "spec": spec}).to_string()
}

/// Rules for the creates and updates of a resource in any group.
fn rules(resource: &str) -> Json {
    json!([{"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE", "UPDATE"], "resources": [resource]}])
}

/// Server of a webhook, with the directory of its certificates.
struct Backend {
    server: WebhookServer,
    directory: Directory,
}

impl Backend {
    async fn start(planned: Planned) -> Backend {
        let directory = Directory::new();
        Backend { server: WebhookServer::start_with_tls(planned, directory.path()).await, directory }
    }

    /// Entry of a webhook configuration that calls this server for a resource.
    fn webhook(&self, resource: &str, more: &Json) -> Json {
        let address = self.server.address();
        let client = json!({"url": format!("https://{address}/"), "caBundle": ca_bundle(&self.directory)});
        with(with(webhook_at(address, resource), &json!({"clientConfig": client})), more)
    }

    /// The requests of the reviews since the last call.
    fn requests(&self) -> Vec<Value> {
        let reviews = self.server.received();
        reviews.iter().map(|review| parse(review.as_bytes()).unwrap()["request"].clone()).collect()
    }
}

fn webhook_at(address: SocketAddr, resource: &str) -> Json {
    json!({
        "name": "test.example.com", "clientConfig": {"url": format!("https://{address}/")}, "rules": rules(resource),
        "sideEffects": "None", "admissionReviewVersions": ["v1"],
    })
}

/// Entry of a webhook whose port refuses connections.
fn dead_webhook(resource: &str, more: &Json) -> Json {
    with(webhook_at(([127, 0, 0, 1], 1).into(), resource), more)
}

/// Creates a configuration with one webhook. `phase` is `mutating` or `validating`.
async fn configure(cluster: &mut Cluster, phase: &str, name: &str, webhook: Json) {
    let path = format!("{ADMISSION}/{phase}webhookconfigurations");
    cluster.ok("POST", &path, &webhook_configuration(name, webhook)).await;
}

/// Responds to a review with the members that `decide` returns for its object.
fn respond(review: &str, decide: impl Fn(&Json) -> Json) -> String {
    let request = &serde_json::from_str::<Json>(review).unwrap()["request"];
    let response = with(json!({"uid": request["uid"], "allowed": true}), &decide(&request["object"]));
    json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response}).to_string()
}

fn allow(review: &str) -> String {
    respond(review, |_| json!({}))
}

/// Members of a response with a JSON patch.
fn patch(operations: &Json) -> Json {
    json!({"patchType": "JSONPatch", "patch": base64::encode(operations.to_string().as_bytes())})
}
