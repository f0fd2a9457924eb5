//! Faults of processes: kills and pauses.

use super::Nemesis;
use crate::cluster::Cluster;
use crate::failure::Failure;
use rand::Rng;
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for a member to write a snapshot.
const SNAPSHOT_MAX: Duration = Duration::from_secs(8);
/// Polling interval; writing a snapshot takes milliseconds.
const LOOK: Duration = Duration::from_micros(300);

impl Nemesis {
    /// Kills one member, sometimes a second one as well, and restarts them after random delays.
    pub(super) async fn kill_one(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let first = self.any(cluster);
        self.kill(cluster, first).await?;
        self.rest(10..900).await;
        if self.random.random_bool(0.2) {
            let second = self.any(cluster);
            self.kill(cluster, second).await?;
            self.rest(10..400).await;
            cluster.run(second)?;
        }
        cluster.run(first)
    }

    pub(super) async fn kill_all(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        for index in 0..cluster.len() {
            self.kill(cluster, index).await?;
        }
        for index in 0..cluster.len() {
            cluster.run(index)?;
        }
        self.rest(500..1500).await;
        Ok(())
    }

    /// Kills a member as soon as it has an unfinished snapshot.
    pub(super) async fn kill_snapshotting(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let deadline = Instant::now() + SNAPSHOT_MAX;
        while Instant::now() < deadline {
            let writes = |index: &usize| is_writing(&cluster.members[*index].directory().join("snapshots"));
            if let Some(index) = (0..cluster.len()).find(writes) {
                self.kill(cluster, index).await?;
                let left = is_writing(&cluster.members[index].directory().join("snapshots"));
                self.note(if left { "snapshot incomplete" } else { "snapshot just completed" });
                self.rest(10..300).await;
                return cluster.run(index);
            }
            tokio::time::sleep(LOOK).await;
        }
        self.note("no snapshot was written");
        Ok(())
    }

    /// Pauses a member until the others have continued without it, and resumes it with its outdated state.
    pub(super) async fn hold(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.any(cluster);
        cluster.hold(index, true)?;
        self.rest(500..5000).await;
        cluster.hold(index, false)
    }
}

fn is_writing(directory: &Path) -> bool {
    let Ok(files) = std::fs::read_dir(directory) else { return false };
    files.flatten().any(|file| file.file_name().to_string_lossy().ends_with(".unfinished"))
}
