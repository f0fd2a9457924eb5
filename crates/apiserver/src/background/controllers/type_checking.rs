//! Writes the warnings of type checking into the status of each ValidatingAdmissionPolicy, once for each generation.
//!
//! Upstream: validatingadmissionpolicystatus.Controller

use super::lister::Lister;
use super::queue::Synced;
use pintle_admission::type_warnings;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Object, Status, Str, Value};
use pintle_watchcache::Freshness;
use std::sync::Arc;

pub(super) async fn run(server: Arc<Server>) {
    let client = ControllerClient { server: &server, name: "validatingadmissionpolicy-status-controller" };
    let policies = Lister::built_in(&server, "admissionregistration.k8s.io", "validatingadmissionpolicies");
    policies
        .sync_each("validatingadmissionpolicy-status", |_| true, |key| sync(client, &policies, key.name))
        .await;
}

async fn sync(client: ControllerClient<'_>, policies: &Lister, name: Str) -> Synced {
    let is_new = |policy: &Value| policy["status"]["observedGeneration"].as_int() < Some(policy.generation());
    let Some(policy) = policies.get("", &name, Freshness::Any).await?.filter(is_new) else { return Ok(None) };
    let served = client.server.served();
    let checked = tokio::task::spawn_blocking(move || (type_warnings(&policy, &served), policy)).await;
    let (warnings, mut policy) = checked.map_err(|error| Status::internal(error.to_string()))?;
    let checking = Value::from([("expressionWarnings", warnings.into_iter().collect())]);
    for (key, value) in [("observedGeneration", policy.generation().into()), ("typeChecking", checking)] {
        if let Some(slot) = policy.entry_at(&["status", key]) {
            *slot = value;
        }
    }
    client.update_if(&policies.subresource("status"), policy, Vec::new()).await.map(|_| None)
}
