//! Faults of the network.

use super::{Fault, Nemesis};
use crate::cluster::Cluster;
use crate::environment::LinkFault;
use crate::failure::Failure;
use rand::Rng;
use std::ops::Range;

impl Nemesis {
    /// Partitions a member from all others. Clients can still connect to it, and must not get new data.
    pub(super) async fn cut_off(&mut self, cluster: &mut Cluster, fault: Fault) -> Result<(), Failure> {
        let index = match fault {
            Fault::CutLeader => self.leader(cluster).await,
            _ => self.any_member(cluster),
        };

        cluster.environment.network.isolate(index, 0..cluster.members.len())?;
        self.heal_network_after(cluster, 1000..7000).await
    }

    pub(super) async fn cut_one_way(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let leader = self.leader(cluster).await;
        let outwards = self.random.random_bool(0.5);
        for other in (0..cluster.len()).filter(|other| *other != leader) {
            let (from, to) = if outwards { (leader, other) } else { (other, leader) };
            cluster.environment.network.cut(from, to)?;
        }

        self.note(if outwards { "from the leader" } else { "to the leader" });
        self.heal_network_after(cluster, 1000..7000).await
    }

    pub(super) async fn cut_pair(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.any_member(cluster);
        let other = (index + 1) % cluster.len();

        cluster.environment.network.cut(index, other)?;
        cluster.environment.network.cut(other, index)?;
        self.heal_network_after(cluster, 1000..7000).await
    }

    pub(super) async fn mute(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.any_member(cluster);
        cluster.environment.network.mute(index)?;
        self.heal_network_after(cluster, 500..6000).await
    }

    pub(super) async fn degrade(&mut self, cluster: &mut Cluster, fault: Fault) -> Result<(), Failure> {
        let index = self.any_member(cluster);
        let link_fault = match fault {
            Fault::Lossy => LinkFault::Lossy(self.random.random_range(2..30)),
            _ => LinkFault::Slow(self.random.random_range(200..2000)),
        };

        cluster.environment.network.degrade(index, link_fault)?;
        self.heal_network_after(cluster, 2000..6000).await
    }

    pub(super) async fn flap(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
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
