//! Fault injection (Jepsen's "nemesis"), reproducible by its seed. Partitions and bad links are in this file.
//!
//! ```text
//! fault      all kinds of faults           crash_points  crashes at named points; followers that need a snapshot
//! processes  kills, pauses, clock jumps    membership    replaced and moved members
//! disks      full, failing, slow, off      data_loss     lost and outdated data directories
//! damage     bit flips
//! ```
//!
//! Faults with a specific expected outcome wait for a healthy cluster before and after. The others are injected in
//! whatever state the previous one left. A fault that leaves a healthy majority lasts until a write is acknowledged.

mod crash_points;
mod damage;
mod data_loss;
mod disks;
mod fault;
mod membership;
mod processes;
mod statistics;

pub(crate) use disks::within;
pub(crate) use fault::{FAULTS, Fault, NO_FAULT, should_grow};
pub(crate) use statistics::Statistics;

use crate::cluster::{Cluster, Process};
use crate::environment::LinkFault;
use crate::failure::Failure;
use crate::workload::Outages;
use pintle_chaos::bounds::Bound;
use pintle_storage::Revision;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Interval at which progress is checked, and so the precision of the time of a failover.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(5);

/// Injects one fault after the other.
#[derive(Debug)]
pub(crate) struct Nemesis {
    /// It chooses the faults. How often it is used depends on nothing but the seed and the flags.
    pub(crate) schedule: StdRng,
    /// It makes the choices within a fault. Their number depends on timing, so each fault begins with a new seed.
    pub(crate) random: StdRng,
    selected: Vec<(Fault, u32)>,
    outages: Arc<Outages>,
    /// Name of the current fault.
    current: &'static str,
    /// Crash points take turns, so that few faults cover all of them. The seed chooses the first.
    next_crash_point: usize,
    /// Revision up to which a fault may compact, because no client needs an earlier one.
    pub(crate) compactable: Revision,
    /// Revision up to which a fault has last requested a compaction.
    pub(crate) compacted: Revision,
    pub(crate) statistics: Statistics,
}

impl Nemesis {
    /// It injects nothing until faults are [selected](Self::select).
    pub(crate) fn new(seed: u64, outages: &Arc<Outages>) -> Nemesis {
        Nemesis {
            schedule: StdRng::seed_from_u64(seed),
            random: StdRng::seed_from_u64(seed),
            selected: Vec::new(),
            outages: Arc::clone(outages),
            current: NO_FAULT,
            next_crash_point: usize::from(seed.to_le_bytes()[0]),
            compactable: Revision::ZERO,
            compacted: Revision::ZERO,
            statistics: Statistics::default(),
        }
    }

    /// Selects the wanted faults, as far as the cluster supports them.
    pub(crate) fn select(&mut self, cluster: &Cluster, is_wanted: impl Fn(Fault) -> bool) {
        let possible = FAULTS.iter().filter(|(fault, ..)| is_wanted(*fault) && fault.is_possible(cluster));
        self.selected = possible.map(|(fault, _, weight)| (*fault, *weight)).collect();
    }

    /// Sum of the relative frequencies of the selected faults.
    pub(crate) fn weight(&self) -> u32 {
        self.selected.iter().map(|(fault, usual)| self.statistics.weight(fault.name(), *usual)).sum()
    }

    /// Injects a random fault, followed by a pause for a partial recovery.
    pub(crate) async fn inject(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        self.inject_without_pause(cluster).await?;
        self.sleep(200..1200).await;
        self.check_for_exits(cluster).await
    }

    /// Injects a random fault, and returns at its end.
    pub(crate) async fn inject_without_pause(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let weight = |(fault, usual): &(Fault, u32)| self.statistics.weight(fault.name(), *usual);
        let Ok(&(fault, _)) = self.selected.choose_weighted(&mut self.schedule, weight) else {
            self.sleep(500..1000).await;
            return Ok(());
        };

        self.begin(fault.name());
        self.apply_fault(cluster, fault).await.map_err(|failure| failure.under(fault.name()))
    }

    /// Carries out a fault, which may be a part of another one.
    pub(crate) async fn apply_fault(&mut self, cluster: &mut Cluster, fault: Fault) -> Result<(), Failure> {
        match fault {
            Fault::Kill => self.kill_one(cluster).await,
            Fault::KillLeader => self.kill_leader(cluster).await,
            Fault::CrashPoint => self.crash_at_point(cluster).await,
            Fault::ClockJump => self.jump_clock_of_member(cluster).await,
            Fault::SlowDisk => self.slow_disk(cluster).await,
            Fault::HungDisk => self.hang_disk(cluster).await,
            Fault::ReadErrors => self.fail_reads(cluster).await,
            Fault::WipeFirst => self.wipe_first(cluster).await,
            Fault::OldDisk => self.use_old_disk(cluster).await,
            Fault::KillAll => self.kill_all(cluster).await,
            Fault::KillSnapshotting => self.kill_snapshotting(cluster).await,
            Fault::Hold => self.hold(cluster).await,
            Fault::CutLeader | Fault::CutMember => self.cut_off(cluster, fault).await,
            Fault::CutOneWay => self.cut_one_way(cluster).await,
            Fault::CutPair => self.cut_pair(cluster).await,
            Fault::Mute => self.mute(cluster).await,
            Fault::Lossy | Fault::Slow => self.degrade(cluster, fault).await,
            Fault::Flap => self.flap(cluster).await,
            Fault::FullOne => self.fill_one(cluster).await,
            Fault::FullAll => self.fill_all(cluster).await,
            Fault::Brimful => self.fill_completely(cluster).await,
            Fault::BrokenDisk => self.break_disk(cluster).await,
            Fault::ShortWrite => self.truncate_writes(cluster).await,
            Fault::PowerLoss => self.lose_power(cluster, false).await,
            Fault::PowerLossAll => self.lose_power(cluster, true).await,
            Fault::FlipState => self.flip_state(cluster).await,
            Fault::FlipSnapshot => self.flip_snapshot(cluster).await,
            Fault::FlipLog => self.flip_log(cluster).await,
            Fault::DamageStopped => self.damage_stopped(cluster).await,
            Fault::DamageRunning => self.damage_running(cluster).await,
            Fault::LoseDirectory => self.lose_directory(cluster).await,
            Fault::Replace => self.replace(cluster).await,
            Fault::Move => self.move_member(cluster).await,
            Fault::Reconfigure => self.reconfigure(cluster).await,
            Fault::Unmount => self.unmount(cluster).await,
        }
    }

    /// Counts a fault, and attributes everything to it until the next one.
    pub(crate) fn begin(&mut self, name: &'static str) {
        self.current = name;
        self.random = StdRng::from_rng(&mut self.schedule);
        self.outages.begin(name);
        self.statistics.faults.entry(name).or_default().times += 1;
    }

    /// Attributes everything to no fault.
    pub(crate) fn end(&mut self) {
        self.current = NO_FAULT;
        self.outages.end();
    }

    /// Waits until a write is acknowledged that is sent from now on. It is a violation if none is.
    pub(crate) async fn expect_progress(&mut self) {
        let begun = Instant::now();
        while !self.outages.has_write_sent_after(begun) {
            if begun.elapsed() > Bound::FAILOVER.real() {
                let seconds = Bound::FAILOVER.real().as_secs();
                self.add_violation(format!(
                    "no write was acknowledged for {seconds} s in spite of a healthy majority"
                ));
                return;
            }
            tokio::time::sleep(PROGRESS_INTERVAL).await;
        }
        self.recovered(Bound::FAILOVER, begun);
    }

    /// The same while one member has a fault, if the others are a majority.
    pub(crate) async fn expect_progress_without_one(&mut self, cluster: &Cluster) {
        if cluster.len() > 2 {
            self.expect_progress().await;
        }
    }

    /// Members must not stop by themselves, except during faults that check this on their own.
    async fn check_for_exits(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        for member in &mut cluster.members {
            self.check_for_exit(&mut member.process).await?;
        }
        Ok(())
    }

    /// Records a violation if the process has stopped by itself, and starts it again.
    pub(crate) async fn check_for_exit(&mut self, process: &mut Process) -> Result<(), Failure> {
        if process.has_exited() {
            let log = process.log.tail();
            self.add_violation(format!("{} stopped by itself; end of its log:\n{log}", process.name));
            process.kill().await?;
            process.start()?;
        }
        Ok(())
    }

    /// Records that the cluster has recovered from the current fault, which has ended at this time.
    pub(crate) fn recovered(&mut self, bound: Bound, fault_ended: Instant) {
        self.statistics.add_recovery(bound, self.current, fault_ended.elapsed());
    }

    /// Records a violation.
    pub(crate) fn add_violation(&mut self, what: String) {
        self.statistics.violations.push(format!("{}: {what}", self.current));
    }

    /// Records the outcome of the current fault.
    pub(crate) fn note(&mut self, outcome: impl Into<String>) {
        let count = self.statistics.faults.entry(self.current).or_default();
        *count.outcomes.entry(outcome.into()).or_default() += 1;
    }

    /// Kills a member if it is running, and counts it.
    pub(crate) async fn kill(&mut self, cluster: &mut Cluster, index: usize) -> Result<(), Failure> {
        self.kill_process(&mut cluster.members[index].process).await
    }

    /// Kills a process if it is running, and counts it.
    pub(crate) async fn kill_process(&mut self, process: &mut Process) -> Result<(), Failure> {
        if process.is_running() {
            process.kill().await?;
            self.count_kill();
        }
        Ok(())
    }

    fn count_kill(&mut self) {
        self.statistics.faults.entry(self.current).or_default().kills += 1;
    }

    fn any_member(&mut self, cluster: &Cluster) -> usize {
        self.random.random_range(0..cluster.len())
    }

    /// The leader, or any member if there is none.
    async fn leader(&mut self, cluster: &Cluster) -> usize {
        match cluster.admin().leadership().await {
            Some(leadership) => leadership.index,
            None => self.any_member(cluster),
        }
    }

    /// Waits for a random time.
    pub(crate) async fn sleep(&mut self, millis: Range<u64>) {
        let millis = self.random.random_range(millis);
        tokio::time::sleep(Duration::from_millis(millis)).await;
    }

    /// Partitions a member from all others. Clients can still connect to it, and must not get new data.
    async fn cut_off(&mut self, cluster: &mut Cluster, fault: Fault) -> Result<(), Failure> {
        let index = match fault {
            Fault::CutLeader => self.leader(cluster).await,
            _ => self.any_member(cluster),
        };

        cluster.environment.network.isolate(index, 0..cluster.members.len())?;
        self.heal_network_after(cluster, 1000..7000).await
    }

    async fn cut_one_way(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let leader = self.leader(cluster).await;
        let outwards = self.random.random_bool(0.5);
        for other in (0..cluster.len()).filter(|other| *other != leader) {
            let (from, to) = if outwards { (leader, other) } else { (other, leader) };
            cluster.environment.network.cut(from, to)?;
        }

        self.note(if outwards { "from the leader" } else { "to the leader" });
        self.heal_network_after(cluster, 1000..7000).await
    }

    async fn cut_pair(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.any_member(cluster);
        let other = (index + 1) % cluster.len();

        cluster.environment.network.cut(index, other)?;
        cluster.environment.network.cut(other, index)?;
        self.heal_network_after(cluster, 1000..7000).await
    }

    async fn mute(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.any_member(cluster);
        cluster.environment.network.mute(index)?;
        self.heal_network_after(cluster, 500..6000).await
    }

    async fn degrade(&mut self, cluster: &mut Cluster, fault: Fault) -> Result<(), Failure> {
        let index = self.any_member(cluster);
        let link_fault = match fault {
            Fault::Lossy => LinkFault::Lossy(self.random.random_range(2..30)),
            _ => LinkFault::Slow(self.random.random_range(200..2000)),
        };

        cluster.environment.network.degrade(index, link_fault)?;
        self.heal_network_after(cluster, 2000..6000).await
    }

    async fn flap(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.leader(cluster).await;
        for _ in 0..self.random.random_range(3..12) {
            cluster.environment.network.isolate(index, 0..cluster.members.len())?;
            self.sleep(50..800).await;
            cluster.environment.network.heal()?;
            self.sleep(20..600).await;
        }
        Ok(())
    }

    /// Ends the fault of one member after a random time, but not before the others have acknowledged a write.
    async fn heal_network_after(&mut self, cluster: &mut Cluster, millis: Range<u64>) -> Result<(), Failure> {
        self.sleep(millis).await;
        self.expect_progress_without_one(cluster).await;
        cluster.environment.network.heal()
    }
}
