//! Membership changes while other members are killed.

use super::Nemesis;
use crate::cluster::{Bootstrap, Cluster};
use crate::failure::Failure;
use pintle_storage::Storage;
use rand::Rng;

impl Nemesis {
    /// Removes a member and adds a new one in its place. Other members are killed during both changes, and the new one
    /// while it catches up.
    pub(super) async fn replace(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.heal().await?;
        let admin = cluster.admin();
        let index = self.any_member(cluster);
        let keeps_running = self.random.random_bool(0.7);
        if !keeps_running {
            self.kill(cluster, index).await?;
        }

        let (removed, restarted) = tokio::join!(admin.remove(index), self.restart_other(cluster, index));
        removed.and(restarted)?;
        self.note(if keeps_running { "running member" } else { "stopped member" });

        self.kill(cluster, index).await?;
        cluster.lose_directory(index)?;
        let (added, restarted) = tokio::join!(admin.add(index), self.restart_other(cluster, index));
        added.and(restarted)?;

        cluster.members[index].bootstrap = Bootstrap::Added;
        cluster.run(index)?;
        self.sleep(0..800).await;
        self.kill(cluster, index).await?;
        cluster.run(index)?;
        cluster.heal().await
    }

    /// Restarts a member with another peer port, after updating its peer URL.
    pub(super) async fn move_member(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.heal().await?;
        let index = self.any_member(cluster);
        self.kill(cluster, index).await?;

        // Created before the port changes, because it finds the member by its old URL.
        let admin = cluster.admin();
        cluster.members[index].peer_port = cluster.free_peer_port(index)?;
        if cluster.members[index].bootstrap == Bootstrap::Alone {
            // With its original flags and another URL, it would be a stranger to the others after a loss of data.
            cluster.members[index].bootstrap = Bootstrap::Added;
        }
        admin.update(index, &cluster.members[index].peer_url()).await?;

        cluster.run(index)?;
        // The member publishes its URLs when it starts, and must not publish the old one.
        cluster.heal().await?;
        self.sleep(0..500).await;
        cluster.admin().await_announced(index).await
    }

    /// Requests membership changes that would cause quorum loss.
    pub(super) async fn reconfigure(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.heal().await?;
        let admin = cluster.admin();
        let down = self.any_member(cluster);
        let healthy = (down + 1) % cluster.len();
        let contact = (down + 2) % cluster.len();

        self.kill(cluster, down).await?;
        // A member that has just failed may still be considered healthy by the leader.
        self.sleep(2500..3500).await;

        if admin.try_remove(contact, healthy).await? {
            self.add_violation(format!(
                "m{healthy} was removed while m{down} was down, which causes quorum loss"
            ));
        }
        if admin.try_add(contact, "https://127.0.0.1:1").await? {
            self.add_violation(format!("an unreachable member was added while m{down} was down"));
        }

        if let Err(error) = cluster.client_of(contact)?.revision().await {
            self.add_violation(format!(
                "two of three members do not respond after rejected changes: {error}"
            ));
        }
        cluster.heal().await
    }

    /// Starts two members with empty data directories, as if their disks were not mounted.
    pub(super) async fn unmount(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.heal().await?;
        if cluster.members.iter().any(|member| member.bootstrap != Bootstrap::Together) {
            // Only initial members can bootstrap a cluster.
            self.note("skipped: not all members are initial ones");
            return Ok(());
        }

        let stays_down = self.any_member(cluster);
        let others: Vec<usize> = (0..cluster.len()).filter(|index| *index != stays_down).collect();
        for index in 0..cluster.len() {
            self.kill(cluster, index).await?;
        }

        for index in &others {
            cluster.members[*index].directories += 1;
            cluster.run(*index)?;
        }

        self.sleep(3000..5000).await;
        for index in &others {
            if cluster.client_of(*index)?.revision().await.is_ok() {
                self.add_violation(format!(
                    "m{index} bootstrapped a new cluster while m{stays_down} had the data of the old one"
                ));
            }

            self.kill(cluster, *index).await?;
            cluster.lose_directory(*index)?;
            // Switch back to the original data directory.
            cluster.members[*index].directories -= 2;
        }
        cluster.heal().await
    }

    /// Kills and restarts a member other than this one, after a random delay.
    async fn restart_other(&mut self, cluster: &mut Cluster, index: usize) -> Result<(), Failure> {
        self.sleep(0..150).await;
        let other = (index + self.random.random_range(1..cluster.len())) % cluster.len();
        self.kill(cluster, other).await?;
        self.sleep(100..1200).await;
        cluster.run(other)
    }
}
