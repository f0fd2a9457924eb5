//! A member comes back with an empty disk, or with an old copy of it. It has forgotten votes and entries that
//! it has acknowledged, so only these cases can be survived, and only they are injected:
//!
//! - Only one machine ever loses data. There are at least three voters, and they are not being changed.
//! - An empty disk: the member has announced itself. That is how the others know that it is not new.
//! - The empty disk of a founder, whose flags name nobody else: a member can reach it during its start.
//! - An old disk: the others have committed an entry without it. Otherwise it could elect a leader that lacks
//!   an acknowledged write, and nobody could notice.
//!
//! The member has `--replace-lost-member`, so it recovers by itself. The operator replaces it only if its disk is empty, and its flags do not lead it to its
//! cluster.

use crate::host::{Host, MEMBERS};
use crate::network::Address;
use crate::operator::Job;
use crate::simulation::{HOSTS, SECOND, Simulation};
use pintle_fakedisk::Disk;
use pintle_raftstore::node::{MemberFile, Node};
use std::collections::{BTreeMap, BTreeSet};

/// Interval at which disks are copied.
const COPIED_EVERY: u64 = 3 * SECOND / 2;
/// Timeout for a commit without the member. After it the member returns with its current disk.
const COMMIT_TIMEOUT: u64 = 3 * SECOND;
/// Time after which the operator replaces a member that has neither stopped nor caught up.
const REPLACE_TIMEOUT: u64 = 3 * SECOND;
/// Time after a fault of the network until no message is delayed by it any more.
const NETWORK_SETTLES: u64 = 9 * SECOND / 2;

/// State of these faults.
#[derive(Debug, Default)]
pub(crate) struct DataLoss {
    current: Option<Loss>,
    /// Old copies of disks, by member ID.
    copies: BTreeMap<u64, Disk>,
}

#[derive(Clone, Copy, Debug)]
struct Loss {
    address: Address,
    member: u64,
    stage: Stage,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    /// It is down until an entry after `last` is committed, and then gets its old disk.
    AwaitingCommit { last: u64, deadline: u64 },
    /// It runs with its old disk, and has recovered once it has applied an entry after `last`.
    Reverted { last: u64 },
    /// It runs with an empty disk, and has recovered once it votes and has the entries that were `committed`.
    Wiped { committed: u64, deadline: u64 },
    /// It is a founder with an empty disk, and is down until the others can reach it.
    FounderDown,
    /// It is a founder that runs with an empty disk.
    FounderWiped { deadline: u64 },
}

impl DataLoss {
    pub(crate) fn is_in_progress(&self) -> bool {
        self.current.is_some()
    }

    pub(crate) fn affects(&self, address: Address) -> bool {
        self.current.is_some_and(|loss| loss.address == address)
    }

    /// Whether another fault could keep the members from reaching a founder.
    pub(super) fn needs_calm(&self) -> bool {
        self.current.is_some_and(|loss| matches!(loss.stage, Stage::FounderDown | Stage::FounderWiped { .. }))
    }
}

impl Simulation {
    /// Empties the disk of a member, mostly that of the founder if there is one.
    pub(crate) fn wipe_member(&mut self, victim: Address) -> bool {
        let founder = self.running().into_iter().find(|address| self.hosts[*address].flags.is_founder());
        let victim = if self.random.one_in(4) { victim } else { founder.unwrap_or(victim) };
        let Some((address, member)) = self.choose_for_loss(victim) else { return false };

        let committed = self.nodes().map(|node| node.progress().committed).max().unwrap_or_default();
        self.wipe(address);
        self.hosts[address].is_damaged = true;
        self.hosts[address].lost_member = Some(member);
        let stage = if self.hosts[address].flags.is_founder() {
            self.count("FounderWiped");
            self.remove_faults();
            Stage::FounderDown
        } else {
            let restart_at = self.net.now() + self.random.within(50_000, 1_200_000);
            self.hosts[address].restart_at = Some(restart_at);
            Stage::Wiped { committed, deadline: restart_at + REPLACE_TIMEOUT }
        };
        self.set_loss(Some(Loss { address, member, stage }));
        true
    }

    /// Stops a member, which will come back with an old copy of its disk.
    pub(super) fn revert_disk(&mut self, victim: Address) -> bool {
        let Some((address, member)) = self.choose_for_loss(victim) else { return false };
        if !self.active.data_loss.copies.contains_key(&member) {
            return false;
        }

        let last = self.nodes().map(|node| node.progress().last).max().unwrap_or_default();
        self.shut_down(address);
        let stage = Stage::AwaitingCommit { last, deadline: self.net.now() + COMMIT_TIMEOUT };
        self.set_loss(Some(Loss { address, member, stage }));
        true
    }

    /// Returns the address and the ID of the member that may lose its data now.
    fn choose_for_loss(&mut self, wanted: Address) -> Option<(Address, u64)> {
        let address = self.active.fragile.unwrap_or(wanted);
        let member = self.hosts[address].disk.member()?;
        if !self.stable_voters()?.contains(&member) {
            return None;
        }

        self.active.fragile = Some(address);
        Some((address, member))
    }

    /// Returns the voters if there are enough, nothing changes them, and all of them run and know each other.
    fn stable_voters(&self) -> Option<BTreeSet<u64>> {
        let [voters] = <[_; 1]>::try_from(self.hosts[self.leader()?].node()?.voter_sets()).ok()?;
        let pending = self.pending.lock();
        let may_change = !pending.is_idle() || !pending.unwanted.is_disjoint(&voters);
        if voters.len() < MEMBERS || may_change || self.active.data_loss.is_in_progress() {
            return None;
        }

        let knows_all = |node: &&Node| {
            let members = node.introduce_for_peer().members;
            let announced = members.iter().filter(|member| !member.client_urls.is_empty());
            voters.is_subset(&announced.map(|member| member.id).collect())
                && node.voter_sets() == std::slice::from_ref(&voters)
        };
        let ready: BTreeSet<u64> =
            self.nodes().filter(knows_all).map(|node| node.identity().member).collect();
        if voters.is_subset(&ready) { Some(voters) } else { None }
    }

    /// Copies disks from time to time, and moves a loss to its next stage.
    pub(crate) fn follow_data_loss(&mut self) {
        let now = self.net.now();
        if now.is_multiple_of(COPIED_EVERY) {
            self.copy_disks();
        }

        let Some(loss) = self.active.data_loss.current else { return };
        let Loss { address, stage, .. } = loss;
        let node = self.hosts[address].node();

        match stage {
            Stage::AwaitingCommit { last, .. }
                if self.nodes().any(|node| node.progress().committed > last) =>
            {
                self.start_with_old_disk(loss, last);
            }
            Stage::AwaitingCommit { deadline, .. } if now > deadline => {
                self.start(address);
                self.set_loss(None);
            }
            Stage::Reverted { last } if node.is_some_and(|node| node.progress().applied > last) => {
                self.count("OldDiskCaughtUp");
                self.set_loss(None);
            }
            Stage::Wiped { committed, .. }
                if node.is_some_and(|node| node.is_in_raft() && node.progress().last >= committed) =>
            {
                self.count("EmptyDiskCaughtUp");
                self.hosts[address].lost_member = None;
                self.set_loss(None);
            }
            Stage::FounderDown if self.can_reach_founder() => {
                self.start(address);
                let stage = Stage::FounderWiped { deadline: now + REPLACE_TIMEOUT };
                self.set_loss(Some(Loss { stage, ..loss }));
            }
            Stage::Wiped { .. } | Stage::FounderWiped { .. }
                if node.is_some_and(|node| node.leadership().is_leader) =>
            {
                let violation = format!("the cluster has split: node {address} leads with an empty disk");
                self.violations.push(violation);
            }
            Stage::Wiped { deadline, .. } if now > deadline && !self.has_usable_flags(address) => {
                self.replace_if_lost(address);
            }
            Stage::FounderWiped { deadline } if now > deadline => {
                self.replace_if_lost(address);
            }
            _ => {}
        }
    }

    /// Whether the flags of a machine name another member, and it has not taken the ID of another cluster from them. That
    /// happens after a restore if no member responds during its start.
    fn has_usable_flags(&self, address: Address) -> bool {
        let Host { flags, disk, .. } = &self.hosts[address];
        let cluster = |disk: &Disk| Some(MemberFile::open(disk).ok()?.identity()?.cluster);
        let mut others =
            flags.members.iter().filter(|other| **other != address).map(|other| &self.hosts[*other].disk);

        others.any(|other| cluster(other).is_some_and(|other| cluster(disk).is_none_or(|own| own == other)))
    }

    /// Stops a member and has the operator replace it. Returns false if it has never lost data.
    pub(crate) fn replace_if_lost(&mut self, address: Address) -> bool {
        let Some(member) = self.hosts[address].lost_member.take() else { return false };
        self.count("Replaced");
        self.shut_down(address);
        self.pending.lock().jobs.push_back(Job::Replace { address, member });
        self.set_loss(None);
        true
    }

    fn set_loss(&mut self, loss: Option<Loss>) {
        self.net.note(format_args!("data loss: {loss:x?}"));
        self.pending.lock().is_held = loss.is_some();
        self.active.data_loss.current = loss;
    }

    fn copy_disks(&mut self) {
        let Some(voters) = self.stable_voters() else { return };
        for address in 0..HOSTS {
            let disk = &self.hosts[address].disk;
            let Some(member) = disk.member().filter(|member| voters.contains(member)) else { continue };
            let copies = &mut self.active.data_loss.copies;
            if !copies.contains_key(&member) || self.random.one_in(2) {
                copies.insert(member, disk.after_exit());
            }
        }
    }

    fn start_with_old_disk(&mut self, loss: Loss, last: u64) {
        if let Some(copy) = self.active.data_loss.copies.remove(&loss.member) {
            copy.set_full(false);
            self.hosts[loss.address].disk = copy;
            self.hosts[loss.address].is_damaged = true;
        }
        self.start(loss.address);

        let stage = Stage::Reverted { last };
        self.set_loss(Some(Loss { stage, ..loss }));
    }

    /// Whether the other members run, and no earlier fault delays their messages.
    fn can_reach_founder(&self) -> bool {
        let now = self.net.now();
        let is_network_good = self.active.network_healed_at.is_none_or(|at| at + NETWORK_SETTLES < now);
        let mut others = self.hosts.iter().filter(|host| host.running.is_some());
        is_network_good && self.healthy_since().is_some() && others.all(|host| host.is_healthy())
    }
}
