//! Proxies authorized requests to extension API servers, with the user in headers.
//!
//! Upstream: apiserver.proxyHandler

use super::connect::{self, backend_response, headers};
use crate::server::Server;
use bytes::Bytes;
use http::{HeaderValue, StatusCode, header};
use pintle_auth::Authorized;
use pintle_catalog::custom::is_true;
use pintle_meta::Status;
use pintle_resources::{API_REGISTRATION_GROUP, CachedResource, Extension};
use pintle_transport::{Response, response, websocket};
use pintle_watchcache::Freshness;
use std::sync::Arc;
use std::time::Duration;

/// Shortest interval between the checks that requests cause.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The extension server that serves a path.
///
/// # Errors
/// 503 while this server does not know yet. The garbage collector deletes dependents after a wrong 404.
pub(super) fn extension_of(server: &Server, path: &str) -> Result<Option<Arc<Extension>>, Status> {
    let mut segments = path.strip_prefix("/apis/").into_iter().flat_map(|rest| rest.split('/'));
    let (Some(group), Some(version)) = (segments.next(), segments.next()) else { return Ok(None) };
    match server.aggregation.api_services() {
        Some(known) => Ok(known.extension(group, version).cloned()),
        None if server.served().group(group).is_some_and(|group| group.version(version).is_some()) => {
            Ok(None)
        }
        None => {
            Err(Status::service_unavailable("the server has not read the APIServices yet").retry_after(1))
        }
    }
}

/// Sends the request to the extension server, and streams its response.
///
/// # Errors
/// 400 for a path that the extension server could resolve to another than the authorized one; those of a failed upgrade.
pub(super) async fn proxy(
    server: Arc<Server>,
    extension: Arc<Extension>,
    request: Authorized,
) -> Result<Response, Status> {
    let (received, user) = (request.received, request.user);
    if received.info.path.split('/').any(|segment| matches!(segment, "." | "..")) {
        return Err(Status::bad_request("the path must not contain . or .."));
    }
    if !extension.is_available() && !is_available_now(&server, &extension).await {
        return Ok(response::text(503, "service unavailable\n"));
    }
    let head = &received.head;
    let client = headers::asks_upgrade(&head.headers).then(|| websocket::takeover(head)).transpose()?;
    let mut forwarded = http::Request::new(match client {
        Some(_) => response::whole(Bytes::new()),
        None => backend_response::streamed(received.body),
    });
    (*forwarded.method_mut(), *forwarded.uri_mut()) = (head.method.clone(), head.uri.clone());
    let fields = forwarded.headers_mut();
    *fields = headers::of_request(&head.headers, &server.authentication.front_proxy, &received.client, false);
    fields.remove(header::HOST);
    // An audit event here and one there then have the same ID.
    if let Ok(id) = HeaderValue::from_str(&received.audit_id) {
        fields.insert("audit-id", id);
    }
    if let Some(protocol) = head.headers.get(header::UPGRADE).filter(|_| client.is_some()) {
        // Not the client's `Connection`: it could name the headers with the user, and have them removed.
        fields.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
        fields.insert(header::UPGRADE, protocol.clone());
    }
    let waiting = pintle_flowcontrol::wait_for_webhook();
    let response = extension.send(&user, forwarded).await;
    drop(waiting);
    let response = match response {
        Ok(response) => response,
        Err(why) => return Ok(response::text(503, format!("error trying to reach service: {why}\n"))),
    };
    let is_redirect = response.status().is_redirection() && response.headers().contains_key(header::LOCATION);
    match client {
        Some(client) => connect::join(&server, client, response),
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

/// Checks again if the APIService says that it is available: a client may have seen that, and our last check may be older.
async fn is_available_now(server: &Server, extension: &Extension) -> bool {
    let stored = CachedResource::new(&server.cache, API_REGISTRATION_GROUP, "apiservices")
        .get("", &extension.name, Freshness::Any)
        .await;
    stored.is_ok_and(|stored| stored.is_some_and(|stored| is_true(&stored, "Available")))
        && extension.check(CHECK_INTERVAL).await.is_available()
}
