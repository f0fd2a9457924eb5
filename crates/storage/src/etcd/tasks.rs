//! Background tasks of a client.

use parking_lot::Mutex;
use tokio::task::JoinSet;

/// Aborts its tasks when it is dropped.
#[derive(Debug, Default)]
pub(super) struct Tasks(Mutex<JoinSet<()>>);

impl Tasks {
    /// Spawns a task in the current runtime.
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.0.lock();
        // The set keeps each task that has ended until it is joined.
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task);
    }
}
