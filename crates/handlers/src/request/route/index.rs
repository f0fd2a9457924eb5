//! `/`: list of all paths.

use crate::server::Server;
use pintle_auth::Authorized;
use pintle_meta::value::to_pretty_json;
use pintle_meta::{Status, Value};
use pintle_transport::{Response, response};
use std::sync::Arc;

/// Responds to `/`.
pub(super) async fn respond(server: Arc<Server>, _: Authorized) -> Result<Response, Status> {
    let mut paths: Vec<String> =
        ["/api", "/apis", "/apis/", "/openapi/v2", "/openapi/v3", "/openapi/v3/", "/version"]
            .map(str::to_owned)
            .into();
    let served = server.served();
    for group in served.groups() {
        let base = if group.name.is_empty() { "/api".to_owned() } else { format!("/apis/{}", group.name) };
        if !group.name.is_empty() {
            paths.push(base.clone());
        }
        paths.extend(group.versions.iter().map(|version| format!("{base}/{}", version.version)));
    }
    for extension in server.aggregation.extensions() {
        paths.extend([format!("/apis/{}", extension.group), extension.path()]);
    }
    paths.extend(super::health::paths(&server));
    paths.extend(["/metrics", super::metrics::SLIS_PATH].map(str::to_owned));
    paths.extend(super::issuer::paths(&server));
    paths.extend(super::status_pages::paths(&server).map(str::to_owned));
    paths.sort();
    paths.dedup();
    let paths: Value = paths.into_iter().map(Value::from).collect();
    Ok(response::bytes(200, "application/json", to_pretty_json(&Value::from([("paths", paths)]))))
}
