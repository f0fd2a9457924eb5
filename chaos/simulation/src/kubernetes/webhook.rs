//! An administrator who registers a webhook that never responds, and removes it again.

use super::connection::ServerConnection;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::Method;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

const COLLECTION: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
const NAME: &str = "hanging";
/// Interval of the administrator's requests.
const INTERVAL: Duration = Duration::from_millis(500);

/// How the webhook is registered.
#[derive(Clone, Copy, Debug)]
pub(super) struct Webhook {
    /// Whether a write goes on after the timeout. It is then stored long after it was prepared.
    pub(super) is_ignored: bool,
    pub(super) timeout_seconds: u64,
}

/// Registers the webhook whenever one is `wanted`. `certificate` is any in PEM.
pub(super) async fn administer(
    connections: Vec<Arc<ServerConnection>>,
    certificate: Vec<u8>,
    mut wanted: watch::Receiver<Option<Webhook>>,
) {
    if wanted.wait_for(Option::is_some).await.is_err() {
        return;
    }

    // It never stops deleting, because a create without a response may be applied at any time.
    for connection in connections.iter().cycle() {
        let webhook = *wanted.borrow();
        let outcome = match webhook {
            Some(webhook) => connection.call(Method::POST, COLLECTION, &object(webhook, &certificate)).await,
            None => connection.call(Method::DELETE, &format!("{COLLECTION}/{NAME}"), &Value::Null).await,
        };
        if outcome.is_ok() {
            tracing::info!(?webhook, "the registration of the webhook has changed");
        }
        sleep(INTERVAL).await;
    }
}

/// A webhook for all writes in the namespaces of the workload. Without a CA bundle of its own, each server
/// would load that of the host.
fn object(webhook: Webhook, certificate: &[u8]) -> Value {
    json!({
        "metadata": {"name": NAME},
        "webhooks": [{
            "name": "hanging.simulation.invalid",
            "clientConfig": {"url": "https://webhook.invalid", "caBundle": BASE64_STANDARD.encode(certificate)},
            "rules": [{
                "operations": ["*"],
                "apiGroups": ["*"],
                "apiVersions": ["*"],
                "resources": ["*"],
                "scope": "Namespaced",
            }],
            "namespaceSelector": {"matchExpressions": [
                {"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["default", "kube-system"]},
            ]},
            "failurePolicy": if webhook.is_ignored { "Ignore" } else { "Fail" },
            "timeoutSeconds": webhook.timeout_seconds,
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
        }],
    })
}
