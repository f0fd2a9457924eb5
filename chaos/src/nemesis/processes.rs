//! Faults of processes: kills, pauses and clock jumps.

use super::Nemesis;
use crate::cluster::{Cluster, Process};
use crate::environment::Clock;
use crate::failure::Failure;
use rand::Rng;
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for a member to write a snapshot.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(8);
/// Polling interval; writing a snapshot takes milliseconds.
const POLL_INTERVAL: Duration = Duration::from_micros(300);
/// Offsets of a clock that has jumped, in seconds.
const JUMPS: [i64; 6] = [-400 * 86_400, -7200, -30, 30, 7200, 400 * 86_400];

impl Nemesis {
    /// Kills one member, sometimes a second one as well, and restarts them after random delays.
    pub(super) async fn kill_one(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let first = self.any_member(cluster);
        self.kill(cluster, first).await?;
        self.sleep(10..900).await;

        if self.random.random_bool(0.2) {
            let second = self.any_member(cluster);
            self.kill(cluster, second).await?;
            self.sleep(10..400).await;
            cluster.run(second)?;
        }
        cluster.run(first)
    }

    /// Kills the leader of a healthy cluster, and measures the time until writes continue.
    pub(super) async fn kill_leader(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.heal().await?;
        self.expect_progress().await;
        let Some(leader) = cluster.admin().leadership().await else {
            self.note("there was no leader");
            return Ok(());
        };

        let killed = Instant::now();
        self.kill(cluster, leader.index).await?;
        self.expect_progress().await;
        self.statistics.failovers.push(killed.elapsed());

        cluster.run(leader.index)
    }

    pub(super) async fn kill_all(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        for index in 0..cluster.len() {
            self.kill(cluster, index).await?;
        }
        for index in 0..cluster.len() {
            cluster.run(index)?;
        }
        self.sleep(500..1500).await;
        Ok(())
    }

    /// Kills a member as soon as it has an unfinished snapshot.
    pub(super) async fn kill_snapshotting(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let deadline = Instant::now() + SNAPSHOT_TIMEOUT;
        while Instant::now() < deadline {
            if let Some(index) = (0..cluster.len()).find(|index| has_unfinished_snapshot(cluster, *index)) {
                self.kill(cluster, index).await?;
                let is_incomplete = has_unfinished_snapshot(cluster, index);
                self.note(if is_incomplete { "snapshot incomplete" } else { "snapshot just completed" });

                self.sleep(10..300).await;
                return cluster.run(index);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }

        self.note("no snapshot was written");
        Ok(())
    }

    /// Pauses a member until the others have continued without it, and resumes it with its outdated state.
    pub(super) async fn hold(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.any_member(cluster);
        cluster.set_paused(index, true)?;
        self.sleep(500..5000).await;
        self.expect_progress_without_one(cluster).await;
        cluster.set_paused(index, false)
    }

    /// Lets the clock of one member jump. Half of the time it is made the leader, whose clock counts for leases.
    pub(super) async fn jump_clock_of_member(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let Some(library) = cluster.environment.faketime.clone() else { return Ok(()) };
        let index = self.any_member(cluster);
        let clock = self.restart_with_clock(&mut cluster.members[index].process, &library).await?;
        cluster.heal().await?;

        if self.random.random_bool(0.5) && cluster.admin().try_move_leader(index).await {
            self.note("leader");
        }
        self.jump(&clock).await
    }

    /// Restarts a process with a clock that can be set.
    pub(crate) async fn restart_with_clock(
        &mut self,
        process: &mut Process,
        library: &Path,
    ) -> Result<Clock, Failure> {
        let mut clock = Clock::create(library, process.log.path().with_extension("clock"))?;
        self.kill_process(process).await?;
        process.next_variables = clock.variables();
        process.start()?;
        clock.pid = process.pid();

        Ok(clock)
    }

    /// Lets a clock jump a few times, and sets it right again. Writes must continue.
    pub(crate) async fn jump(&mut self, clock: &Clock) -> Result<(), Failure> {
        for _ in 0..3 {
            clock.set_offset(JUMPS[self.random.random_range(0..JUMPS.len())])?;
            self.sleep(1500..2500).await;
            self.expect_progress().await;
        }
        clock.set_offset(0)
    }
}

fn has_unfinished_snapshot(cluster: &Cluster, index: usize) -> bool {
    let directory = cluster.members[index].directory().join("snapshots");
    let Ok(files) = std::fs::read_dir(directory) else { return false };
    files.flatten().any(|file| file.file_name().to_string_lossy().ends_with(".unfinished"))
}
