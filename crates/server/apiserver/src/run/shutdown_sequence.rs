//! Shutdown, after the delay in which load balancers find other servers: the port closes, requests finish,
//! watches end one after the other, and then all other streams.

use pintle_handlers::Server;
use pintle_transport::ShutdownPhases;
use std::time::Duration;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// Timeout for the removal of what this server has published.
const PRE_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// Waits until `requested` is cancelled, and ends all connections.
///
/// Upstream: preparedGenericAPIServer.RunWithContext
pub(super) async fn run(server: &Server, requested: &CancellationToken, phases: &ShutdownPhases) {
    requested.cancelled().await;

    // Without a delay, both may be requested at once.
    server.lifecycle.stopping.announced.cancel();
    server.lifecycle.pre_shutdown_hooks.close();
    if timeout(PRE_SHUTDOWN_TIMEOUT, server.lifecycle.pre_shutdown_hooks.wait()).await.is_err() {
        tracing::warn!("endpoint or Lease of this server not removed in time; they expire");
    }

    tracing::info!("shutdown: no more requests are accepted; open requests finish");
    // `drain` is the same token.
    server.lifecycle.stopping.begun.cancel();
    if !server.config.shutdown_send_retry_after {
        phases.close_port.cancel();
    }

    let requests = async {
        phases.requests.close();
        timeout(server.config.request_timeout, phases.requests.wait()).await.is_err()
    };
    let (timed_out, watches) = tokio::join!(requests, server.lifecycle.watches.finish());
    if timed_out || watches > 0 {
        tracing::warn!(requests = phases.requests.len(), watches, "shutdown: closing open requests");
    }

    phases.close_port.cancel();
    phases.close.cancel();
}
