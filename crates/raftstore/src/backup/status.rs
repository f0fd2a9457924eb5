//! Summary of a backup.

use super::backup_file::BackupFile;
use super::{BackupError, Progress, Stage};
use crate::raft::{Member, members};
use crate::snapshots::SnapshotError;
use bytes::Bytes;
use std::collections::{BTreeMap, HashSet};
use std::path::Path;

/// Summary of a verified backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// First four bytes of the snapshot's SHA-256. Backups with the same hash have the same content.
    pub hash: u32,
    /// Revision of the last write.
    pub revision: u64,
    /// Compact revision.
    pub compacted: u64,
    /// Number of existing keys.
    pub keys: u64,
    /// Number of records: the current version of each key, and the history since the compaction.
    pub records: u64,
    /// Number of leases.
    pub leases: u64,
    /// Size of the file in bytes.
    pub size: u64,
    /// Whether the file has a hash, which was verified. Backups sent by a member have one.
    pub hashed: bool,
    /// Term and index of the last applied entry.
    pub position: (u64, u64),
    /// Cluster version.
    pub cluster_version: u32,
    /// Members at that entry, by ID.
    pub members: BTreeMap<u64, Member>,
}

/// Reads and verifies a whole backup. Blocks.
///
/// # Errors
/// [`BackupError`], also if the backup is damaged.
pub fn status(path: &Path, progress: Progress<'_>) -> Result<Status, BackupError> {
    let failed = |source| BackupError::Io { path: path.to_owned(), source };
    let size = std::fs::metadata(path).map_err(failed)?.len();
    let content = BackupFile::open(path, progress)?;

    let mut live = HashSet::<Bytes>::new();
    let mut records = 0;
    let mut read = 0;
    let header = content.visit::<SnapshotError>(&mut |record| {
        records += 1;
        read += record.encoded_len() as u64;
        progress(Stage::Reading, content.progress(read), content.size);

        if record.version.is_deletion() {
            live.remove(&record.key);
        } else if !live.contains(&record.key) {
            live.insert(Bytes::copy_from_slice(&record.key));
        }
        Ok(())
    })?;

    let members = match header.metadata.membership {
        Some((_, bytes)) => members(bytes).map_err(|error| damaged(path, &error.to_string()))?,
        None => BTreeMap::new(),
    };
    let position = header.metadata.applied.unwrap_or_default();
    let [a, b, c, d, ..] = content.digest;

    Ok(Status {
        hash: u32::from_be_bytes([a, b, c, d]),
        revision: header.metadata.revision,
        compacted: header.metadata.compacted,
        keys: live.len() as u64,
        records,
        leases: header.leases.len() as u64,
        size,
        hashed: content.hashed,
        position: (position.term, position.index),
        cluster_version: header.metadata.cluster_version,
        members,
    })
}

pub(super) fn damaged(path: &Path, reason: &str) -> BackupError {
    BackupError::Damaged { path: path.to_owned(), reason: reason.to_owned() }
}
