//! The history that a member keeps for undo, in `pintle storage` and in embedded storage.

use pintle_archive::{HistoryLimits, MemberHistory, delete_history, expire_history, keep_history};
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::node::{HistoryFiles, Node};
use pintle_retry::Outage;
use pintle_wire::pintle::history::read_response::Outcome;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// Pause between the attempts to open the data directory.
const OPEN_PAUSE: Duration = Duration::from_secs(2);

/// Joins the crates `archive` and `raftstore`, which don't know each other.
#[derive(Debug)]
struct Served(Arc<MemberHistory>);

impl HistoryFiles for Served {
    fn read(&self, path: &str, offset: u64, limit: u64) -> io::Result<Option<Outcome>> {
        self.0.read(path, offset, limit)
    }
}

/// What the flags of a member say about its history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HistorySetting {
    /// No retention is set, perhaps by mistake. Existing files expire by the retention that wrote them.
    Unset,
    /// The retention is 0. Existing files are deleted.
    Off,
    On(HistoryLimits),
}

impl HistorySetting {
    pub(crate) fn new(retention: Option<Duration>, max_bytes: u64) -> HistorySetting {
        match retention {
            None => HistorySetting::Unset,
            Some(Duration::ZERO) => HistorySetting::Off,
            Some(retention) => HistorySetting::On(HistoryLimits { retention, max_bytes }),
        }
    }
}

/// Keeps the history until `stop`, or deletes it. The member must run until this returns.
pub(crate) async fn run(node: Node, setting: HistorySetting, stop: CancellationToken) {
    let following_setting = async {
        let Some(history) = stop.run_until_cancelled(open(&node)).await else { return };
        match setting {
            HistorySetting::On(limits) => keep(&node, history, limits, stop.clone()).await,
            HistorySetting::Off | HistorySetting::Unset if history.is_absent() => {}
            HistorySetting::Off => _ = stop.run_until_cancelled(delete_history(&history)).await,
            HistorySetting::Unset => {
                // Without a quorum, the operator may need these files for a restore.
                let expiring = async {
                    super::wait_for_quorum(&node).await;
                    expire_history(&history).await;
                };
                stop.run_until_cancelled(expiring).await;
            }
        }
    };

    tokio::select! {
        () = following_setting => {}
        // The data directory may have been removed, or an operator may be restoring into it.
        () = node.frozen() => {}
    }
}

/// Opens the data directory once. The member works without its history, so a failure only delays that.
async fn open(node: &Node) -> Arc<MemberHistory> {
    let mut outage = Outage::default();
    loop {
        match node.open_data_directory().await {
            Ok(data_dir) => return Arc::new(MemberHistory::new(data_dir, &node.history_directory())),
            Err(error) if outage.begin() => {
                tracing::error!(%error, "opening the data directory for the history failed; trying again");
            }
            Err(_) => {}
        }
        sleep(OPEN_PAUSE).await;
    }
}

async fn keep(node: &Node, history: Arc<MemberHistory>, limits: HistoryLimits, stop: CancellationToken) {
    node.serve_history(Arc::new(Served(Arc::clone(&history))));
    if stop.run_until_cancelled(super::wait_for_quorum(node)).await.is_none() {
        return;
    }

    let storage = Arc::new(Embedded::new(node.clone()));
    let owner = node.clone();
    let make_room = Arc::new(move |bytes| owner.make_room_for_history(bytes));
    keep_history(history, storage, limits, make_room, stop).await;
}
