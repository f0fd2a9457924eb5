//! Responds with 503 while the server does not know the objects or the Kubernetes version of its cluster.

use super::custom;
use crate::server::Server;
use pintle_context::RequestInfo;
use pintle_meta::Status;
use pintle_storage::ClusterIndex;

/// Beginnings of the paths that are no resources, but whose responses depend on the objects or on the version.
const DEPENDENT_PATHS: [&str; 4] = ["/api", "/openapi", "/version", "/debug/history"];

/// # Errors
/// 503, with the reason.
pub(super) async fn check(server: &Server, info: &RequestInfo) -> Result<(), Status> {
    if !info.is_resource && !DEPENDENT_PATHS.iter().any(|path| info.path.starts_with(path)) {
        return Ok(());
    }

    let checks = &server.storage.data_checks;
    let is_version_unknown =
        !server.config.membership.has_version_setting && checks.is_undecided(ClusterIndex::MAIN);
    if is_version_unknown && is_served_before_crds(server, info) {
        Box::pin(checks.allow_read(ClusterIndex::MAIN)).await.map_err(|error| {
            Status::service_unavailable(format!("the Kubernetes version can't be read from storage: {error}"))
        })?;
    }
    match checks.refusal() {
        Some(reason) => Err(Status::service_unavailable(&*reason)),
        None => Ok(()),
    }
}

/// All other requests get 503 at once, until the CRDs are loaded. That is after the version is known.
fn is_served_before_crds(server: &Server, info: &RequestInfo) -> bool {
    if info.is_resource {
        custom::is_built_in(&server.borrow_served(), info)
    } else {
        info.path.starts_with("/version")
    }
}
