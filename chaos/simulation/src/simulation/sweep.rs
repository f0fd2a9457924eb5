//! One case of the sweep over all kinds of damage: writes, damage, the most dangerous order of restarts, and a verdict.
//!
//! The verdict follows from the promise, and not from what the members say about themselves: while a majority has whole
//! directories, the cluster loses nothing and repairs itself. Otherwise it stops, and names the offline procedure.

use super::world::{Moment, World, knows_clients};
use crate::agreement::Agreement;
use crate::damage::{Damage, Target, damage, records};
use crate::host::{MEMBERS, SCRUB_REST};
use crate::network::Address;
use bytes::Bytes;
use pintle_fakedisk::Disk;
use pintle_raftstore::files::Files;
use pintle_raftstore::log::{self, FoundLog, WitnessLocation};
use pintle_raftstore::node::{MemberFile, Part};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Time for the members to elect a leader that lacks a write, while the member that has it is down.
const TEMPTATION: Duration = Duration::from_millis(1500);
/// Time until the scrub has seen every place. A pass may just have gone past it.
const SCRUB_TIME: Duration = Duration::from_micros(5 * SCRUB_REST / 2);

/// Which members there are, and which of them are damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Layout {
    /// One member of three is damaged.
    OneOfThree,
    /// The two members of three that have the last writes are damaged.
    TwoOfThree,
    /// The only member is damaged.
    Single,
    /// The same, and it shares its values with an API server.
    Embedded,
}

/// How a case has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// All writes are kept, no damage is left, and a repair was reported.
    Repaired,
    /// The same without a report: the damage has hit nothing that is in use, or looks like an earlier state of a file.
    Harmless,
    /// The members have stopped and named the offline procedure, which has restored them.
    Stopped,
    /// The last write is lost on a member in a way that a power loss before its acknowledgement also explains, and no
    /// other member with that write has taken part in the next election.
    Undecidable,
    /// Anything else.
    Wrong,
}

/// A finished case.
#[derive(Debug)]
pub struct Case {
    /// The members.
    pub layout: Layout,
    /// The kind of file.
    pub target: Target,
    /// The kind of damage.
    pub damage: Damage,
    /// The verdict.
    pub verdict: Verdict,
    /// What was wrong.
    pub violations: Vec<String>,
}

struct Sweep {
    world: World,
    layout: Layout,
}

/// Runs the case with this seed. Consecutive seeds go through all kinds of files and of damage.
pub fn sweep_case(seed: u64, prints_trace: bool) -> Case {
    let mut world = World::for_random_script(seed, prints_trace);

    let target = Target::ALL[(seed % 7) as usize];
    let damage = Damage::ALL[(seed / 7 % 7) as usize];
    let layouts =
        [(Layout::OneOfThree, 7), (Layout::TwoOfThree, 1), (Layout::Single, 1), (Layout::Embedded, 1)];
    let layout = world.simulation.random.choose_weighted(&layouts);

    let mut sweep = Sweep { world, layout };
    let verdict = sweep.run(target, damage).unwrap_or_else(|violation| {
        sweep
            .world
            .simulation
            .violations
            .push(format!("{violation}: {}", sweep.world.simulation.describe_nodes()));
        Verdict::Wrong
    });

    let violations = sweep.world.simulation.finish(super::Outcome::default()).violations;
    let verdict = if violations.is_empty() { verdict } else { Verdict::Wrong };
    Case { layout, target, damage, verdict, violations }
}

impl Sweep {
    fn run(&mut self, target: Target, kind: Damage) -> Result<Verdict, String> {
        self.prepare(target)?;
        let keys_of_all_members: BTreeSet<Bytes> = self.world.acknowledged.lock().keys().cloned().collect();
        let moment = self.world.simulation.random.choose(&[
            Moment::Running,
            Moment::Stopped,
            Moment::Killed,
            Moment::PowerLoss,
        ]);
        self.inflict(target, kind, moment)?;

        if moment == Moment::Running {
            self.world.advance(SCRUB_TIME);
        }
        if self.world.await_recovery().is_err() {
            return self.judge_stop(target, &keys_of_all_members);
        }
        self.world.write()?;
        if looks_interrupted(target, kind, moment) {
            self.world.simulation.agreement = Agreement::default();
        }

        let lost = self.world.lost_keys()?;
        if !lost.is_empty() {
            if !looks_interrupted(target, kind, moment) || lost.len() > 1 {
                return Err(format!("the acknowledged writes of {lost:?} are lost"));
            }
            return Ok(Verdict::Undecidable);
        }

        // A start reads only the header of a snapshot that it does not need.
        if self.check_files().is_err() {
            self.world.advance(SCRUB_TIME + Duration::from_secs(1));
            self.check_files()?;
        }
        self.world.simulation.check_members();

        let has_repairs =
            self.world.simulation.nodes().any(|node| Part::ALL.iter().any(|part| node.repairs(*part) > 0));
        self.check_all_vote()?;
        Ok(if has_repairs { Verdict::Repaired } else { Verdict::Harmless })
    }

    /// Starts the cluster, and fills all its files.
    fn prepare(&mut self, target: Target) -> Result<(), String> {
        let simulation = &mut self.world.simulation;
        let has_three = matches!(self.layout, Layout::OneOfThree | Layout::TwoOfThree);
        simulation.hosts[0].shares_values = self.layout == Layout::Embedded;

        // The flags of a member that has begun alone name no others.
        let initial = if has_three && !simulation.random.one_in(8) { MEMBERS } else { 1 };
        simulation.start_initial_members(initial);
        if !has_three {
            simulation.pending.lock().jobs.clear();
        }
        self.world.await_recovery()?;
        self.world.wait_until("the members do not announce themselves", |world| {
            world.simulation.nodes().all(knows_clients)
        })?;

        for _ in 0..self.world.simulation.random.within(4, 16) {
            self.world.write()?;
        }
        if target == Target::Snapshot || self.world.simulation.random.one_in(2) {
            self.world.begin_snapshots();
            self.world.advance(Duration::from_millis(50));
        }
        for _ in 0..self.world.simulation.random.within(1, 8) {
            self.world.write()?;
        }
        self.world.advance(Duration::from_millis(300));
        Ok(())
    }

    /// Makes two members the only ones with the last writes, and damages one of them or both. Then the third member
    /// returns before the second one does.
    fn inflict(&mut self, target: Target, kind: Damage, moment: Moment) -> Result<(), String> {
        let mut members = self.world.simulation.running();
        let victim = members.remove(self.world.simulation.random.index(members.len()));
        let holder = self.world.simulation.random.pick(&members).copied();
        let lagging = members.iter().copied().find(|address| Some(*address) != holder);

        if let Some(lagging) = lagging {
            self.world.kill(lagging);
        }
        for _ in 0..self.world.simulation.random.within(1, 4) {
            self.world.write()?;
        }

        if moment == Moment::PowerLoss {
            self.world.begin_write();
            let delay = self.world.simulation.random.below(8);
            self.world.advance(Duration::from_millis(delay));
        }
        self.world.end(victim, moment)?;

        let mut victims = vec![victim];
        if let Some(holder) = holder {
            // A member that is stopped has applied the last writes, and one that is killed may not have.
            let holders_moment =
                self.world.simulation.random.choose(&[Moment::Stopped, Moment::Killed, Moment::PowerLoss]);
            if self.layout == Layout::TwoOfThree {
                self.world.end(holder, moment)?;
                victims.push(holder);
            } else {
                self.world.end(holder, holders_moment)?;
            }
        }

        for address in victims.iter().copied() {
            let simulation = &mut self.world.simulation;
            let description = damage(&simulation.hosts[address].disk, target, kind, &mut simulation.random);
            simulation.net.note(format_args!("{address} is damaged while {moment:?}: {description:?}"));
            simulation.hosts[address].is_damaged = true;

            // The disk may also lose all of a sync: the record and its end marker. Then only the page cache knows.
            let loses_sync =
                (target, kind) == (Target::LogEnd, Damage::LostWrite) && moment != Moment::PowerLoss;
            let log = &simulation.hosts[address].disk.log;
            if loses_sync
                && let Some(newest) = log.list().unwrap_or_default().pop()
                && simulation.random.one_in(2)
            {
                log.lose_write(&newest, 0);
            }
        }
        // A lost entry would be replaced by another one. The verdict deals with that.
        if looks_interrupted(target, kind, moment) {
            self.world.simulation.agreement = Agreement::disabled();
            self.world.simulation.may_refuse = true;
        } else if self.layout != Layout::OneOfThree {
            self.world.simulation.agreement = Agreement::default();
            self.world.simulation.may_refuse = true;
        }

        self.start_stopped(|address| Some(address) != holder);
        if holder.is_some() {
            self.world.advance(TEMPTATION / 2);
            self.world.begin_write();
            self.world.advance(TEMPTATION / 2);
            self.start_stopped(|_| true);
        }
        Ok(())
    }

    fn start_stopped(&mut self, is_wanted: impl Fn(Address) -> bool) {
        for address in (0..MEMBERS).filter(|address| is_wanted(*address)) {
            let host = &self.world.simulation.hosts[address];
            if host.running.is_none() && !host.flags.members.is_empty() {
                self.world.simulation.start(address);
            }
        }
    }

    /// A cluster that does not recover must name the procedure, and go on after it.
    fn judge_stop(
        &mut self,
        target: Target,
        keys_of_all_members: &BTreeSet<Bytes>,
    ) -> Result<Verdict, String> {
        if self.layout == Layout::OneOfThree {
            return Err("the cluster has not repaired itself".to_owned());
        }
        if !matches!(target, Target::Log | Target::LogEnd) {
            return Err("the cluster has stopped although its logs are intact".to_owned());
        }

        let messages = &self.world.simulation.refusals;
        if messages.is_empty() || !messages.iter().all(|message| message.contains("pintle ctl accept-loss")) {
            return Err(format!("the cluster has stopped without naming the procedure: {messages:?}"));
        }

        self.world.simulation.accept_loss(if self.layout == Layout::TwoOfThree { MEMBERS } else { 1 })?;
        self.world.await_recovery().map_err(|_| "the cluster does not go on after the procedure")?;
        self.world.write()?;

        let lost = self.world.lost_keys()?;
        if self.layout == Layout::TwoOfThree && !lost.is_disjoint(keys_of_all_members) {
            return Err(format!(
                "the writes of {lost:?} are lost, although the intact member had some of them"
            ));
        }
        self.world.simulation.check_members();
        Ok(Verdict::Stopped)
    }

    fn check_files(&self) -> Result<(), String> {
        let mut running = self.world.simulation.hosts.iter().filter(|host| host.running.is_some());
        running.try_for_each(|host| check_files(&host.disk))
    }

    /// The other two members must be able to elect a leader.
    fn check_all_vote(&mut self) -> Result<(), String> {
        self.world.wait_until("a member that has rejoined does not become a voter", |world| {
            let all =
                [world.simulation.nodes().map(|node| node.identity().member).collect::<BTreeSet<u64>>()];
            world.simulation.nodes().all(|node| node.voter_sets() == all)
        })?;
        if let Some(leader) = self.world.simulation.leader()
            && self.world.simulation.running().len() > 1
        {
            self.world.kill(leader);
            self.world.wait_until("a member does not vote", |world| world.simulation.leader().is_some())?;
        }
        Ok(())
    }
}

/// Only this damage can leave the zeros that an interrupted write leaves, and only a power loss interrupts one.
fn looks_interrupted(target: Target, kind: Damage, moment: Moment) -> bool {
    matches!(target, Target::LogEnd | Target::Log)
        && matches!(kind, Damage::ZeroedBlock | Damage::LostWrite | Damage::MisplacedWrite)
        && moment == Moment::PowerLoss
}

/// Checks that the files which can't be rebuilt from others are intact, as a start would find them.
fn check_files(disk: &Disk) -> Result<(), String> {
    let disk = disk.after_exit();
    let witness = WitnessLocation { directory: Arc::new(disk.root.clone()), is_expected: true };
    let log = FoundLog::read(Arc::new(disk.log.clone()), Some(witness), log::Options::default());
    let log = log.map_err(|error| error.to_string())?;
    // The scrub leaves out the unused space of a segment. The next start replaces a segment in which that can't be read.
    let is_unused = |damage: &log::Damage| {
        let name = damage.file().replace("log/", "");
        let is_readable = disk.log.open(&name).is_ok_and(|file| file.read_at(&mut [0], 0).is_ok());
        log.has_read_errors()
            && is_readable
            && records(&disk.log.bytes(&name)).last().is_some_and(|last| last.end as u64 <= damage.offset)
    };
    if !log.damage().iter().all(is_unused) || log.has_lost_witness() {
        return Err(format!("the log or its witness is still damaged: {:?}", log.damage()));
    }

    let member_file = MemberFile::open(&disk).map_err(|error| error.to_string())?;
    if !member_file.damage().is_empty() {
        return Err(format!("still damaged: {:?}", member_file.damage()));
    }

    let names = disk.snapshots.list().map_err(|error| error.to_string())?;
    let snapshots: Vec<&String> = names.iter().filter(|name| name.ends_with(".snapshot")).collect();
    if snapshots.is_empty() && log.runs().iter().any(|run| run.state().purged.is_some()) {
        return Err("the log is purged, but there is no snapshot".to_owned());
    }
    for name in snapshots {
        pintle_raftstore::snapshots::verify(&disk.snapshots, name).map_err(|error| error.to_string())?;
    }
    Ok(())
}
