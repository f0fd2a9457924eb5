//! `/`: list of all paths.

use super::known_apis::KnownApis;
use crate::server::Server;
use pintle_auth::Authorized;
use pintle_meta::value::to_pretty_json;
use pintle_meta::{Status, Value};
use pintle_transport::{Response, response};
use std::sync::Arc;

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

pub(super) async fn list_paths(server: Arc<Server>, _: Authorized) -> Result<Response, Status> {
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
