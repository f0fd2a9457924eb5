//! Start and graceful shutdown of a server.

mod start_hooks;
mod watch_termination;

pub use start_hooks::StartHook;
pub(crate) use watch_termination::OpenWatch;

use start_hooks::StartHooks;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use watch_termination::WatchTermination;

/// How far a server has started or stopped.
pub struct Lifecycle {
    /// Time at which this server started.
    pub started: Instant,
    /// Work that this server does once after its start.
    pub start_hooks: StartHooks,
    /// Phases of the shutdown, for requests and loops that end with one.
    pub stopping: ShutdownSignals,
    /// Tasks that undo what a running server has published, such as its endpoint. They start when the
    /// shutdown is announced. Requests are served until they have ended.
    pub pre_shutdown_hooks: TaskTracker,
    /// Ends the open watches at shutdown, spread over the grace period.
    pub watches: WatchTermination,
}

/// Shutdown signals for an API server.
#[derive(Clone, Debug, Default)]
pub struct ShutdownSignals {
    /// First step: `/readyz` fails, so that load balancers use other servers. All requests are still served.
    pub announced: CancellationToken,
    /// Second step: no new connections are accepted, watches end, and requests in flight finish.
    pub begun: CancellationToken,
}

impl Lifecycle {
    /// A server that starts now. On shutdown, its watches end over `watch_grace_period`.
    pub fn new(stopping: ShutdownSignals, watch_grace_period: Duration) -> Lifecycle {
        Lifecycle {
            started: Instant::now(),
            start_hooks: StartHooks::default(),
            watches: WatchTermination::new(watch_grace_period, stopping.begun.clone()),
            stopping,
            pre_shutdown_hooks: TaskTracker::new(),
        }
    }
}
