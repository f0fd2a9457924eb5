//! The cluster after the last fault, and after a restore.

use super::run::Workload;
use super::{SECOND, Simulation};
use crate::checks::{FinalState, Revisions};
use crate::host::MEMBERS;
use crate::observations::{Keys, Version};
use bytes::Bytes;
use pintle_raftstore::node::Node;
use pintle_wire::etcdserverpb::{DeleteRangeRequest, RangeRequest};

/// Timeout for the cluster to recover after the last fault.
const RECOVERY_TIMEOUT: u64 = 60 * SECOND;
/// Interval at which a condition is checked.
const POLL_INTERVAL: u64 = SECOND / 10;

/// Start of the range of all keys.
const KEYS_START: Bytes = Bytes::from_static(b"/");
/// End of the range of all keys.
const KEYS_END: Bytes = Bytes::from_static(b"0");

impl Simulation {
    /// Waits until the clients have ended, all members run and agree, and all events were delivered.
    pub(super) fn await_recovery(&mut self, workload: &Workload) {
        self.pending.lock().makes_random_changes = false;
        self.run_until("the cluster did not recover", |simulation| {
            let is_done =
                |node: &Node| node.revision() == workload.delivered() && node.store().leases().is_empty();
            !workload.has_clients() && simulation.is_settled() && simulation.nodes().all(is_done)
        });
    }

    /// Restores all members, compares them with the history at the revision of the backup, and deletes all
    /// keys. Returns the revision after that; `None` if there is no backup, or after a violation.
    pub(super) fn restore_and_clear(&mut self, history: &Revisions) -> Option<u64> {
        let restored = self.restore()?;
        self.run_until("the restored cluster did not start", Simulation::is_settled);

        let expected = history.keys_at(restored.backed_up);
        for address in 0..MEMBERS {
            let node = self.hosts[address].node()?;
            let found = keys(node, restored.revision);
            if found.as_ref().ok() != expected.as_ref() {
                let violation = format!("node {address} was restored with {found:?} instead of {expected:?}");
                self.violations.push(violation);
            }
            if keys(node, restored.backed_up).is_ok() {
                self.violations.push(format!("node {address} serves a revision from before the restore"));
            }
        }

        let up = self.net.up(0)?;
        let deleting = up.runtime.spawn(async move {
            let all = DeleteRangeRequest { key: KEYS_START, range_end: KEYS_END, ..Default::default() };
            while up.node.delete_range(all.clone()).await.is_err() {
                tokio::time::sleep(std::time::Duration::from_micros(POLL_INTERVAL)).await;
            }
        });
        self.run_until("the restored cluster accepts no write", |simulation| {
            deleting.is_finished() && simulation.is_settled()
        });
        if !self.violations.is_empty() {
            return None;
        }

        self.nodes().next().map(Node::revision)
    }

    pub(super) fn run_until(&mut self, failure: &str, is_done: impl Fn(&Simulation) -> bool) {
        let deadline = self.net.now() + RECOVERY_TIMEOUT;
        while self.violations.is_empty() {
            self.step();
            if self.net.now().is_multiple_of(POLL_INTERVAL) && is_done(self) {
                return;
            }
            if self.net.now() > deadline {
                self.violations.push(format!("{failure}: {}", self.describe_nodes()));
            }
        }
    }

    /// Whether nothing is being repaired, and all members run, have the same leader and have applied the same
    /// entries.
    pub(super) fn is_settled(&self) -> bool {
        let is_starting = self.hosts.iter().any(|host| host.restart_at.is_some())
            || self.nodes().count() < self.running().len();
        if is_starting || !self.pending.lock().is_idle() || self.active.data_loss.is_in_progress() {
            return false;
        }

        if !self.nodes().all(Node::is_in_raft) {
            return false;
        }

        let Some(first) = self.nodes().next() else { return false };
        let Some(leader) = first.leadership().leader else { return false };
        self.running().into_iter().all(|address| self.hosts[address].leader_in_contact() == Some(leader))
            && self.nodes().all(|node| node.store().applied() == first.store().applied())
    }

    /// State of all members, for error messages.
    pub(super) fn describe_nodes(&self) -> String {
        let hosts = self.running().into_iter().map(|address| match self.hosts[address].node() {
            None => format!("{address} is starting"),
            Some(node) => format!(
                "{address} ({:x}): {:x?}, voters {:x?}, {:?}, revision {}, leases {}, recovery {:?}",
                node.identity().member,
                node.leadership(),
                node.voter_sets(),
                node.progress(),
                node.revision(),
                node.store().leases().len(),
                node.recovery_status()
            ),
        });
        format!("{:#?}; {:x?}", hosts.collect::<Vec<_>>(), self.pending.lock())
    }

    /// Compares the contents of all members, and checks that no removed member is still in the cluster.
    pub(super) fn check_members(&mut self) {
        for address in self.running() {
            self.check_node(address, true);
            let Some(node) = self.hosts[address].node() else { continue };
            for member in node.introduce_for_peer().members {
                if self.removed_members.contains(&member.id) {
                    self.violations.push(format!("{:x} was removed, but is still a member", member.id));
                }
            }
        }
    }

    /// Final state, read from any member.
    pub(super) fn final_state(&mut self) -> FinalState {
        let Some(node) = self.nodes().next().cloned() else { return FinalState::default() };
        let keys = keys(&node, node.revision()).unwrap_or_else(|error| {
            self.violations.push(format!("the final state can't be read: {error}"));
            Keys::new()
        });
        FinalState { revision: node.revision(), compacted: node.compacted(), keys }
    }
}

/// Reads all keys of a member at a revision.
fn keys(node: &Node, revision: u64) -> Result<Keys, pintle_raftstore::store::ReadError> {
    let revision = revision.cast_signed();
    let request = RangeRequest { key: KEYS_START, range_end: KEYS_END, revision, ..RangeRequest::default() };
    let found = node.store().range(&request)?;
    Ok(found.kvs.iter().map(|kv| (kv.key.clone(), Version::of_wire(kv))).collect())
}
