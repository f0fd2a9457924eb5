//! Proxies authorized requests to extension API servers, with the user in headers.
//!
//! Upstream: apiserver.proxyHandler

mod trace;

use super::connect::{self, backend_response, headers};
use super::known_apis;
use crate::server::Server;
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, StatusCode, header};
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
/// 503 while this server does not know. The garbage collector deletes dependents after a wrong 404.
pub(super) fn extension_of(server: &Server, path: &str) -> Result<Option<Arc<Extension>>, Status> {
    let Some(below_apis) = path.strip_prefix("/apis/") else { return Ok(None) };
    let mut segments = below_apis.split('/');
    let Some(group) = segments.next() else { return Ok(None) };
    let Some(version) = segments.next() else { return Ok(None) };

    let is_served_here =
        || server.served().group(group).is_some_and(|group| group.version(version).is_some());
    let Some(api_services) = server.apis.aggregation.api_services() else {
        return if is_served_here() { Ok(None) } else { Err(known_apis::not_loaded()) };
    };
    if let Some(extension) = api_services.extension(group, version) {
        return Ok(Some(Arc::clone(extension)));
    }

    let is_unreadable =
        api_services.unreadable().iter().any(|name| name.split_once('.') == Some((version, group)));
    if is_unreadable && !is_served_here() {
        return Err(known_apis::unreadable(group, version));
    }
    Ok(None)
}

/// Sends the request to the extension server, and streams its response.
///
/// # Errors
/// 400 for a path that the extension server could resolve to another than the authorized one; those of a
/// failed upgrade.
pub(super) async fn proxy(
    server: Arc<Server>,
    extension: Arc<Extension>,
    request: Authorized,
) -> Result<Response, Status> {
    let received = request.received;
    let user = request.user;
    if received.info.path.split('/').any(|segment| matches!(segment, "." | "..")) {
        return Err(Status::bad_request("the path must not contain . or .."));
    }
    if !extension.is_available() && !is_available_now(&server, &extension).await {
        trace::unavailable(received.stages.tracer(), &extension);
        return Ok(response::text(503, "service unavailable\n"));
    }

    let head = &received.head;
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

    let step = trace::begin(received.stages.tracer(), &extension);
    let waiting = pintle_flowcontrol::wait_for_webhook();
    let response = extension.send(&user, forwarded).await;
    drop(waiting);
    let response = match response {
        Ok(response) => response,
        Err(why) => {
            trace::failed(step, &extension, &why);
            return Ok(response::text(503, format!("error trying to reach service: {why}\n")));
        }
    };
    trace::responded(step, response.status());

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

fn forward_upgrade(received: &HeaderMap, forwarded: &mut HeaderMap) {
    if let Some(protocol) = received.get(header::UPGRADE) {
        // Not the client's `Connection`: it could name the headers with the user, and have them removed.
        forwarded.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
        forwarded.insert(header::UPGRADE, protocol.clone());
    }
}

/// Checks again if the APIService says that it is available: a client may have seen that, and our last check
/// may be older.
async fn is_available_now(server: &Server, extension: &Extension) -> bool {
    let stored = CachedResource::new(&server.storage.cache, API_REGISTRATION_GROUP, "apiservices")
        .get("", &extension.name, Freshness::Any)
        .await;
    let Ok(Some(stored)) = stored else { return false };

    is_true(&stored, "Available") && extension.check(CHECK_INTERVAL).await.is_available()
}
