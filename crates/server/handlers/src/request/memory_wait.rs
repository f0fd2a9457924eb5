//! The wait of a handler for memory. A handler learns step by step what it needs, and holds decoded objects meanwhile.
//! If it waited with them, requests could block each other. So it fails, drops them, and starts again when there is
//! room. That is safe wherever 429 is: the client would repeat the request in the same way.

use super::{receive, route};
use crate::server::Server;
use http::StatusCode;
use http_body::Body as _;
use pintle_auth::Authorized;
use pintle_context::Warnings;
use pintle_meta::Status;
use pintle_transport::Response;
use std::pin::pin;
use std::sync::Arc;

/// Responds to an authorized request, and reserves the memory for the response.
///
/// # Errors
/// 429 if the wait for memory is over, and the errors of the handler.
pub(super) async fn route_with_memory(
    server: Arc<Server>,
    mut request: Authorized,
    warnings: Arc<Warnings>,
) -> Result<Response, Status> {
    loop {
        let again = request.again();
        let has_unread_body = !request.received.body.is_end_stream();
        let outcome = pin!(route::route(Arc::clone(&server), request, Arc::clone(&warnings))).await;
        let outcome =
            outcome.and_then(|response| receive::reserve_for_response(&again.received.head, response));

        let Some(memory) = again.received.body.memory() else { return outcome };
        if !is_too_many_requests(&outcome) || !memory.lacks_memory() {
            return outcome;
        }
        let has_lost_its_body = has_unread_body && memory.kept_body().is_none();
        if has_lost_its_body {
            return outcome;
        }

        if Box::pin(memory.wait_to_start_again()).await.is_err() {
            // The handler's own 429 may tell what has needed the memory.
            return outcome;
        }
        request = again;
    }
}

fn is_too_many_requests(outcome: &Result<Response, Status>) -> bool {
    match outcome {
        Ok(response) => response.status() == StatusCode::TOO_MANY_REQUESTS,
        Err(status) => status.code == StatusCode::TOO_MANY_REQUESTS.as_u16(),
    }
}
