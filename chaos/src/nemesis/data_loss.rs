//! A member loses its data directory, or gets an old copy of it. It has forgotten votes and acknowledged entries, and
//! must get them back from the others before it votes again.

use super::Nemesis;
use super::damage::{REPAIRING, restart};
use super::disks::{put, within};
use crate::cluster::{Bootstrap, Cluster, HEAL_TIMEOUT};
use crate::environment::tool;
use crate::failure::Failure;
use std::time::Duration;

/// Timeout for a first member to notice its loss.
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);
/// What it logs then.
const REJECTED: &str = "add the other members to --initial-cluster";
/// What a first member logs if the others have contacted it too late.
const CONTESTED: &str = "it has probably lost its data directory";
/// A first member waits 1.5 election timeouts for the others to contact it, and then serves an empty cluster. That
/// is a known limit, which a busy machine must not reach.
const LONG_ELECTION_TIMEOUT: &str = "ETCD_ELECTION_TIMEOUT=10000";

impl Nemesis {
    /// Any member starts with an empty data directory.
    pub(super) async fn lose_directory(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.any_member(cluster);
        self.wipe(cluster, index).await
    }

    /// The first member of a cluster that has grown starts with an empty data directory and its original flags,
    /// which name no other member.
    pub(super) async fn wipe_first(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        if cluster.founder_url != Some(cluster.members[0].peer_url()) {
            self.note("skipped: the first member has moved, or the cluster was restored");
            return Ok(());
        }

        cluster.members[0].bootstrap = Bootstrap::Alone;
        self.wipe(cluster, 0).await
    }

    async fn wipe(&mut self, cluster: &mut Cluster, index: usize) -> Result<(), Failure> {
        cluster.heal().await?;
        cluster.admin().await_announced(index).await?;
        let reversions = cluster.reversions();

        self.kill(cluster, index).await?;
        cluster.lose_directory(index)?;
        if cluster.members[index].bootstrap == Bootstrap::Alone {
            self.expect_first_member_to_stop(cluster, index).await?;
        }

        if !restart(cluster, index).await?.contains("has rejoined with the new ID") {
            self.add_violation(format!("m{index} did not notice that its data directory is empty"));
        }
        self.note("repaired");
        self.statistics.explained_reversions += cluster.reversions().saturating_sub(reversions);
        Ok(())
    }

    /// A member whose flags name no other one can't repair itself. As its error says, an operator adds them.
    async fn expect_first_member_to_stop(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
    ) -> Result<(), Failure> {
        let length = cluster.members[index].process.log.length();
        cluster.members[index].process.next_variables = vec![LONG_ELECTION_TIMEOUT.to_owned()];
        cluster.run(index)?;

        let has_ended = cluster.await_end(index, EXIT_TIMEOUT).await?;
        let log = cluster.members[index].process.log.since(length);
        if !has_ended || !(log.contains(REJECTED) || log.contains(CONTESTED)) {
            self.add_violation(format!("m{index} did not stop with its empty data directory:\n{log}"));
        }

        cluster.kill(index).await?;
        cluster.lose_directory(index)?;
        cluster.members[index].bootstrap = Bootstrap::Together;
        Ok(())
    }

    /// A follower starts with an earlier copy of its data directory.
    pub(super) async fn use_old_disk(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.heal().await?;
        let index = (self.leader(cluster).await + 1) % cluster.len();
        let directory = cluster.members[index].directory();
        let copy = directory.with_file_name("copy");
        let reversions = cluster.reversions();

        self.kill(cluster, index).await?;
        tool::copy_directory(&directory, &copy)?;
        cluster.heal().await?;

        // The member acknowledges entries that the copy lacks. Only the leader of this term knows that.
        let admin = cluster.admin();
        let leadership = admin.leadership().await.filter(|leadership| leadership.index != index);
        let client = cluster.client_of(index)?;
        if !within(HEAL_TIMEOUT, async || put(&client).await.is_ok()).await {
            return Err(cluster.unhealthy(format!("writes through m{index} fail after its restart")));
        }
        self.sleep(500..1500).await;

        self.kill(cluster, index).await?;
        std::fs::remove_dir_all(&directory)?;
        std::fs::rename(&copy, &directory)?;

        if restart(cluster, index).await?.contains(REPAIRING) {
            self.note("repaired");
        } else if leadership.is_some() && leadership == admin.leadership().await {
            self.add_violation(format!("m{index} runs with an old copy of its data directory"));
        } else {
            self.note("not detected, because the leader has changed");
        }

        self.statistics.explained_reversions += cluster.reversions().saturating_sub(reversions);
        Ok(())
    }
}
