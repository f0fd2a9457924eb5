//! axum's router of all paths that are not those of a resource. It gets only authorized requests.
//!
//! Handlers check the method themselves: axum's 405 has an `Allow` header and no Status, unlike that of
//! kube-apiserver.

use super::connect::backend_response::streamed;
use super::known_apis::KnownApis;
use super::{
    debug_encryption, debug_flags, debug_pprof, debug_webhooks, discovery, health, issuer, metrics,
    not_found, openapi, status_pages, ui, version,
};
use crate::request::respond;
use crate::server::Server;
use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::routing::{MethodRouter, any};
use futures_util::future::BoxFuture;
use http::header;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use pintle_auth::{Authorized, OPENID_CONFIGURATION_PATH, OPENID_KEYS_PATH};
use pintle_context::UI_PATH;
use pintle_meta::value::to_pretty_json;
use pintle_meta::{Status, Value};
use pintle_transport::{Response, response};
use std::sync::{Arc, LazyLock};
use tower_service::Service;

/// Bytes of a path that are escaped for the router: all that no route contains.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-');
/// Number of bytes of a path that choose its route. A whole path may be too long for `http::Uri`.
const ROUTED_MAX: usize = 256;

static ROUTER: LazyLock<Router> = LazyLock::new(|| {
    let flow_control = percent_encode(super::debug_flow_control::PATH.as_bytes(), ESCAPED).to_string();
    let mut router = Router::new()
        .route("/", handler(list_paths))
        .route("/index.html", handler(list_paths))
        .merge(subtree("/version", handler(version::respond)))
        .merge(subtree("/api", handler(discovery::respond)))
        .merge(subtree("/apis", handler(discovery::respond)))
        .merge(subtree(&flow_control, handler(super::debug_flow_control::respond)))
        .route("/openapi/v2", handler(openapi::v2))
        .merge(subtree("/openapi/v3", handler(openapi::v3)))
        .merge(subtree(OPENID_CONFIGURATION_PATH, handler(issuer::respond)))
        .merge(subtree(OPENID_KEYS_PATH, handler(issuer::respond)))
        .route("/metrics", handler(metrics::respond))
        .route(metrics::SLIS_PATH, handler(metrics::respond))
        .route(status_pages::STATUSZ.path, handler(status_pages::statusz))
        .route(status_pages::FLAGZ.path, handler(status_pages::flagz))
        .merge(subtree(pintle_profiling::PPROF_PATH, handler(debug_pprof::respond)))
        .merge(subtree("/debug/flags", handler(debug_flags::respond)))
        .route("/debug/admission/webhooks", handler(debug_webhooks::respond))
        .route("/debug/copy", handler(super::debug_copy::respond))
        .route("/debug/faults", handler(super::debug_faults::respond))
        .route("/debug/top", handler(super::top::respond))
        .route("/debug/history", handler(super::history::respond))
        .route("/debug/encryption", handler(debug_encryption::respond))
        .route(pintle_context::TRACE_PATH, handler(super::debug_trace::respond))
        .route(UI_PATH, handler(ui::respond))
        .route(&format!("{UI_PATH}{{*file}}"), handler(ui::respond))
        .fallback(handler(async |_, _| Ok(not_found())));

    for path in health::PATHS {
        let checks = handler(move |server, request| health::respond(server, request, path));
        router = router.merge(subtree(path, checks));
    }
    router
});

/// Arguments of a handler. They pass through axum as an extension of an otherwise empty request.
struct Arguments {
    server: Arc<Server>,
    request: Authorized,
}

/// Responds to a non-resource path.
pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Response {
    // The route follows from the decoded path, which is the one that was authorized.
    let path = request.received.info.path.as_bytes();
    let escaped = percent_encode(&path[..path.len().min(ROUTED_MAX)], ESCAPED).to_string();
    let routed = Request::get(escaped).extension(Arc::new(Arguments { server, request })).body(Body::empty());
    // CONNECT and the target `*` have no path.
    let Ok(routed) = routed else { return not_found() };

    let Ok(mut response) = ROUTER.clone().call(routed).await;
    // axum has set it, but the body may still be compressed.
    response.headers_mut().remove(header::CONTENT_LENGTH);
    response.map(streamed)
}

/// Routes `path` and all paths below it.
fn subtree(path: &str, handler: MethodRouter) -> Router {
    Router::new()
        .route(path, handler.clone())
        .route(&format!("{path}/"), handler.clone())
        .route(&format!("{path}/{{*rest}}"), handler)
}

/// Routes all methods to `respond`. Its type is erased, so that axum's generic code is compiled once.
fn handler<F>(respond: impl Fn(Arc<Server>, Authorized) -> F + Send + Sync + 'static) -> MethodRouter
where
    F: Future<Output = Result<Response, Status>> + Send + 'static,
{
    erased_handler(Arc::new(move |Arguments { server, request }| Box::pin(respond(server, request))))
}

type ErasedHandler = dyn Fn(Arguments) -> BoxFuture<'static, Result<Response, Status>> + Send + Sync;

fn erased_handler(handler: Arc<ErasedHandler>) -> MethodRouter {
    any(move |mut routed: Request| async move {
        let arguments = routed.extensions_mut().remove().and_then(Arc::<Arguments>::into_inner);
        let arguments = arguments.expect("`respond` adds the arguments, and keeps no reference");

        let head = Arc::clone(&arguments.request.received.head);
        handler(arguments).await.unwrap_or_else(|status| respond::status(&head, status))
    })
}

/// Paths that every server has, besides those of health checks.
const FIXED_PATHS: [&str; 9] = [
    "/api",
    "/apis",
    "/apis/",
    "/metrics",
    super::metrics::SLIS_PATH,
    "/openapi/v2",
    "/openapi/v3",
    "/openapi/v3/",
    "/version",
];

/// Responds to `/` with the list of all paths.
async fn list_paths(server: Arc<Server>, _: Authorized) -> Result<Response, Status> {
    let mut paths = Vec::from(FIXED_PATHS.map(str::to_owned));
    paths.extend(api_paths(&KnownApis::of(&server)?));
    paths.extend(super::health::paths(&server));
    paths.extend(super::issuer::paths(&server));
    paths.extend(super::status_pages::paths(&server).map(str::to_owned));
    paths.sort();
    paths.dedup();

    let document = Value::from([("paths", paths.into_iter().map(Value::from).collect())]);
    Ok(response::bytes(200, "application/json", to_pretty_json(&document)))
}

/// Paths of all groups and versions, also those of extension servers.
fn api_paths(apis: &KnownApis) -> Vec<String> {
    let mut paths = Vec::new();
    for group in apis.served.published_groups() {
        let base = if group.name.is_empty() { "/api".to_owned() } else { format!("/apis/{}", group.name) };
        paths.extend(group.versions.iter().map(|version| format!("{base}/{}", version.version)));
        paths.push(base);
    }

    for extension in apis.api_services.extensions() {
        paths.push(format!("/apis/{}", extension.group));
        paths.push(extension.path());
    }
    paths
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_paths_below_the_prefix_match() {
        let mut router = subtree("/flags", any(async || ()));
        for (path, code) in
            [("/flags", 200), ("/flags/", 200), ("/flags/v", 200), ("/flagsx", 404), ("/", 404)]
        {
            let Ok(response) = router.call(Request::get(path).body(Body::empty()).unwrap()).await;
            assert_eq!(response.status(), code, "{path}");
        }
    }
}
