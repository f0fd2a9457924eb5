//! Signals by which the client connections of a server end when it stops.

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Shutdown signals for all connections, in their order.
#[derive(Clone, Debug, Default)]
pub struct ShutdownPhases {
    /// The server is about to stop. HTTP/1.1 connections close after their next response: a client could send a request
    /// just when an idle one is closed.
    pub announced: CancellationToken,
    /// Connections drain: clients get GOAWAY over HTTP/2, and open another one. Open requests continue.
    pub drain: CancellationToken,
    /// The port closes.
    pub close_port: CancellationToken,
    /// All connections are closed, after a moment for sent responses to arrive.
    pub close: CancellationToken,
    /// Open requests that are not long-running.
    pub requests: TaskTracker,
}
