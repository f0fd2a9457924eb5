//! Connections after an HTTP upgrade: exec, attach, port-forward and other streams.

use super::Response;
use parking_lot::Mutex;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Time in which a connection can end cleanly after the server has stopped.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

/// Tasks of the upgraded connections of a server. They end when the server stops.
#[derive(Clone, Debug, Default)]
pub struct UpgradedConnections {
    tasks: TaskTracker,
    stop: CancellationToken,
}

/// Extension of the response that upgrades a connection.
#[derive(Clone, Default)]
pub struct UpgradedConnection(Arc<Mutex<Vec<Box<dyn Send>>>>);

impl UpgradedConnections {
    /// Creates the set. Its connections run in `tasks` until a moment after `stop` is cancelled.
    pub fn new(tasks: &TaskTracker, stop: &CancellationToken) -> UpgradedConnections {
        UpgradedConnections { tasks: tasks.clone(), stop: stop.clone() }
    }

    /// Spawns the task that serves a connection, and returns the response that upgrades it, with the extension
    /// [`UpgradedConnection`].
    pub fn serve(
        &self,
        mut response: Response,
        connection: impl Future<Output = ()> + Send + 'static,
    ) -> Response {
        let stop = self.stop.clone();
        let open = UpgradedConnection::default();
        response.extensions_mut().insert(open.clone());

        self.tasks.spawn(async move {
            let overdue = async {
                stop.cancelled().await;
                sleep(STOP_TIMEOUT).await;
            };
            tokio::select! {
                () = connection => {}
                () = overdue => {}
            }
            drop(open);
        });
        response
    }
}

impl UpgradedConnection {
    /// Keeps `value` until the connection is closed, and drops it then.
    pub fn keep(self, value: Box<dyn Send>) {
        self.0.lock().push(value);
    }
}

impl fmt::Debug for UpgradedConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("UpgradedConnection")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::response;
    use tokio::sync::oneshot;

    #[tokio::test]
    async fn value_is_kept_until_the_connection_is_closed() {
        let connections = UpgradedConnections::default();
        let (close, closed) = oneshot::channel::<()>();
        let mut response = connections.serve(response::text(101, ""), async { drop(closed.await) });
        let (kept, dropped) = oneshot::channel::<()>();
        response.extensions_mut().remove::<UpgradedConnection>().unwrap().keep(Box::new(kept));

        tokio::pin!(dropped);
        tokio::select! {
            biased;
            _ = &mut dropped => panic!("the connection is open"),
            () = tokio::task::yield_now() => {}
        }

        drop(close);
        assert!(dropped.await.is_err());
    }
}
