//! Background task that revokes expired leases. Writes revoke them too; the task is needed when there are none.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::sleep_until;

use super::shared::Shared;

#[derive(Debug, Default)]
pub(super) struct LeaseExpiry {
    /// At most one task, aborted when it is dropped.
    task: Mutex<JoinSet<()>>,
    granted: Arc<Notify>,
}

impl LeaseExpiry {
    /// Wakes or starts the task, because the new lease may be the next to expire.
    pub(super) fn lease_granted(&self, shared: &Arc<Shared>) {
        self.granted.notify_one();

        let mut task = self.task.lock();
        // A task ends with its runtime.
        while task.try_join_next().is_some() {}
        if task.is_empty() {
            task.spawn(revoke_when_due(Arc::clone(shared), Arc::clone(&self.granted)));
        }
    }
}

async fn revoke_when_due(shared: Arc<Shared>, granted: Arc<Notify>) {
    loop {
        let next = shared.state.read().leases.next_deadline();
        match next {
            None => granted.notified().await,
            Some(deadline) => tokio::select! {
                // Each write revokes the expired leases first, so an empty one suffices.
                () = sleep_until(deadline) => shared.write(|_, _| ()),
                () = granted.notified() => {}
            },
        }
    }
}
