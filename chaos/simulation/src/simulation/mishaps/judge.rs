//! Reads and writes during a mishap, and judges what the members return.

use super::{Cluster, Mishaps, Round, directories};
use crate::network::Address;
use crate::simulation::SECOND;
use crate::simulation::world::knows_clients;
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_fakedisk::Disk;
use pintle_raftstore::node::{MemberFile, Node};
use pintle_wire::etcdserverpb::{RangeRequest, RangeResponse};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Interval between the requests of the judge.
const PROBED_EVERY: u64 = SECOND / 5;
/// Time after which a cluster that has not recovered counts as stopped. A change of the members may time out first.
const RECOVERY_TIMEOUT: u64 = 40 * SECOND;
/// Time in which the followers have to replace a leader that they can't reach.
const FAILOVER_TIMEOUT: u64 = 15 * SECOND;

/// What the judge has seen.
#[derive(Default)]
pub(super) struct Judge {
    /// The results of reads that were not judged yet.
    reads: Arc<Mutex<Vec<Read>>>,
    /// The machines that have served a read.
    serving: BTreeSet<Address>,
    /// The machine and the label of the directory from which each member ID has voted.
    directories: BTreeMap<u64, (Address, Vec<u8>)>,
    /// The keys at each revision, once acknowledged writes may be lost. Until then, those writes are the measure.
    keys_by_revision: Option<BTreeMap<i64, BTreeSet<Bytes>>>,
}

/// A linearizable read of all keys.
struct Read {
    address: Address,
    /// The keys that were acknowledged when the read began.
    expected: BTreeSet<Bytes>,
    response: RangeResponse,
}

impl Judge {
    /// From now on, the members only have to agree with each other.
    pub(super) fn forgive_lost_writes(&mut self) {
        self.reads.lock().clear();
        self.keys_by_revision = Some(BTreeMap::new());
    }

    fn check_reads(&mut self) -> Result<(), String> {
        for Read { address, expected, response } in self.reads.lock().drain(..) {
            let found = keys(&response);
            self.serving.insert(address);

            if let Some(keys_by_revision) = &mut self.keys_by_revision {
                let revision = response.header.unwrap_or_default().revision;
                if *keys_by_revision.entry(revision).or_insert_with(|| found.clone()) != found {
                    return Err(format!(
                        "node {address} serves other keys at revision {revision} than another node"
                    ));
                }
            } else if let Some(lost) = expected.difference(&found).next() {
                return Err(format!(
                    "node {address} serves a read without the acknowledged write of {lost:?}"
                ));
            }
        }
        Ok(())
    }
}

impl Mishaps {
    /// Lets time pass, with writes and reads.
    pub(super) fn observe(&mut self, time: u64) -> Result<(), String> {
        let end = self.now() + time;
        while self.now() < end {
            if self.now().is_multiple_of(PROBED_EVERY) {
                self.world.begin_write();
            }
            self.step()?;
        }
        Ok(())
    }

    /// Like [`observe`](Self::observe), for a random time.
    pub(super) fn observe_up_to(&mut self, time: u64) -> Result<(), String> {
        let time = self.random().below(time);
        self.observe(time)
    }

    /// Starts all members. They must all vote again, and have every acknowledged write.
    pub(super) fn expect_recovery(&mut self) -> Round {
        self.start(&self.members.clone());
        if let Err(violation) = self.await_recovery() {
            if self.hidden.is_empty() || !self.simulation().violations.is_empty() {
                return Err(violation);
            }
            // The directories that the volumes hide may have become a part of the majority.
            self.simulation().count("HiddenDirectoriesNeeded");
            for (address, disk) in std::mem::take(&mut self.hidden) {
                self.restart_with(address, disk);
            }
            self.await_recovery()?;
        }

        self.world.write()?;
        match self.world.lost_keys()?.first() {
            Some(lost) => Err(format!("the acknowledged write of {lost:?} is lost")),
            None => Ok(Cluster::Serves),
        }
    }

    /// Some member must be able to read every acknowledged write, as a backup does.
    pub(super) fn expect_backup(&mut self) -> Result<(), String> {
        self.wait_until("no member can give a backup with all writes", RECOVERY_TIMEOUT, |mishaps| {
            let acknowledged = mishaps.acknowledged_keys();
            let mut responses =
                mishaps.world.simulation.nodes().flat_map(|node| node.store().range(&all_keys()));
            responses.any(|response| keys(&response).is_superset(&acknowledged))
        })
    }

    pub(super) fn expect_reads_on(&mut self, addresses: &[Address]) -> Result<(), String> {
        // Earlier reads may still be under way.
        self.observe(SECOND / 2)?;
        self.judge.serving.clear();
        self.wait_until("a healthy majority does not serve", FAILOVER_TIMEOUT, |mishaps| {
            addresses.iter().all(|address| mishaps.judge.serving.contains(address))
        })
    }

    /// Waits until the running members are the voters, and know that of each other.
    pub(super) fn await_recovery(&mut self) -> Result<(), String> {
        self.wait_until("the cluster does not recover", RECOVERY_TIMEOUT, |mishaps| {
            mishaps.follow_messages();
            let simulation = &mishaps.world.simulation;
            let voters = [simulation.nodes().map(|node| node.identity().member).collect::<BTreeSet<u64>>()];
            simulation.is_settled()
                && simulation.nodes().all(|node| node.voter_sets() == voters && knows_clients(node))
        })
    }

    /// The operator does what the members say, if their directories can't return.
    fn follow_messages(&mut self) {
        let exits = self.simulation().exits.iter().map(|(address, exit)| (*address, exit.to_string()));
        for (address, message) in exits.collect::<Vec<_>>() {
            if message.contains("was removed from the cluster") || message.contains("move all its files away")
            {
                self.simulation().count("RemovedDirectories");
                let disk = self.hidden.remove(&address).unwrap_or_default();
                self.restart_with(address, disk);
            } else if message.contains("If the data is lost, run `touch") {
                self.simulation().count("Consents");
                self.simulation().exits.remove(&address);
                directories::consent(self.disk(address));
            }
        }

        for address in self.simulation().running() {
            let status = self.world.simulation.hosts[address].node().and_then(Node::recovery_status);
            if status.is_some_and(|status| status.contains("stop this member instead"))
                && self.simulation().leader().is_some()
            {
                self.simulation().count("FrozenMembers");
                self.simulation().crash(address, false);
            }
        }
    }

    fn restart_with(&mut self, address: Address, disk: Disk) {
        self.world.kill(address);
        self.mount(address, disk);
        self.start(&[address]);
    }

    fn wait_until(
        &mut self,
        failure: &str,
        timeout: u64,
        is_done: impl Fn(&mut Mishaps) -> bool,
    ) -> Result<(), String> {
        let deadline = self.now() + timeout;
        while self.now() < deadline {
            self.step()?;
            if self.now().is_multiple_of(PROBED_EVERY) && is_done(self) {
                return Ok(());
            }
        }
        Err(failure.to_owned())
    }

    fn step(&mut self) -> Result<(), String> {
        self.world.step();

        if self.now().is_multiple_of(PROBED_EVERY) {
            let violation = self.judge.check_reads().and(self.check_directories()).err();
            self.simulation().violations.extend(violation);
            self.begin_reads();
        }
        self.simulation().violations.first().cloned().map_or(Ok(()), Err)
    }

    fn begin_reads(&self) {
        let simulation = &self.world.simulation;
        for address in simulation.running() {
            let Some(up) = simulation.net.up(address) else { continue };
            let expected = self.acknowledged_keys();
            let reads = Arc::clone(&self.judge.reads);
            up.runtime.spawn(async move {
                if let Ok(response) = up.node.range(&RangeRequest { keys_only: true, ..all_keys() }).await {
                    reads.lock().push(Read { address, expected, response });
                }
            });
        }
    }

    /// Checks that no member ID votes from two directories.
    fn check_directories(&mut self) -> Result<(), String> {
        let now = self.now().to_string();
        for host in &self.world.simulation.hosts {
            let Some(node) = host.node().filter(|node| node.is_in_raft()) else { continue };
            let member = node.identity().member;
            // A member needs a moment to notice that its directory is gone.
            if MemberFile::open(&host.disk).ok().and_then(|file| file.identity()).as_ref()
                != Some(node.identity())
            {
                continue;
            }

            let directory = (host.address, directories::label(&host.disk, &now));
            if *self.judge.directories.entry(member).or_insert_with(|| directory.clone()) != directory {
                return Err(format!(
                    "member {member:x} votes from a second directory, on node {}",
                    host.address
                ));
            }
        }
        Ok(())
    }

    fn acknowledged_keys(&self) -> BTreeSet<Bytes> {
        self.world.acknowledged.lock().keys().cloned().collect()
    }

    fn now(&self) -> u64 {
        self.world.simulation.net.now()
    }
}

fn all_keys() -> RangeRequest {
    RangeRequest {
        key: Bytes::from_static(b"/"),
        range_end: Bytes::from_static(b"0"),
        ..RangeRequest::default()
    }
}

fn keys(response: &RangeResponse) -> BTreeSet<Bytes> {
    response.kvs.iter().map(|found| found.key.clone()).collect()
}
