//! Flags and options of a simulated member.

use super::wall_time;
use crate::network::{Address, url};
use pintle_raftstore::node::{Options, ResourceLimits};
use pintle_raftstore::raft::RaftTimeouts;
use pintle_raftstore::{log, store};
use pintle_storage::Limits;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

/// Raft timeouts, shorter than in production so that a run contains more elections.
pub(crate) const RAFT_TIMEOUTS: RaftTimeouts =
    RaftTimeouts { heartbeat: Duration::from_millis(50), election: Duration::from_millis(300) };

/// Maximum size of a log record: so small that one command often needs several records.
pub(crate) const BATCH_BYTES: usize = 1000;

/// Time between two passes of the scrub, in microseconds.
pub(crate) const SCRUB_REST: u64 = 400_000;

/// Flags of a member.
#[derive(Clone, Debug, Default)]
pub(crate) struct Flags {
    /// `--initial-cluster`.
    pub(crate) members: Vec<Address>,
    /// Whether the member joins an existing cluster.
    pub(crate) existing: bool,
    /// `--initial-cluster-token`.
    pub(crate) token: String,
}

impl Flags {
    /// Flags of an initial member.
    pub(crate) fn initial(members: Vec<Address>) -> Flags {
        Flags { members, existing: false, token: "simulation".to_owned() }
    }

    /// Flags of a member that was added.
    pub(crate) fn added(members: Vec<Address>) -> Flags {
        Flags { existing: true, ..Flags::initial(members) }
    }

    /// Whether these are the flags of the only initial member.
    pub(crate) fn is_founder(&self) -> bool {
        self.members.len() == 1 && !self.existing
    }

    /// Peer URLs of the members, by name.
    pub(crate) fn peer_urls(&self) -> BTreeMap<String, Vec<String>> {
        self.members.iter().map(|address| (address.to_string(), vec![url(*address)])).collect()
    }

    /// Options with limits so small that every run exceeds them. `scale` multiplies those in bytes.
    pub(crate) fn options(&self, address: Address, timeouts: RaftTimeouts, scale: u64) -> Options {
        let factor = scale as usize;
        let store = store::MemoryLimits {
            recent_bytes: 6000 * factor,
            unwritten_bytes: 6000 * factor,
            cached_bytes: 8000 * factor,
            write_after: Duration::from_millis(100),
            write_bytes: 1500 * factor,
            shares_values: false,
        };
        let log = log::Options {
            segment_bytes: 8000 * scale,
            cached_bytes: 4000 * factor,
            batch_bytes: BATCH_BYTES * factor,
            queue: 1024,
        };
        let resource_limits = ResourceLimits {
            store,
            log,
            cache_bytes: 0,
            log_bytes: 8000 * scale,
            reserve_bytes: 1,
            quota_bytes: 0,
            corrupt_check_interval: Some(Duration::from_secs(10)),
            scrub_rest: Duration::from_micros(SCRUB_REST * scale),
            lease_checkpoint_interval: Duration::from_millis(400),
            max_cluster_version: None,
        };

        Options {
            directory: PathBuf::new(),
            name: address.to_string(),
            members: self.peer_urls(),
            existing: self.existing,
            token: self.token.clone(),
            is_disposable: false,
            replaces_lost_member: false,
            is_restarted: false,
            timeouts,
            limits: Limits::default(),
            resource_limits,
            since_epoch: wall_time,
        }
    }
}
