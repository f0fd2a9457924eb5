//! Stop of a member: its tasks and consensus, then the store, and then the data directory.

use super::{FatalError, Inner, Node};
use crate::executor;
use std::sync::Arc;

impl Node {
    /// Stops consensus, writes pending data, and closes the data directory. Long work, such as a hash, a backup or a
    /// snapshot, is cancelled.
    ///
    /// When this returns, the member no longer touches its files, and another one can start in the directory. Requests to
    /// the remaining clones of the handle fail.
    pub async fn stop(&self) {
        self.end_streams();
        self.stop.cancel();
        self.inner.leader_lost.send_replace(true);

        self.inner.consensus.stop().await;
        self.tasks.close();
        self.tasks.wait().await;

        // A second caller waits for the first one.
        self.inner.closed.get_or_init(|| self.inner.close()).await;
    }
}

impl Inner {
    async fn close(self: &Arc<Self>) {
        if self.is_frozen() && self.fatal_error.borrow().is_none() {
            // A signal has come before the member could restart by itself.
            self.save().await;
        }
        self.fail(FatalError::Consensus("consensus has stopped".to_owned()));

        // The missing records are applied again from the log.
        let store = Arc::clone(&self.store);
        match executor::blocking(move || store.close()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::warn!(%error, "can't flush the state database; the next start uses the log")
            }
            Err(error) => {
                tracing::error!(%error, "can't close the state database; the next start uses the log")
            }
        }

        // In a task of its own, so that the directory is released even if the store has panicked.
        let gate = Arc::clone(&self.gate);
        if let Err(error) = executor::blocking(move || gate.close()).await {
            tracing::error!(%error, "can't close the data directory; it may stay locked until this process ends");
        }
    }
}
