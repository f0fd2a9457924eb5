//! Faults of disks: full, failing or without power, and slow syncs and failing reads, which are injected into system
//! calls.

use super::Nemesis;
use super::damage::files;
use crate::cluster::{Cluster, HEAL_TIMEOUT};
use crate::environment::{Injection, SyscallFault};
use crate::failure::Failure;
use crate::workload::is_full;
use pintle_storage::etcd::Etcd;
use pintle_storage::{Error, KeyRange, Op, RangeRequest, Storage, Txn};
use rand::Rng;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for members to react to a full disk, or to free space.
const REACTION_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for a member to stop after its log can't be written.
const EXIT_TIMEOUT: Duration = Duration::from_secs(40);
/// Key of the writes that test whether the storage accepts them.
const PROBE: &str = "/probe";

/// Delay of a sync that lasts until the fault ends.
const FOREVER: Duration = Duration::from_secs(600);
/// Time for which reads fail.
const READ_ERRORS_LAST: Duration = Duration::from_secs(3);
const NOT_TRACED: &str = "skipped: strace can't attach";

impl Nemesis {
    /// The other members must accept writes, also those that are sent to the member with the full disk. That member
    /// must not stop.
    pub(super) async fn fill_one(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.heal().await?;
        let index = self.any_member(cluster);
        let client = cluster.client_of(index)?;
        cluster.environment.disks[index].fill(cluster.members[index].reserve_bytes() / 2)?;

        self.sleep(1500..6000).await;
        if !within(REACTION_TIMEOUT, async || put(&client).await.is_ok()).await {
            self.add_violation(format!("the disk of m{index} was full, and writes to it failed"));
        }
        self.expect_progress_without_one(cluster).await;
        self.check_for_exits(cluster).await?;

        cluster.environment.disks[index].free()?;
        cluster.heal().await
    }

    /// Writes must be rejected with NOSPACE, deletes and reads must succeed, and writes must succeed again when there
    /// is free space.
    pub(super) async fn fill_all(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.heal().await?;
        let client = cluster.client()?;

        for (disk, member) in cluster.environment.disks.iter().zip(&cluster.members) {
            disk.fill(member.reserve_bytes() / 2)?;
        }

        if !within(REACTION_TIMEOUT, async || put(&client).await.is_err_and(|error| is_full(&error))).await {
            self.add_violation("all disks were full, but writes were not rejected with NOSPACE".to_owned());
        }
        if !within(REACTION_TIMEOUT, async || delete(&client).await.is_ok()).await {
            self.add_violation("all disks were full, and deletes failed".to_owned());
        }
        let read = async || client.range(RangeRequest::new(KeyRange::key(PROBE))).await.is_ok();
        if !within(REACTION_TIMEOUT, read).await {
            self.add_violation("all disks were full, and reads failed".to_owned());
        }

        self.sleep(500..3000).await;
        self.check_for_exits(cluster).await?;

        for disk in &cluster.environment.disks {
            disk.free()?;
        }
        if !within(REACTION_TIMEOUT, async || put(&client).await.is_ok()).await {
            self.add_violation("there was free space again, but writes were still rejected".to_owned());
        }
        cluster.heal().await
    }

    /// Another program uses the last free byte before the member can react. The member may stop, but must start again
    /// when there is free space.
    pub(super) async fn fill_completely(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.heal().await?;
        let index = self.any_member(cluster);
        cluster.environment.disks[index].fill(0)?;

        self.sleep(1500..5000).await;
        self.expect_progress_without_one(cluster).await;
        let has_ended = cluster.members[index].process.has_exited();
        self.note(if has_ended { "member stopped" } else { "member continued" });

        cluster.environment.disks[index].free()?;
        if has_ended {
            cluster.kill(index).await?;
        }
        cluster.heal().await
    }

    /// The member must stop at the first error, without acknowledging further writes. The others continue.
    pub(super) async fn break_disk(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.heal().await?;
        let index = self.any_member(cluster);
        cluster.environment.disks[index].fail_writes()?;

        if cluster.await_end(index, EXIT_TIMEOUT).await? {
            self.note("member stopped");
        } else {
            // Only blocks that were already allocated have been written.
            self.note("no write failed");
            self.kill(cluster, index).await?;
        }

        self.expect_progress_without_one(cluster).await;
        cluster.environment.disks[index].repair()?;
        cluster.run(index)?;
        cluster.heal().await
    }

    /// Only a part of a log write succeeds, and all later ones fail.
    pub(super) async fn truncate_writes(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.heal().await?;
        let index = self.any_member(cluster);
        let bytes = self.random.random_range(20_000..200_000);
        cluster.members[index].process.limit_files(bytes)?;

        if cluster.await_end(index, EXIT_TIMEOUT).await? {
            self.note("member stopped");
        } else {
            self.add_violation(format!("m{index} continues although its log can't be written"));
            self.kill(cluster, index).await?;
        }

        cluster.run(index)?;
        cluster.heal().await
    }

    /// Simulates power losses: first the processes are stopped, then the file systems are shut down without flushing.
    /// In the opposite order, a concurrent fsync could return success.
    pub(super) async fn lose_power(&mut self, cluster: &mut Cluster, all: bool) -> Result<(), Failure> {
        let indexes: Vec<usize> =
            if all { (0..cluster.len()).collect() } else { vec![self.any_member(cluster)] };

        for index in &indexes {
            cluster.set_paused(*index, true)?;
        }
        for index in &indexes {
            cluster.environment.disks[*index].power_off()?;
        }

        for index in &indexes {
            self.kill(cluster, *index).await?;
        }
        for index in &indexes {
            cluster.environment.disks[*index].power_on()?;
        }

        self.sleep(10..500).await;
        for index in indexes {
            cluster.run(index)?;
        }
        Ok(())
    }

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

pub(super) async fn put(client: &Etcd) -> Result<(), Error> {
    write(client, Op::put(PROBE, "probe")).await
}

async fn delete(client: &Etcd) -> Result<(), Error> {
    write(client, Op::delete(PROBE)).await
}

async fn write(client: &Etcd, op: Op) -> Result<(), Error> {
    client.txn(Txn::new().then(op)).await.map(drop)
}

/// Whether a condition becomes true before the timeout.
pub(crate) async fn within(timeout: Duration, is_true: impl AsyncFn() -> bool) -> bool {
    let deadline = Instant::now() + timeout;
    while !is_true().await {
        if Instant::now() > deadline {
            return false;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    true
}

async fn inject(cluster: &Cluster, index: usize, fault: &SyscallFault) -> Result<Option<Injection>, Failure> {
    match cluster.members[index].process.pid() {
        Some(pid) => Injection::start(pid, fault).await,
        None => Ok(None),
    }
}
