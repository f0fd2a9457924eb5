//! Faults of disks that show in system calls: slow and hanging syncs, and failing reads.

use super::Nemesis;
use super::damage::files;
use super::disks::within;
use crate::cluster::{Cluster, HEAL_TIMEOUT};
use crate::environment::{Injection, SyscallFault};
use crate::failure::Failure;
use rand::Rng;
use std::time::Duration;

/// Delay of a sync that lasts until the fault ends.
const FOREVER: Duration = Duration::from_secs(600);
/// Time for which reads fail.
const READ_ERRORS_LAST: Duration = Duration::from_secs(3);
const NOT_TRACED: &str = "skipped: strace can't attach";

impl Nemesis {
    /// Each sync of one member is slow. Writes must continue.
    pub(super) async fn slow_disk(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let delay = Duration::from_millis(self.random.random_range(20..800));
        self.delay_syncs(cluster, delay).await
    }

    /// No sync of one member completes. The others must continue without it, and replace it as the leader.
    pub(super) async fn hang_disk(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        self.delay_syncs(cluster, FOREVER).await
    }

    async fn delay_syncs(&mut self, cluster: &mut Cluster, delay: Duration) -> Result<(), Failure> {
        cluster.heal().await?;
        let hits_leader = self.random.random_bool(0.7);
        let index = if hits_leader { self.leader(cluster).await } else { self.any_member(cluster) };
        let Some(injection) = inject(cluster, index, &SyscallFault::DelaySyncs(delay)).await? else {
            self.note(NOT_TRACED);
            return Ok(());
        };

        self.sleep(3000..6000).await;
        // Such a leader can commit through its followers for a while, so progress alone proves nothing.
        if delay == FOREVER && cluster.len() > 2 {
            let admin = cluster.admin();
            let is_replaced = async || admin.leadership().await.is_some_and(|leader| leader.index != index);
            if !within(HEAL_TIMEOUT, is_replaced).await {
                self.add_violation(format!(
                    "the disk of m{index} hangs, and no other member has become the leader"
                ));
            }
        }

        self.expect_progress_without_one(cluster).await;
        self.note(if hits_leader { "leader" } else { "any member" });
        injection.end().await
    }

    /// Reads fail while a member starts, which is when it reads most. It may stop, or rebuild its state. It must
    /// serve no wrong data, and start when the disk works again.
    pub(super) async fn fail_reads(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.kill_any(cluster).await?;
        let part = ["log", "snapshots", "state"][self.random.random_range(0..3)];
        let directory = cluster.members[index].directory();
        let files: Vec<_> = files(&directory.join(part))?.into_iter().map(|(path, _)| path).collect();
        if files.is_empty() {
            self.note("no such file yet");
            return cluster.heal().await;
        }

        if part == "snapshots" {
            // Without its state, the member needs a snapshot.
            std::fs::remove_dir_all(directory.join("state"))?;
        }
        let fault = SyscallFault::FailReads { files, from: self.random.random_range(1..4) };

        cluster.run(index)?;
        cluster.set_paused(index, true)?;
        let injection = inject(cluster, index, &fault).await?;
        cluster.set_paused(index, false)?;
        let Some(injection) = injection else {
            self.note(NOT_TRACED);
            return cluster.heal().await;
        };

        let mut has_ended = cluster.await_end(index, READ_ERRORS_LAST).await?;
        self.expect_progress_without_one(cluster).await;
        injection.end().await?;
        has_ended |= cluster.members[index].process.has_exited();
        self.note(format!("{part}: member {}", if has_ended { "stopped" } else { "continued" }));

        // A read that has failed may still stop it.
        cluster.kill(index).await?;
        cluster.heal().await
    }
}

async fn inject(cluster: &Cluster, index: usize, fault: &SyscallFault) -> Result<Option<Injection>, Failure> {
    match cluster.members[index].process.pid() {
        Some(pid) => Injection::start(pid, fault).await,
        None => Ok(None),
    }
}
