//! Notifications of changes to the vote, state, leader and membership of this member.
//!
//! openraft's server metrics also have the time of the last message from the leader. So each message would wake all
//! that wait for a role, among them every forwarded request.

use super::types::{Config, Runtime};
use openraft::AsyncRuntime;
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::alias::WatchReceiverOf;
use tokio::sync::watch;

/// Returns a receiver that is notified after the other fields of `metrics` have changed. It closes when they do.
pub(super) fn role_changes(
    mut metrics: WatchReceiverOf<Config, RaftServerMetrics<Config>>,
) -> watch::Receiver<()> {
    let (sender, receiver) = watch::channel(());
    let mut known = role(&metrics.borrow_watched());

    // The task ends with openraft, like the tasks of openraft itself.
    drop(Runtime::spawn(async move {
        while metrics.changed().await.is_ok() {
            let current = role(&metrics.borrow_watched());
            if current != known {
                known = current;
                sender.send_replace(());
            }
        }
    }));
    receiver
}

fn role(metrics: &RaftServerMetrics<Config>) -> RaftServerMetrics<Config> {
    RaftServerMetrics { last_leader_contact: None, ..metrics.clone() }
}
