//! `--enable-pprof`: profiles at `/debug/pprof` of the client URLs. As in etcd, every client may read them.

use super::health;
use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use axum::routing::any;
use pintle_profiling::PPROF_PATH;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;

/// Adds the profiles to the gRPC services of a client URL. `leaving` ends a running one, which would delay the
/// shutdown.
pub(super) fn beside(services: Routes, leaving: CancellationToken) -> Routes {
    let pages = Router::new()
        .route(PPROF_PATH, any(respond))
        .route(&format!("{PPROF_PATH}/"), any(respond))
        .route(&format!("{PPROF_PATH}/{{*name}}"), any(respond));
    health::add(services, pages.with_state(leaving))
}

async fn respond(State(leaving): State<CancellationToken>, uri: Uri) -> Response {
    let query = uri.query().unwrap_or_default();
    pintle_profiling::respond(uri.path(), query, leaving.cancelled()).await.map(Body::from)
}
