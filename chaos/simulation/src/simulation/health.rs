//! Decides from the injected faults whether Raft must make progress: a majority of the voters is healthy, and
//! its members reach each other in both directions. Then it checks that the cluster does.

use super::{HOSTS, SECOND, Simulation};
use crate::clients::Records;
use crate::network::Address;
use pintle_chaos::bounds::STORAGE_FAILOVER;
use pintle_raftstore::executor::{Device, Speed};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

/// [`STORAGE_FAILOVER`] in microseconds.
pub(crate) const PROGRESS_WITHIN: u64 = STORAGE_FAILOVER.as_secs() * SECOND;

/// Interval of measurements. No fault is shorter.
const MEASURED_EVERY: u64 = SECOND / 25;
/// Interval of checks of progress.
const CHECKED_EVERY: u64 = SECOND / 10;

/// Result of the last measurement.
#[derive(Debug, Default)]
pub(super) struct Health {
    /// Members of the healthy majority, with the time since which each has been in it.
    members: BTreeMap<Address, u64>,
    /// Time since which the same members have been a healthy majority.
    since: Option<u64>,
}

impl Simulation {
    /// Time since which a healthy majority has existed without interruption; `None` if there is none. A disk
    /// that begins to hang interrupts it, because it may be the disk of a new leader.
    pub(crate) fn healthy_since(&self) -> Option<u64> {
        let hangs = self.hosts.iter().filter_map(|host| host.hung_since);
        Some(hangs.fold(self.health.since?, u64::max))
    }

    /// Whether a healthy majority has existed for [`PROGRESS_WITHIN`].
    pub(super) fn has_healthy_majority(&self) -> bool {
        self.healthy_since().is_some_and(|since| since + PROGRESS_WITHIN <= self.net.now())
    }

    /// Members of the healthy majority.
    pub(super) fn healthy_members(&self) -> Vec<Address> {
        self.health.members.keys().copied().collect()
    }

    pub(super) fn measure_health(&mut self) {
        let now = self.net.now();
        if !now.is_multiple_of(MEASURED_EVERY) {
            return;
        }

        let majority = self.healthy_groups().into_iter().find(|group| self.is_majority(group));
        let since = |address| (address, self.health.members.get(&address).copied().unwrap_or(now));
        let members: BTreeMap<Address, u64> = majority.into_iter().flatten().map(since).collect();

        let was_majority = |time: &u64| {
            let present = members.iter().filter(|(_, since)| *since <= time).map(|(address, _)| *address);
            self.is_majority(&present.collect::<Vec<_>>())
        };
        let since = members.values().copied().filter(was_majority).min();
        self.health = Health { members, since };
    }

    /// Healthy members, grouped by their side of all partitions.
    fn healthy_groups(&self) -> Vec<Vec<Address>> {
        if self.active.is_network_poor {
            return Vec::new();
        }

        let mut groups: BTreeMap<Vec<bool>, Vec<Address>> = BTreeMap::new();
        for address in (0..HOSTS).filter(|address| self.is_healthy(*address)) {
            let sides = self.active.isolated.iter().map(|side| side.contains(&address)).collect();
            groups.entry(sides).or_default().push(address);
        }
        groups.into_values().collect()
    }

    /// A member that has lost data is not healthy, even while it runs.
    fn is_healthy(&self, address: Address) -> bool {
        self.hosts[address].is_healthy()
            && !self.active.muted.contains(&address)
            && !self.active.data_loss.affects(address)
    }

    /// Whether these members are a majority of every set of voters that one of them knows.
    fn is_majority(&self, group: &[Address]) -> bool {
        let nodes = || group.iter().filter_map(|address| self.hosts[*address].node());
        let ids: BTreeSet<u64> = nodes().map(|node| node.identity().member).collect();
        let sets: Vec<BTreeSet<u64>> = nodes().flat_map(|node| node.voter_sets()).collect();
        !sets.is_empty() && sets.iter().all(|voters| 2 * voters.intersection(&ids).count() > voters.len())
    }

    /// Checks that the cluster makes progress while faults last, if it has a healthy majority.
    pub(super) fn check_progress(&mut self, records: &Records) {
        let now = self.net.now();
        if !now.is_multiple_of(CHECKED_EVERY) || !self.has_healthy_majority() {
            return;
        }
        self.count("ProgressChecks");

        let healthy = self.healthy_members();
        let last_write = records.last_write.load(Ordering::Relaxed);
        if last_write + PROGRESS_WITHIN < now {
            self.violations.push(format!(
                "no write was acknowledged since {last_write} us, although {healthy:?} are a healthy majority: {}",
                self.describe_nodes()
            ));
        }

        // Its followers commit entries without it, so writes fail only when it has run out of memory for them.
        let hung = self.hosts.iter().filter(|host| host.speeds.of(Device::Log) == Speed::Hung);
        for member in hung.filter_map(|host| host.disk.member()) {
            if healthy.iter().any(|address| self.hosts[*address].leader_in_contact() == Some(member)) {
                self.violations.push(format!("member {member:x} still leads although its log hangs"));
            }
        }
    }
}
