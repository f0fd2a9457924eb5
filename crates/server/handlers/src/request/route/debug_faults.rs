//! `/debug/faults`: GET returns the report of the injected faults, and PUT replaces the rules.

use super::{not_found, only_get};
use crate::request::receive::read_body;
use crate::server::Server;
use http::Method;
use pintle_auth::Authorized;
use pintle_faults::Rules;
use pintle_meta::Status;
use pintle_transport::{Response, response};
use std::sync::Arc;

/// The path exists only on a server that was started with faults.
///
/// # Errors
/// 400 for invalid rules. The former rules stay then.
pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    let Some(faults) = &server.config.faults else { return Ok(not_found()) };
    let received = request.received;

    if received.head.method == Method::PUT {
        let body = read_body(received.body, received.deadline).await?;
        faults.set(Rules::parse(&body).map_err(|error| Status::bad_request(error.to_string()))?);
        tracing::info!(user = request.user.name, "fault rules replaced");
        return Ok(response::text(200, "fault rules replaced\n"));
    }

    only_get(&received.head)?;
    if received.query.first("format") == Some("json") {
        let report =
            serde_json::to_vec(&faults.report()).map_err(|error| Status::internal(error.to_string()))?;
        return Ok(response::bytes(200, "application/json", report));
    }
    Ok(response::text(200, faults.report().to_string()))
}
