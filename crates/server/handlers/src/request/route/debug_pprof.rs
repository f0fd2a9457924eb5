//! `/debug/pprof`: CPU and heap profiles of this process.
//!
//! Upstream: routes.Profiling

use super::not_found;
use crate::server::Server;
use pintle_auth::Authorized;
use pintle_meta::Status;
use pintle_transport::{Response, response};
use std::sync::Arc;

/// Responds to a path below `/debug/pprof`. With `--profiling=false` there is none.
pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    if !server.config.serving.profiling {
        return Ok(not_found());
    }

    let path = request.received.info.path.as_str();
    let query = request.received.head.uri.query().unwrap_or_default();
    let page = pintle_profiling::respond(path, query, server.lifecycle.stopping.begun.cancelled()).await;
    Ok(page.map(response::whole))
}
