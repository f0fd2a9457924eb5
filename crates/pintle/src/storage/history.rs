//! The history that a member keeps for undo, in `pintle storage` and in embedded storage.

use pintle_archive::{HistoryDirectory, HistoryLimits, keep_history};
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::node::{HistoryFiles, Node};
use pintle_wire::pintle::history::read_response::Outcome;
use std::io;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Joins the crates `archive` and `raftstore`, which don't know each other.
#[derive(Debug)]
struct Served(Arc<HistoryDirectory>);

impl HistoryFiles for Served {
    fn read(&self, path: &str, offset: u64, limit: u64) -> io::Result<Option<Outcome>> {
        self.0.read(path, offset, limit)
    }
}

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

    let directory = Arc::new(HistoryDirectory::new(&directory));
    node.serve_history(Arc::new(Served(Arc::clone(&directory))));
    if stop.run_until_cancelled(super::wait_for_quorum(&node)).await.is_none() {
        return;
    }

    let storage = Arc::new(Embedded::new(node.clone()));
    let owner = node.clone();
    let make_room = Arc::new(move |bytes| owner.make_room_for_history(bytes));
    tokio::select! {
        () = keep_history(directory, storage, limits, make_room, stop) => {}
        // The data directory may have been removed, or an operator may be restoring into it.
        () = node.frozen() => {}
    }
}
