//! Damage to the files of a member, as real disks cause it. The member must repair itself.

use super::Nemesis;
use super::disks::within;
use crate::cluster::Cluster;
use crate::failure::Failure;
use rand::Rng;
use rand::seq::IndexedRandom;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// What a member logs for each repair.
pub(super) const REPAIRING: &str = "repairing damaged data";
/// What a member logs if it waits for somebody to stop it.
const FROZEN: &str = "save a backup now";
/// Time for the scrub to find damage. It rests for 8 s for each mebibyte of files.
const SCRUB_TIMEOUT: Duration = Duration::from_secs(30);
/// Size of the header of a log record: length and checksum.
const HEADER_BYTES: usize = 8;
/// Size of a block that is zeroed or misplaced.
const BLOCK_BYTES: u64 = 4096;
/// The parts of a data directory, by the beginning of their paths.
const PARTS: [&str; 6] = ["log/", "log.end", "snapshots/", "state/state-", "member.json", "member.copy"];

/// What happens to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Damage {
    ChangedBit,
    /// Also what a lost write leaves in a new block.
    ZeroedBlock,
    /// A block gets the content of another one.
    MisplacedBlock,
    CutFile,
    MissingFile,
}

impl Damage {
    const ALL: [Damage; 5] = [
        Damage::ChangedBit,
        Damage::ZeroedBlock,
        Damage::MisplacedBlock,
        Damage::CutFile,
        Damage::MissingFile,
    ];
}

impl Nemesis {
    /// Detected damage must cause the state to be rebuilt; undetected damage must not affect any response.
    pub(super) async fn flip_state(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.kill_any(cluster).await?;
        let state = cluster.members[index].directory().join("state");

        // Skip state that was moved aside earlier.
        let mut in_use = files(&state)?;
        in_use.retain(|(path, _)| !path.components().any(|part| part.as_os_str() == "damaged"));
        if let Some((largest, _)) = in_use.into_iter().max_by_key(|(_, size)| *size) {
            self.damage(&largest, Damage::ChangedBit)?;
        }

        let log = restart(cluster, index).await?;
        self.note(if log.contains("set aside") { "state rebuilt" } else { "not detected" });
        Ok(())
    }

    /// An older snapshot and the log must suffice. If there is none, or both are damaged, the member must rejoin.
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
        for (path, _) in snapshots.iter().rev().take(flipped) {
            self.damage(path, Damage::ChangedBit)?;
        }
        // Without its state, the member needs a snapshot.
        std::fs::remove_dir_all(directory.join("state"))?;

        let log = restart(cluster, index).await?;
        if !snapshots.is_empty() && !log.contains(".snapshot is damaged") {
            self.add_violation(format!("m{index} did not detect a bit flip in its latest snapshot"));
        }

        if log.contains("has rejoined") {
            self.note("restored from another member");
        } else if snapshots.len() > flipped {
            self.note("restored from the older snapshot");
        } else {
            self.note("restored from the log");
        }
        Ok(())
    }

    /// The member must notice a changed bit in any record but the last, and repair its log.
    pub(super) async fn flip_log(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.kill_any(cluster).await?;
        let mut segments = files(&cluster.members[index].directory().join("log"))?;
        segments.sort();

        let mut records = Vec::new();
        for (path, _) in &segments {
            let bodies = record_bodies(&std::fs::read(path)?);
            records.extend(bodies.into_iter().map(|(offset, length)| (path, offset, length)));
        }

        // The kill may have interrupted the last record.
        records.pop();
        let Some((path, offset, length)) = records.choose(&mut self.random) else {
            self.note("the log was empty");
            return cluster.heal().await;
        };
        let offset = offset + self.random.random_range(0..*length);
        change(path, Damage::ChangedBit, offset, 0)?;

        if !restart(cluster, index).await?.contains(REPAIRING) {
            self.add_violation(format!("m{index} did not report the repair of its log"));
        }
        self.note("log repaired");
        Ok(())
    }

    /// Any damage to any file of a member that was killed.
    pub(super) async fn damage_stopped(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        let index = self.kill_any(cluster).await?;
        let what = self.damage_any_file(&cluster.members[index].directory())?;

        let is_repaired = restart(cluster, index).await?.contains(REPAIRING);
        self.note(format!("{what}: {}", if is_repaired { "repaired" } else { "not noticed at the start" }));
        Ok(())
    }

    /// Any damage to any file of a member that runs.
    pub(super) async fn damage_running(&mut self, cluster: &mut Cluster) -> Result<(), Failure> {
        cluster.heal().await?;
        let index = self.any_member(cluster);
        let length = cluster.members[index].process.log.length();

        // Paused, so that the file is not removed in between.
        cluster.set_paused(index, true)?;
        let what = self.damage_any_file(&cluster.members[index].directory());
        cluster.set_paused(index, false)?;

        let what = what?;
        let log = cluster.members[index].process.log.clone();
        let is_noticed = async || [REPAIRING, FROZEN].iter().any(|words| log.since(length).contains(words));
        if within(SCRUB_TIMEOUT, is_noticed).await && log.since(length).contains(REPAIRING) {
            self.note(format!("{what}: repaired"));
            return cluster.heal().await;
        }

        // A start verifies the log and the state, so that the next fault does not hit the second copy of an entry.
        self.kill(cluster, index).await?;
        let is_repaired = restart(cluster, index).await?.contains(REPAIRING);
        self.note(format!("{what}: {}", if is_repaired { "repaired at a start" } else { "not noticed" }));
        Ok(())
    }

    /// Returns the part and the kind of damage.
    fn damage_any_file(&mut self, directory: &Path) -> io::Result<String> {
        let part = PARTS[self.random.random_range(0..PARTS.len())];
        let damage = Damage::ALL[self.random.random_range(0..Damage::ALL.len())];

        let mut candidates = files(directory)?;
        let is_in_part = |path: &Path| {
            path.strip_prefix(directory).is_ok_and(|path| path.to_string_lossy().starts_with(part))
        };
        candidates.retain(|(path, _)| is_in_part(path));
        candidates.sort();

        let Some((path, _)) = candidates.choose(&mut self.random) else {
            return Ok(format!("{part} no such file"));
        };
        self.damage(path, damage)?;
        Ok(format!("{part} {damage:?}"))
    }

    /// Damages the part of a file that is in use. The rest of a segment is zeros.
    fn damage(&mut self, path: &Path, damage: Damage) -> io::Result<()> {
        let bytes = std::fs::read(path)?;
        let is_segment = path.extension().is_some_and(|extension| extension == "log");
        let records_end = record_bodies(&bytes).last().map(|(offset, length)| offset + length);
        let used = records_end.filter(|_| is_segment).unwrap_or(bytes.len() as u64).max(1);

        let offset = self.random.random_range(0..used);
        change(path, damage, offset, self.random.random_range(0..used))
    }

    /// Kills a member of a healthy cluster.
    pub(super) async fn kill_any(&mut self, cluster: &mut Cluster) -> Result<usize, Failure> {
        cluster.heal().await?;
        let index = self.any_member(cluster);
        self.kill(cluster, index).await?;
        Ok(index)
    }
}

/// Starts a member, and waits until the cluster is healthy. Returns what the member has logged meanwhile.
pub(super) async fn restart(cluster: &mut Cluster, index: usize) -> Result<String, Failure> {
    let length = cluster.members[index].process.log.length();
    cluster.run(index)?;
    cluster.heal().await?;
    Ok(cluster.members[index].process.log.since(length))
}

/// All files in a directory and its subdirectories, with their sizes. Empty files, and log segments that were set
/// aside, are left out.
pub(super) fn files(directory: &Path) -> io::Result<Vec<(PathBuf, u64)>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            found.extend(files(&entry.path())?);
        } else if metadata.len() > 0
            && entry.path().extension().is_none_or(|extension| extension != "damaged")
        {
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

/// Damages a file at `offset`, and syncs it. A misplaced block is that at `source`.
fn change(path: &Path, damage: Damage, offset: u64, source: u64) -> io::Result<()> {
    let file = File::options().read(true).write(true).open(path)?;
    let size = file.metadata()?.len();
    let block = |offset: u64| -> io::Result<(u64, Vec<u8>)> {
        let start = offset - offset % BLOCK_BYTES;
        let mut bytes = vec![0; BLOCK_BYTES.min(size - start) as usize];
        file.read_exact_at(&mut bytes, start)?;
        Ok((start, bytes))
    };

    let (start, mut bytes) = block(offset)?;
    match damage {
        Damage::MissingFile => return std::fs::remove_file(path),
        Damage::CutFile => return file.set_len(offset).and_then(|()| file.sync_all()),
        Damage::ChangedBit => bytes[(offset - start) as usize] ^= 0x10,
        Damage::ZeroedBlock => bytes.fill(0),
        Damage::MisplacedBlock => bytes.iter_mut().zip(block(source)?.1).for_each(|(old, new)| *old = new),
    }
    file.write_all_at(&bytes, start)?;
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
