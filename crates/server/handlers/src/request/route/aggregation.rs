//! Proxies authorized requests to extension API servers, with the user in headers.
//!
//! Upstream: apiserver.proxyHandler

mod trace;

use super::connect::proxied_watch;
use super::{front_proxy, known_apis};
use crate::request::termination::GIVEN_UP;
use crate::server::Server;
use metrics::histogram;
use pintle_auth::Authorized;
use pintle_catalog::custom::is_true;
use pintle_meta::Status;
use pintle_resources::{API_REGISTRATION_GROUP, CachedResource, Extension};
use pintle_transport::{Response, response};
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

/// Sends the request to the extension server, and streams its response. As in kube-apiserver, it is not in
/// `apiserver_request_total`, so it has a metric of its own.
///
/// # Errors
/// Those of [`front_proxy::request`] and [`proxied_watch::response`].
pub(super) async fn proxy(
    server: Arc<Server>,
    extension: Arc<Extension>,
    request: Authorized,
) -> Result<Response, Status> {
    pintle_calls::measure(forward(server, &extension, request), |outcome, duration| {
        let code = match outcome {
            Some(Ok(response)) => response.status().as_u16(),
            Some(Err(status)) => status.code,
            None => GIVEN_UP,
        };
        let labels = [("code", code.to_string()), ("name", extension.name.to_string())];
        histogram!("pintle_extension_request_duration_seconds", &labels).record(duration);
    })
    .await
}

async fn forward(
    server: Arc<Server>,
    extension: &Extension,
    request: Authorized,
) -> Result<Response, Status> {
    let stages = Arc::clone(&request.received.stages);
    let access = server.access.authorization.open_watch(&request);
    let (forwarded, client) = front_proxy::request(&server, *request.received)?;
    if !extension.is_available() && !is_available_now(&server, extension).await {
        trace::unavailable(stages.tracer(), extension);
        return Ok(response::text(503, "service unavailable\n"));
    }

    let step = trace::begin(stages.tracer(), extension);
    let waiting = pintle_flowcontrol::wait_for_webhook();
    let response = extension.send(&request.user, forwarded).await;
    drop(waiting);
    let response = match response {
        Ok(response) => response,
        Err(why) => {
            trace::failed(step, extension, &why);
            return Ok(response::text(503, format!("error trying to reach service: {why}\n")));
        }
    };
    trace::responded(step, response.status());

    proxied_watch::response(&server, access, client, response)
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
