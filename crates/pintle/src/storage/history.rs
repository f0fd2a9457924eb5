//! The history that a member keeps for undo, in `pintle storage` and in embedded storage.

use pintle_archive::{HistoryLimits, keep_history};
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::node::Node;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Keeps the history until `stop`, unless its retention is zero. The member must run until this returns.
pub(crate) async fn keep(node: Node, limits: HistoryLimits, stop: CancellationToken) {
    let directory = node.history_directory();
    if limits.retention.is_zero() {
        if directory.exists() {
            tracing::warn!(
                directory = %directory.display(),
                "history is off, and its files no longer expire; `pintle ctl defrag --purge-history` deletes them"
            );
        }
        return;
    }

    node.serve_history();
    if stop.run_until_cancelled(super::wait_for_quorum(&node)).await.is_none() {
        return;
    }

    let storage = Arc::new(Embedded::new(node.clone()));
    let measured = node.clone();
    let spare_bytes = Arc::new(move || measured.spare_bytes());
    tokio::select! {
        () = keep_history(directory, storage, limits, spare_bytes, stop) => {}
        // The data directory may have been removed, or an operator may be restoring into it.
        () = node.frozen() => {}
    }
}
