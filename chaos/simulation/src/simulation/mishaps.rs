//! What operators and their tools do to data directories, on any number of members and while the members change.
//!
//! A seed founds a cluster of one to five members, and then has a few rounds. In each round, one mishap hits some of the
//! members, its cause passes, and the operator follows the messages of the members. A cluster that is left after the last
//! round loses the logs of all members. The judge looks only at the data:
//!
//! - No linearizable read ever lacks an acknowledged write.
//! - No member ID votes from two directories.
//! - The cluster recovers, unless a majority has lost its data for good. Only an empty directory or log, mixed files and
//!   deleted files need the operator.
//! - Files that are deleted under running members can still be backed up.
//! - A restored directory keeps every byte.

mod directories;
mod judge;

use super::processes::Supervisor;
use super::world::{Moment, World};
use super::{HOSTS, Outcome, SECOND, Simulation};
use crate::host::Flags;
use crate::network::Address;
use crate::operator::Job;
use crate::random::Random;
use judge::Judge;
use pintle_fakedisk::Disk;
use pintle_raftstore::executor::Device;
use std::collections::BTreeMap;

/// Number of mishaps in a seed, unless one of them ends the cluster.
const ROUNDS: usize = 2;
/// Writes at this interval overlap, so that some entry is always on its way.
const WRITE_INTERVAL: u64 = SECOND / 100;

/// The rows are those of the table in `docs/operations/disk-damage.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mishap {
    /// Row 1: all members lose power, and only a majority returns.
    PowerCut,
    /// Row 1: the calls to the leader hang, and its own calls work.
    UnreachableLeader,
    /// Rows 2 and 3: reads fail for a while, although the files are intact.
    ReadErrors,
    /// Row 3: the logs of a minority are damaged.
    DamagedLog,
    /// Rows 3 and 4: a member loses all but its first entries, and the others fail while it catches up.
    InterruptedRepair,
    /// Rows 4 and 5: members start without their volumes, which are mounted again later.
    MissingVolume,
    /// Row 4: members start with new disks.
    NewDisk,
    /// Row 5: disks go back to an earlier copy. Acknowledged writes may be lost.
    RolledBack,
    /// Row 6: files are deleted under running members.
    DeletedFiles,
    /// Row 6: a restored directory is copied over that of each running member.
    RestoreOverRunning,
    /// Row 7: members start with a copy of another member's directory, and get their own back later.
    ForeignCopy,
}

/// Their number has no factor in common with [`HOSTS`], so that each meets each size of cluster.
const MISHAPS: [Mishap; 11] = [
    Mishap::PowerCut,
    Mishap::UnreachableLeader,
    Mishap::ReadErrors,
    Mishap::DamagedLog,
    Mishap::InterruptedRepair,
    Mishap::MissingVolume,
    Mishap::NewDisk,
    Mishap::RolledBack,
    Mishap::DeletedFiles,
    Mishap::RestoreOverRunning,
    Mishap::ForeignCopy,
];

/// Whether another round can follow.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cluster {
    Serves,
    Ended,
}

type Round = Result<Cluster, String>;

struct Mishaps {
    world: World,
    judge: Judge,
    /// The machines of the voters at the beginning of the round.
    members: Vec<Address>,
    /// The number of members that may lose their data, while the rest is still a majority.
    tolerated: usize,
    /// The directories that a mounted volume hides.
    hidden: BTreeMap<Address, Disk>,
}

/// Simulates the mishaps of a seed. Consecutive seeds begin with each mishap in each size of cluster.
pub fn simulate_mishaps(seed: u64, prints_trace: bool) -> Outcome {
    let mut mishaps = Mishaps {
        world: World::for_random_script(seed, prints_trace),
        judge: Judge::default(),
        members: Vec::new(),
        tolerated: 0,
        hidden: BTreeMap::new(),
    };
    let first = MISHAPS[(seed % MISHAPS.len() as u64) as usize];
    let size = (seed % HOSTS as u64) as usize + 1;
    let result = mishaps.run(first, size);

    let simulation = &mut mishaps.world.simulation;
    if let Err(violation) = result {
        let nodes = simulation.describe_nodes();
        let exits: Vec<_> =
            simulation.exits.iter().map(|(address, exit)| format!("{address}: {exit}")).collect();
        simulation.violations.push(format!("{violation}: {nodes}; exits: {exits:#?}"));
    }
    let revisions = mishaps.world.acknowledged.lock().len() as u64;
    simulation.finish(Outcome { seed, revisions, ..Outcome::default() })
}

impl Mishaps {
    fn run(&mut self, mut mishap: Mishap, size: usize) -> Result<(), String> {
        let has_grown = mishap == Mishap::InterruptedRepair || self.random().one_in(3);
        self.found_cluster(size, has_grown)?;

        for _ in 0..ROUNDS {
            let cluster = self.round(mishap);
            let size = self.members.len();
            if cluster.map_err(|violation| format!("{mishap:?} with {size} members: {violation}"))?
                == Cluster::Ended
            {
                return Ok(());
            }
            mishap = self.random().choose(&MISHAPS);
        }
        self.delete_logs_during_writes().map_err(|violation| format!("all logs were deleted: {violation}"))
    }

    /// No snapshot has the entries that are not applied yet. Only the processes have them.
    fn delete_logs_during_writes(&mut self) -> Result<(), String> {
        self.begin_round()?;
        self.simulation().count("DeletedLogs");
        self.write_without_pause(SECOND / 20)?;
        for address in &self.members {
            directories::delete(self.disk(*address), directories::Deletion::Log);
        }
        self.write_without_pause(SECOND)?;
        self.observe(SECOND)?;
        self.expect_backup()
    }

    fn write_without_pause(&mut self, time: u64) -> Result<(), String> {
        for _ in 0..time / WRITE_INTERVAL {
            self.world.begin_write();
            self.observe(WRITE_INTERVAL)?;
        }
        Ok(())
    }

    fn found_cluster(&mut self, size: usize, has_grown: bool) -> Result<(), String> {
        let initial = if has_grown { 1 } else { size };
        self.simulation().supervisor = Supervisor::Lenient;
        self.simulation().start_initial_members(initial);
        self.simulation().pending.lock().jobs = (initial..size).map(Job::Add).collect();
        self.await_recovery()
    }

    fn begin_round(&mut self) -> Result<(), String> {
        self.members = self.simulation().running();
        self.tolerated = (self.members.len() - 1) / 2;
        self.hidden.clear();
        let has_chart = self.random().one_in(2);
        for address in self.members.clone() {
            // As the manual says, the flags name all members.
            let host = &mut self.world.simulation.hosts[address];
            host.is_damaged = true;
            host.replaces_lost_member = has_chart;
            if host.flags.members != self.members {
                host.flags = Flags::added(self.members.clone());
            }
        }
        self.write_some()
    }

    fn round(&mut self, mishap: Mishap) -> Round {
        self.begin_round()?;
        self.simulation().net.note(format_args!("mishap: {mishap:?}"));
        self.simulation().count(format!("{mishap:?}"));
        match mishap {
            Mishap::PowerCut => self.cut_power(),
            Mishap::DamagedLog => self.damage_logs(),
            Mishap::MissingVolume => self.swap_directories(|_| Disk::default()),
            Mishap::ForeignCopy => self.swap_directories(Disk::after_exit),
            Mishap::NewDisk => self.replace_disks(),
            Mishap::ReadErrors => self.fail_reads(),
            Mishap::DeletedFiles => self.delete_files(),
            Mishap::InterruptedRepair => self.interrupt_repair(),
            Mishap::UnreachableLeader => self.firewall_leader(),
            Mishap::RolledBack => self.roll_back(),
            Mishap::RestoreOverRunning => self.restore_over_running(),
        }
    }

    fn cut_power(&mut self) -> Round {
        let time = self.random().within(SECOND / 50, SECOND / 5);
        self.write_without_pause(time)?;
        self.world.begin_write();
        self.observe_up_to(WRITE_INTERVAL)?;
        for address in self.members.clone() {
            self.world.end(address, Moment::PowerLoss)?;
        }

        let absent = self.victims(self.tolerated);
        let returning = self.others(&absent);
        self.start(&returning);
        self.expect_reads_on(&returning)?;
        self.expect_recovery()
    }

    fn damage_logs(&mut self) -> Round {
        self.maybe_change_members()?;
        let victims = self.victims(self.tolerated);
        self.stop_all(&victims)?;
        for victim in &victims {
            directories::damage_log(self.disk(*victim));
        }
        self.start(&victims);
        self.kill_some()?;
        self.expect_recovery()
    }

    /// Any member may fail at any point of a rejoin.
    fn kill_some(&mut self) -> Result<(), String> {
        for _ in 0..self.random().below(4) {
            self.observe_up_to(SECOND / 2)?;
            let killed = self.victims(1)[0];
            let is_power_cut = self.random().one_in(2);
            self.simulation().crash(killed, is_power_cut);
        }
        Ok(())
    }

    /// Some members run on another directory for a while. `substitute` makes it from that of an intact member.
    fn swap_directories(&mut self, substitute: fn(&Disk) -> Disk) -> Round {
        let victims = self.victims(self.emptied_max());
        let others = self.others(&victims);
        let mut volumes = Vec::new();
        self.maybe_change_members()?;
        for victim in &victims {
            self.stop(*victim)?;
            // On a machine that has left the cluster, nothing tells a copy from a member that has moved there.
            let is_leaving = self.simulation().pending.lock().jobs.contains(&Job::Remove(*victim));
            let disk = if is_leaving { Disk::default() } else { substitute(self.disk(others[0])) };
            volumes.push(self.mount(*victim, disk));
        }
        self.start(&victims);
        self.observe_up_to(4 * SECOND)?;

        // The last writes need the victims. The members that lack those writes then start first.
        let lagging = &others[..self.tolerated.min(others.len())];
        self.stop_all(lagging)?;
        self.observe(3 * SECOND / 2)?;
        self.stop_all(&self.members.clone())?;
        for (victim, volume) in victims.iter().zip(volumes) {
            let substitute = self.mount(*victim, volume);
            self.hidden.insert(*victim, substitute);
        }
        self.start(&victims);
        self.start(lagging);
        self.observe(3 * SECOND / 2)?;
        self.expect_recovery()
    }

    fn replace_disks(&mut self) -> Round {
        let victims = self.victims(self.emptied_max());
        self.maybe_change_members()?;
        for victim in &victims {
            self.stop(*victim)?;
            self.mount(*victim, Disk::default());
        }
        self.start(&victims);
        self.kill_some()?;
        if victims.len() <= self.tolerated {
            return self.expect_recovery();
        }
        self.observe(3 * SECOND)?;
        Ok(Cluster::Ended)
    }

    fn fail_reads(&mut self) -> Round {
        let victims = self.victims(self.members.len());
        let devices = self.random().choose::<&[Device]>(&[
            &[Device::Log],
            &[Device::Log, Device::State],
            &[Device::State, Device::Snapshots],
            &[Device::Log, Device::State, Device::Snapshots],
        ]);
        self.maybe_change_members()?;
        if !self.random().one_in(3) {
            self.stop_all(&victims)?;
        }

        for victim in &victims {
            self.disk(*victim).read_errors.begin_outage(devices);
        }
        self.start(&victims);
        self.observe_up_to(4 * SECOND)?;
        for victim in &victims {
            self.disk(*victim).read_errors.cancel();
        }
        self.expect_recovery()
    }

    fn delete_files(&mut self) -> Round {
        let victims = self.victims(self.members.len());
        let deletion = self.random().choose(&directories::DELETIONS);
        let pause = self.random().choose(&[1, SECOND / 4, 2 * SECOND]);
        self.simulation().net.note(format_args!("deletion: {deletion:?}"));
        self.maybe_change_members()?;
        for victim in &victims {
            directories::delete(self.disk(*victim), deletion);
            self.observe_up_to(pause)?;
        }

        self.observe(3 * SECOND)?;
        if victims.len() <= self.tolerated {
            return self.expect_recovery();
        }
        self.expect_backup()?;
        Ok(Cluster::Ended)
    }

    /// The first entries of a cluster that has grown say that its first member is the only one.
    fn interrupt_repair(&mut self) -> Round {
        if self.tolerated == 0 {
            return Ok(Cluster::Serves);
        }
        let first = self.members[0];
        self.observe(SECOND / 2)?;
        self.stop(first)?;
        if self.random().one_in(2) {
            self.mount(first, Disk::default());
        } else {
            directories::keep_first_entries(self.disk(first));
        }

        self.start(&[first]);
        let delay = self.random().choose(&[1, SECOND / 20, SECOND / 2]);
        self.observe_up_to(delay)?;
        for other in self.others(&[first]) {
            self.world.kill(other);
        }
        self.observe(3 * SECOND)?;
        self.expect_recovery()
    }

    fn firewall_leader(&mut self) -> Round {
        let leader = self.simulation().leader().ok_or("there is no leader")?;
        self.simulation().net.drop_calls_to(leader);
        if self.tolerated > 0 {
            self.expect_reads_on(&self.others(&[leader]))?;
        }
        self.world.heal();
        self.expect_recovery()
    }

    fn roll_back(&mut self) -> Round {
        let victims = self.victims(self.members.len());
        let copies: Vec<Disk> = victims.iter().map(|victim| self.disk(*victim).after_exit()).collect();

        // The members that go back will use the term of this election again.
        let leader = self.simulation().leader().ok_or("there is no leader")?;
        self.stop(leader)?;
        self.expect_recovery()?;
        self.write_some()?;

        self.stop_all(&self.members.clone())?;
        self.judge.forgive_lost_writes();
        // Terms and indexes are used twice now. That must only never reach a client.
        self.world.allow_divergence();
        for (victim, copy) in victims.iter().zip(copies) {
            self.mount(*victim, copy);
        }
        self.start(&victims);
        self.observe(2 * SECOND)?;
        self.start(&self.members.clone());
        self.observe(3 * SECOND)?;
        Ok(Cluster::Ended)
    }

    fn restore_over_running(&mut self) -> Round {
        self.world.begin_snapshots();
        self.observe(SECOND / 2)?;
        let backup = self.simulation().backup().ok_or("there is no backup")?;

        let mut restored = Vec::new();
        for address in self.members.clone() {
            let (disk, _) =
                self.simulation().restored_disk(&backup, address, HOSTS, 0, None).ok_or("no restore")?;
            directories::copy_over(&disk, self.disk(address));
            restored.push((address, directories::contents(&disk)));
            self.observe_up_to(SECOND)?;
        }
        self.observe(2 * SECOND)?;

        for (address, contents) in restored {
            self.stop(address)?;
            if directories::contents(self.disk(address)) != contents {
                return Err(format!("node {address} has changed the restored files"));
            }
        }
        Ok(Cluster::Ended)
    }

    /// Sometimes has the operator add or remove a member, and waits until that has just begun.
    fn maybe_change_members(&mut self) -> Result<(), String> {
        let spare = (0..HOSTS).find(|address| !self.members.contains(address));
        let job = match (self.random().below(4), spare) {
            (0, Some(spare)) => Job::Add(spare),
            (1, _) if self.members.len() > 2 => {
                self.tolerated = (self.members.len() - 2) / 2;
                Job::Remove(self.victims(1)[0])
            }
            _ => return Ok(()),
        };
        self.simulation().pending.lock().jobs.push_back(job);
        self.observe_up_to(SECOND / 2)
    }

    /// The number of members that may have empty directories. More of them would look like a new cluster.
    fn emptied_max(&self) -> usize {
        self.members.len().div_ceil(2).min(self.members.len() - 1)
    }

    /// Up to `max` members, and often that many.
    fn victims(&mut self, max: usize) -> Vec<Address> {
        let count = if max == 0 || self.random().one_in(3) { max } else { self.random().index(max) + 1 };
        let mut members = self.members.clone();
        let victims = (0..count).map(|_| members.remove(self.random().index(members.len()))).collect();
        self.simulation().net.note(format_args!("victims: {victims:?}"));
        victims
    }

    fn others(&self, victims: &[Address]) -> Vec<Address> {
        self.members.iter().copied().filter(|address| !victims.contains(address)).collect()
    }

    fn write_some(&mut self) -> Result<(), String> {
        (0..self.random().within(2, 8)).try_for_each(|_| self.world.write())
    }

    /// Gives a stopped member another directory, and returns the one that it had.
    fn mount(&mut self, address: Address, disk: Disk) -> Disk {
        self.simulation().net.note(format_args!("{address} gets the directory of {:x?}", disk.member()));
        self.simulation().exits.remove(&address);
        std::mem::replace(&mut self.simulation().hosts[address].disk, disk)
    }

    fn stop(&mut self, address: Address) -> Result<(), String> {
        let moment = self.random().choose(&[Moment::Stopped, Moment::Killed]);
        self.world.end(address, moment)
    }

    fn stop_all(&mut self, addresses: &[Address]) -> Result<(), String> {
        addresses.iter().try_for_each(|address| self.stop(*address))
    }

    /// Starts those members that are down, unless the operator has retired their machines.
    fn start(&mut self, addresses: &[Address]) {
        for address in addresses {
            let host = &self.world.simulation.hosts[*address];
            if host.running.is_none() && !host.flags.members.is_empty() {
                self.simulation().start(*address);
            }
        }
    }

    fn disk(&self, address: Address) -> &Disk {
        &self.world.simulation.hosts[address].disk
    }

    fn simulation(&mut self) -> &mut Simulation {
        &mut self.world.simulation
    }

    fn random(&mut self) -> &mut Random {
        &mut self.world.simulation.random
    }
}
