//! Faults of stored data: bit flips.

use super::Nemesis;
use crate::cluster::{Bootstrap, Cluster};
use crate::failure::Failure;
use rand::Rng;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Timeout for a member to reject its data directory.
pub(super) const EXIT_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout until another member has a suitable snapshot.
const FETCH_TIMEOUT: Duration = Duration::from_secs(90);
/// Interval at which a starting member is polled, and at which its start is repeated.
const START_POLL: Duration = Duration::from_millis(500);
/// Size of the header of a log record: length and checksum.
const HEADER_BYTES: usize = 8;

impl Nemesis {
    /// Detected damage must cause the state to be rebuilt; undetected damage must not affect any response.
    pub(super) async fn flip_state(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.kill_any(cluster).await?;
        let state = cluster.members[index].directory().join("state");

        // Skip state that was moved aside earlier.
        let mut in_use = files(&state)?;
        in_use.retain(|(path, _)| !path.components().any(|part| part.as_os_str() == "damaged"));
        if let Some((largest, size)) = in_use.into_iter().max_by_key(|(_, size)| *size) {
            flip(&largest, self.random.random_range(0..size.max(1)))?;
        }

        let length = cluster.members[index].process.log.length();
        cluster.run(index)?;
        cluster.heal().await?;

        let log = cluster.members[index].process.log.since(length);
        self.note(if log.contains("set aside") { "state rebuilt" } else { "not detected" });
        Ok(())
    }

    /// An older snapshot and the log must suffice. If there is none, or both are damaged, the member must fetch one
    /// from another member, as soon as that has one that is recent enough.
    pub(super) async fn flip_snapshot(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.kill_any(cluster).await?;
        let directory = cluster.members[index].directory();
        let mut snapshots = files(&directory.join("snapshots"))?;
        snapshots.retain(|(path, _)| path.extension().is_some_and(|extension| extension == "snapshot"));
        snapshots.sort();
        if cluster.len() == 1 && snapshots.len() == 1 {
            self.note("the only snapshot of the only member is left intact");
            return cluster.heal().await;
        }

        let flipped = if cluster.len() > 2 && self.random.random_bool(0.4) { 2 } else { 1 };
        for (path, size) in snapshots.iter().rev().take(flipped) {
            flip(path, self.random.random_range(0..(*size).max(1)))?;
        }
        // Without its state, the member needs a snapshot.
        std::fs::remove_dir_all(directory.join("state"))?;

        let length = cluster.members[index].process.log.length();
        self.start_with_snapshot(cluster, index).await?;
        cluster.heal().await?;

        let log = cluster.members[index].process.log.since(length);
        if !snapshots.is_empty() && !log.contains("a snapshot can't be used") {
            self.add_violation(format!("m{index} did not detect a bit flip in its latest snapshot"));
        }

        if log.contains("asking the other members") {
            self.note("restored from another member");
        } else if snapshots.len() > flipped {
            self.note("restored from the older snapshot");
        } else {
            self.note("restored from the log");
        }
        Ok(())
    }

    /// The member must fail to start and report the position of the damage. It is then replaced.
    pub(super) async fn flip_log(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.kill_any(cluster).await?;
        let mut segments = files(&cluster.members[index].directory().join("log"))?;
        segments.sort();

        let mut records = Vec::new();
        for (path, _) in &segments {
            let bodies = record_bodies(&std::fs::read(path)?);
            records.extend(bodies.into_iter().map(|(offset, length)| (path, offset, length)));
        }

        // Damage of the last record can't be distinguished from a write that was interrupted.
        records.pop();
        if records.is_empty() {
            self.note("the log was empty");
            return cluster.heal().await;
        }

        let (path, offset, length) = records[self.random.random_range(0..records.len())];
        flip(path, offset + self.random.random_range(0..length))?;
        self.expect_failed_start(cluster, index, &["is damaged at byte"]).await?;

        cluster.replace(index).await?;
        self.note("rejected, member replaced");
        cluster.heal().await
    }

    /// Starts a member that may need the snapshot of another one, until there is one that is recent enough.
    pub(super) async fn start_with_snapshot(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
    ) -> Result<(), Failure> {
        let deadline = Instant::now() + FETCH_TIMEOUT;
        let log = cluster.members[index].process.log.clone();
        let bootstrap = cluster.members[index].bootstrap;
        let mut length = log.length();
        cluster.run(index)?;

        while Instant::now() < deadline && !log.since(length).contains("serving clients") {
            if !cluster.await_end(index, START_POLL).await? {
                continue;
            }
            if !log.since(length).contains("hands out a snapshot") {
                break;
            }

            // The flags of a member that has begun alone name no others. As its error says, an operator adds them.
            if bootstrap == Bootstrap::Alone {
                cluster.members[index].bootstrap = Bootstrap::Together;
            }

            sleep(START_POLL).await;
            length = log.length();
            cluster.run(index)?;
        }

        cluster.members[index].bootstrap = bootstrap;
        Ok(())
    }

    /// Kills a member of a healthy cluster.
    pub(super) async fn kill_any(&mut self, cluster: &mut Cluster) -> Result<usize, Failure> {
        cluster.heal().await?;
        let index = self.any_member(cluster);
        self.kill(cluster, index).await?;
        Ok(index)
    }

    /// Starts a member, which must end with one of these messages.
    pub(super) async fn expect_failed_start(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
        messages: &[&str],
    ) -> Result<(), Failure> {
        let length = cluster.members[index].process.log.length();
        cluster.run(index)?;

        let deadline = Instant::now() + EXIT_TIMEOUT;
        loop {
            if !cluster.await_end(index, EXIT_TIMEOUT).await? {
                self.add_violation(format!("m{index} started, but must be rejected: {messages:?}"));
                return cluster.kill(index).await;
            }
            if Instant::now() > deadline || !cluster.restart_if_unanswered(index).await? {
                break;
            }
        }

        let output = cluster.members[index].process.log.since(length);
        if !messages.iter().any(|message| output.contains(message)) {
            self.add_violation(format!(
                "m{index} was rejected without one of the messages {messages:?}:\n{output}"
            ));
        }
        Ok(())
    }
}

/// All files in a directory and its subdirectories, with their sizes.
pub(super) fn files(directory: &Path) -> io::Result<Vec<(PathBuf, u64)>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            found.extend(files(&entry.path())?);
        } else {
            found.push((entry.path(), metadata.len()));
        }
    }
    Ok(found)
}

/// Positions and lengths of the record bodies in a log segment.
fn record_bodies(segment: &[u8]) -> Vec<(u64, u64)> {
    let mut bodies = Vec::new();
    let mut offset = 0;
    while let Some(head) = segment.get(offset..offset + 4) {
        let length = u32::from_le_bytes(head.try_into().expect("the slice has four bytes")) as usize;
        if length == 0 || offset + HEADER_BYTES + length > segment.len() {
            break;
        }
        bodies.push(((offset + HEADER_BYTES) as u64, length as u64));
        offset += HEADER_BYTES + length;
    }
    bodies
}

/// Flips one bit of a file, and syncs it.
fn flip(path: &Path, offset: u64) -> io::Result<()> {
    let file = File::options().read(true).write(true).open(path)?;
    let mut byte = [0];
    file.read_exact_at(&mut byte, offset)?;
    file.write_all_at(&[byte[0] ^ 0x10], offset)?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_bodies_are_found_up_to_the_preallocated_part() {
        let record = |length: u8| [vec![length, 0, 0, 0, 9, 9, 9, 9], vec![1; length.into()]].concat();
        let segment = [record(3), record(5), vec![0; 20]].concat();

        assert_eq!(record_bodies(&segment), [(8, 3), (19, 5)]);
        assert_eq!(record_bodies(&segment[..20]), [(8, 3)], "the second is torn");
        assert!(record_bodies(&[]).is_empty());
    }
}
