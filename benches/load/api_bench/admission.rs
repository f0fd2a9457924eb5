//! Policies and webhooks whose cost the benchmark measures.

use crate::client::Client;
use crate::failure::Failure;
use pintle_soak::Call;

const POLICIES: &str = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies";
const BINDINGS: &str = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings";
const WEBHOOKS: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";

const POLICY: &str = r#"{"metadata": {"name": "p$number"}, "spec": {
    "matchConstraints": {"resourceRules": [
        {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]},
    "validations": [{"expression": "object.metadata.labels.tier != 'retired-$number'"}]}}"#;
const BINDING: &str = r#"{"metadata": {"name": "p$number"},
    "spec": {"policyName": "p$number", "validationActions": ["Deny"]}}"#;
const DEAD_WEBHOOK: &str = r#"{"metadata": {"name": "w"}, "webhooks": [{
    "name": "dead.example.com", "clientConfig": {"url": "https://127.0.0.1:1/"},
    "rules": [
        {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["$resource"]}],
    "failurePolicy": "Ignore", "sideEffects": "None", "admissionReviewVersions": ["v1"]}]}"#;

/// What exists during a benchmark.
#[derive(Clone, Copy, Debug)]
pub(super) enum Extensions {
    None,
    /// 100 bound policies for Pods, each with its own expression about a label.
    Policies,
    /// A webhook for Secrets.
    UnmatchedWebhook,
    /// A webhook for Pods that refuses connections, with the failure policy Ignore.
    DeadWebhook,
}

impl Extensions {
    pub(super) async fn create(self, client: &mut Client) -> Result<(), Failure> {
        match self {
            Extensions::None => Ok(()),
            Extensions::Policies => create_policies(client).await,
            Extensions::UnmatchedWebhook => create_dead_webhook(client, "secrets").await,
            Extensions::DeadWebhook => create_dead_webhook(client, "pods").await,
        }
    }
}

pub(super) async fn delete_all(client: &mut Client) -> Result<(), Failure> {
    for collection in [BINDINGS, POLICIES, WEBHOOKS] {
        client.must(&Call::delete(collection)).await?;
    }
    Ok(())
}

async fn create_policies(client: &mut Client) -> Result<(), Failure> {
    for number in 0..100 {
        for (collection, template) in [(POLICIES, POLICY), (BINDINGS, BINDING)] {
            let object = template.replace("$number", &number.to_string());
            client.must(&Call::create(collection, &object)).await?;
        }
    }
    Ok(())
}

async fn create_dead_webhook(client: &mut Client, resource: &str) -> Result<(), Failure> {
    let configuration = DEAD_WEBHOOK.replace("$resource", resource);
    client.must(&Call::create(WEBHOOKS, &configuration)).await.map(drop)
}
