//! Requests that are proxied to another API server, and their responses. That server trusts this one to name the
//! user, so a request keeps no credentials and no identity from its client.
//!
//! Upstream: proxy.NewRequestForProxy, proxy.UpgradeAwareHandler

use super::connect::{self, backend_response, headers};
use crate::server::Server;
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use hyper::body::Incoming;
use pintle_context::Received;
use pintle_meta::{Reason, Status};
use pintle_transport::websocket::Takeover;
use pintle_transport::{Body, LongTarget, Response, response, websocket};

/// Returns the request for the other server, without a user, and the client's connection if it is to be upgraded.
///
/// # Errors
/// 400 for a path that the other server could resolve to another than the authorized one; 414 for a URL that is too
/// long to forward; 500 if the connection can't be upgraded.
pub(super) fn request(
    server: &Server,
    received: Received,
) -> Result<(http::Request<Body>, Option<Takeover>), Status> {
    if received.info.path.split('/').any(|segment| matches!(segment, "." | "..")) {
        return Err(Status::bad_request("the path must not contain . or .."));
    }

    let head = &received.head;
    if head.extensions.get::<LongTarget>().is_some() {
        let text = "the URL of a request for another API server can't be longer than 65534 bytes";
        return Err(Status::failure(414, Reason::BadRequest, text));
    }

    let is_upgrade = headers::asks_upgrade(&head.headers);
    let client = if is_upgrade { Some(websocket::takeover(head)?) } else { None };
    let body =
        if is_upgrade { response::whole(Bytes::new()) } else { backend_response::streamed(received.body) };

    let mut fields = headers::of_request(
        &head.headers,
        &server.access.authentication.front_proxy,
        &received.client,
        false,
    );
    fields.remove(header::HOST);
    // An audit event here and one there then have the same ID.
    if let Ok(id) = HeaderValue::from_str(&received.audit_id) {
        fields.insert("audit-id", id);
    }
    if is_upgrade {
        forward_upgrade(&head.headers, &mut fields);
    }

    let mut forwarded = http::Request::new(body);
    *forwarded.method_mut() = head.method.clone();
    *forwarded.uri_mut() = head.uri.clone();
    *forwarded.headers_mut() = fields;
    Ok((forwarded, client))
}

/// Streams the response of the other server, or joins its connection with that of the `client`.
///
/// # Errors
/// Those of a failed upgrade.
pub(super) fn response(
    server: &Server,
    client: Option<Takeover>,
    response: http::Response<Incoming>,
) -> Result<Response, Status> {
    let is_redirect = response.status().is_redirection() && response.headers().contains_key(header::LOCATION);
    match client {
        Some(client) => connect::join(server, client, response),
        None if response.status() == StatusCode::SWITCHING_PROTOCOLS => {
            Ok(response::text(502, "the backend switched protocols without being asked\n"))
        }
        None if is_redirect && !server.config.aggregation.forwards_redirects => {
            Ok(response::text(502, "the backend attempted to redirect this request, which is not permitted"))
        }
        None => {
            let mut response = backend_response::proxied(response);
            response.headers_mut().remove("audit-id");
            Ok(response)
        }
    }
}

fn forward_upgrade(received: &HeaderMap, forwarded: &mut HeaderMap) {
    if let Some(protocol) = received.get(header::UPGRADE) {
        // Not the client's `Connection`: it could name the headers with the user, and have them removed.
        forwarded.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
        forwarded.insert(header::UPGRADE, protocol.clone());
    }
}
