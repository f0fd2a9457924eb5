//! The two steps of a graceful shutdown.

use tokio_util::sync::CancellationToken;

/// Shutdown signals for an API server.
#[derive(Clone, Debug, Default)]
pub struct ShutdownSignals {
    /// First step: `/readyz` fails, so that load balancers use other servers. All requests are still served.
    pub announced: CancellationToken,
    /// Second step: no new connections are accepted, watches end, and requests in flight finish.
    pub begun: CancellationToken,
}
