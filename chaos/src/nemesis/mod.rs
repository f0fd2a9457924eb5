//! Fault injection (Jepsen's "nemesis"), reproducible by its seed.
//!
//! ```text
//! fault      all kinds of faults
//! processes  kills, pauses            network  partitions, lossy and slow links
//! disks      full, failing, off       damage   bit flips, lost data             membership   replaced and moved members
//! ```
//!
//! Faults with a specific expected outcome wait for a healthy cluster before and after. The others are injected in
//! whatever state the previous one left.

mod damage;
mod disks;
mod fault;
mod membership;
mod network;
mod processes;
mod statistics;

pub(crate) use fault::{FAULTS, Fault, NO_FAULT};
pub(crate) use statistics::Statistics;

use crate::clients::Outages;
use crate::cluster::Cluster;
use crate::failure::Failure;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// Injects one fault after the other.
#[derive(Debug)]
pub(crate) struct Nemesis {
    random: StdRng,
    choice: Vec<(Fault, u32)>,
    outages: Arc<Outages>,
    now: Fault,
    pub(crate) statistics: Statistics,
}

impl Nemesis {
    /// Selects the faults in `wanted`, or all, as far as the cluster supports them.
    pub(crate) fn new(seed: u64, cluster: &Cluster, wanted: &[Fault], outages: &Arc<Outages>) -> Nemesis {
        let is_wanted = |fault: Fault| wanted.is_empty() || wanted.contains(&fault);
        let choice = FAULTS
            .iter()
            .filter(|(fault, ..)| is_wanted(*fault) && fault.is_possible(cluster))
            .map(|(fault, _, weight)| (*fault, *weight))
            .collect();
        Nemesis {
            random: StdRng::seed_from_u64(seed),
            choice,
            outages: Arc::clone(outages),
            now: Fault::Kill,
            statistics: Statistics::default(),
        }
    }

    /// Injects a random fault, followed by a pause for a partial recovery.
    pub(crate) async fn inject(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let Some(fault) = self.choose() else {
            self.rest(500..1000).await;
            return Ok(());
        };
        self.now = fault;
        self.outages.begin(fault.name());
        self.statistics.faults.entry(fault).or_default().times += 1;
        let injected = match fault {
            Fault::Kill => self.kill_one(cluster).await,
            Fault::KillAll => self.kill_all(cluster).await,
            Fault::KillSnapshotting => self.kill_snapshotting(cluster).await,
            Fault::Hold => self.hold(cluster).await,
            Fault::CutLeader | Fault::CutMember => self.cut_off(cluster).await,
            Fault::CutOneWay => self.cut_one_way(cluster).await,
            Fault::CutPair => self.cut_pair(cluster).await,
            Fault::Mute => self.mute(cluster).await,
            Fault::Lossy | Fault::Slow => self.spoil(cluster).await,
            Fault::Flap => self.flap(cluster).await,
            Fault::FullOne => self.fill_one(cluster).await,
            Fault::FullAll => self.fill_all(cluster).await,
            Fault::Brimful => self.fill_to_the_brim(cluster).await,
            Fault::BrokenDisk => self.break_disk(cluster).await,
            Fault::ShortWrite => self.cut_short(cluster).await,
            Fault::PowerLoss => self.lose_power(cluster, false).await,
            Fault::PowerLossAll => self.lose_power(cluster, true).await,
            Fault::FlipState => self.flip_state(cluster).await,
            Fault::FlipSnapshot => self.flip_snapshot(cluster).await,
            Fault::FlipLog => self.flip_log(cluster).await,
            Fault::LoseDirectory => self.lose_directory(cluster).await,
            Fault::Replace => self.replace(cluster).await,
            Fault::Move => self.move_member(cluster).await,
            Fault::Reconfigure => self.reconfigure(cluster).await,
            Fault::Unmount => self.unmount(cluster).await,
        };
        injected.map_err(|failure| failure.under(fault.name()))?;
        self.rest(200..1200).await;
        self.check_for_exits(cluster).await
    }

    fn choose(&mut self) -> Option<Fault> {
        let total: u32 = self.choice.iter().map(|(_, weight)| weight).sum();
        if total == 0 {
            return None;
        }
        let mut at = self.random.random_range(0..total);
        self.choice.iter().find_map(|(fault, weight)| {
            let is_it = at < *weight;
            at = at.saturating_sub(*weight);
            is_it.then_some(*fault)
        })
    }

    /// Members must not stop by themselves, except during faults that check this on their own.
    async fn check_for_exits(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        for index in 0..cluster.len() {
            if cluster.members[index].has_exited() {
                let log = cluster.members[index].log_tail();
                self.broken(format!("m{index} stopped by itself; end of its log:\n{log}"));
                cluster.kill(index).await?;
                cluster.run(index)?;
            }
        }
        Ok(())
    }

    /// Records a violation.
    fn broken(&mut self, what: String) {
        self.statistics.broken.push(format!("{}: {what}", self.now.name()));
    }

    /// Records the outcome of the current fault.
    fn note(&mut self, outcome: &'static str) {
        *self.statistics.faults.entry(self.now).or_default().outcomes.entry(outcome).or_default() += 1;
    }

    /// Kills a member if it is running, and counts it.
    async fn kill(&mut self, cluster: &mut Cluster, index: usize) -> Result<(), Failure> {
        if cluster.is_running(index) {
            cluster.kill(index).await?;
            self.statistics.faults.entry(self.now).or_default().kills += 1;
        }
        Ok(())
    }

    fn any(&mut self, cluster: &Cluster) -> usize {
        self.random.random_range(0..cluster.len())
    }

    /// The leader, or any member if there is none.
    async fn leader(&mut self, cluster: &Cluster) -> usize {
        match cluster.admin().leader().await {
            Some(index) => index,
            None => self.any(cluster),
        }
    }

    async fn rest(&mut self, millis: Range<u64>) {
        let millis = self.random.random_range(millis);
        tokio::time::sleep(Duration::from_millis(millis)).await;
    }
}
