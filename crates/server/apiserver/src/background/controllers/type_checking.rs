//! Writes the warnings of type checking into the status of each ValidatingAdmissionPolicy, once for each
//! generation.
//!
//! Upstream: validatingadmissionpolicystatus.Controller

use super::lister::Lister;
use super::queue::Synced;
use pintle_admission::type_warnings;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Map, Object, Status, Str, Value};
use pintle_watchcache::Freshness;
use std::sync::Arc;
use std::time::Duration;

/// Name of the queue and of the field manager.
const NAME: &str = "validatingadmissionpolicy-status";
const RETRY_DELAY: Duration = Duration::from_millis(100);

pub(super) async fn run(server: Arc<Server>) {
    let client = ControllerClient { server: &server, name: "validatingadmissionpolicy-status-controller" };
    let policies = Lister::built_in(&server, "admissionregistration.k8s.io", "validatingadmissionpolicies");
    policies.sync_each(NAME, |_| true, |key| sync(client, &policies, key.name)).await;
}

async fn sync(client: ControllerClient<'_>, policies: &Lister, name: Str) -> Synced {
    let Some(policy) = policies.get("", &name, Freshness::Any).await? else { return Ok(None) };
    let observed = policy["status"]["observedGeneration"].as_int();
    if observed.is_some_and(|observed| observed >= policy.generation()) {
        return Ok(None);
    }

    // Each generation is checked once, and unknown types cause no warning.
    let served = client.server.served();
    if !served.has_loaded_crds() {
        return Ok(Some(RETRY_DELAY));
    }

    let checked = tokio::task::spawn_blocking(move || (type_warnings(&policy, &served), policy)).await;
    let (warnings, policy) = checked.map_err(|error| Status::internal(error.to_string()))?;

    let mut checking = Map::new();
    if !warnings.is_empty() || ControllerClient::has_updated(&policy) {
        checking.insert("expressionWarnings", warnings.into_iter().collect::<Value>());
    }

    let status =
        Value::from([("observedGeneration", policy.generation().into()), ("typeChecking", checking.into())]);
    client.apply(&policies.subresource("status"), NAME, &policy, Some(("status", status))).await?;
    Ok(None)
}
