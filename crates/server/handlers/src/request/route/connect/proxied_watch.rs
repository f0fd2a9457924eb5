//! Watches that another API server serves. That server never sees the client's credential, and an extension server does
//! not check the right again. So they end here, like our own. The events are not parsed, so the last one may be cut.

use super::backend_response::streamed;
use super::stream::join_until;
use crate::request::route::front_proxy;
use crate::server::Server;
use futures_util::StreamExt;
use http::StatusCode;
use http_body_util::{BodyStream, StreamBody};
use hyper::body::Incoming;
use pintle_auth::WatchAccess;
use pintle_meta::Status;
use pintle_transport::Response;
use pintle_transport::websocket::Takeover;

/// Like [`front_proxy::response`], but the response to a watch ends with its `access`.
///
/// # Errors
/// Those of a failed upgrade.
pub(in crate::request::route) fn response(
    server: &Server,
    access: Option<WatchAccess>,
    client: Option<Takeover>,
    response: http::Response<Incoming>,
) -> Result<Response, Status> {
    let Some(access) = access else { return front_proxy::response(server, client, response) };
    if let Some(client) = client {
        return join_until(server, client, response, access.ended());
    }

    let response = front_proxy::response(server, None, response)?;
    if response.status() != StatusCode::OK {
        return Ok(response);
    }
    Ok(response.map(|body| streamed(StreamBody::new(BodyStream::new(body).take_until(access.ended())))))
}
