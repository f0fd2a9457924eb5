//! `/debug/admission/webhooks`: the admission webhooks that this server knows, with the states of their
//! circuit breakers.

use crate::server::Server;
use pintle_admission::WebhookState;
use pintle_auth::Authorized;
use pintle_meta::value::to_pretty_json;
use pintle_meta::{Map, Status, Value};
use pintle_transport::{Response, response};
use std::sync::Arc;

pub(super) async fn respond(server: Arc<Server>, _: Authorized) -> Result<Response, Status> {
    let webhooks: Value = server.access.admission.webhook_states().into_iter().map(describe).collect();
    let document = Value::from([("webhooks", webhooks)]);
    Ok(response::bytes(200, "application/json", to_pretty_json(&document)))
}

fn describe(state: WebhookState) -> Value {
    let mut members = Map::new();
    members.insert("configuration", state.configuration);
    members.insert("name", state.name);
    members.insert("type", if state.is_mutating { "Mutating" } else { "Validating" });
    members.insert("failurePolicy", if state.ignores_failures { "Ignore" } else { "Fail" });
    members.insert("circuitBreaker", if state.open.is_some() { "Open" } else { "Closed" });

    if let Some((duration, error)) = state.open {
        members.insert("openSeconds", i64::try_from(duration.as_secs()).unwrap_or(i64::MAX));
        members.insert("lastError", error);
    }
    Value::Map(members)
}
