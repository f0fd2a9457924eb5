//! Files of the snapshot directory: names, creation, retention.

use super::format::{SnapshotHeader, SnapshotWriter};
use super::{OlderSnapshot, SnapshotError, SnapshotFile, read};
use crate::crash_point::CrashPoint;
use crate::files::{File, Files, remove_if_exists, with_retries};
use crate::log::EntryId;
use crate::state_machine::CLUSTER_VERSION_MAX;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Maximum number of snapshots.
pub(super) const KEPT: usize = 2;
const SUFFIX: &str = ".snapshot";
/// Bytes of a new snapshot after which it is synced, so that a sync of the log never waits behind more.
const SYNC_BYTES: usize = 1 << 20;
/// Name of the directory in error messages.
const DIRECTORY: &str = "the snapshot directory";
/// Name given to a damaged snapshot, which is kept for inspection until its space is needed.
const ASIDE: &str = "damaged";
/// Suffix of incomplete files. They are removed at the next start.
pub(super) const UNFINISHED: &str = ".unfinished";

/// Lists the files that have no final name yet: those that were being written or received.
pub(crate) fn unfinished_names(files: &dyn Files) -> Result<Vec<String>, SnapshotError> {
    Ok(list(files)?.into_iter().filter(|name| name.ends_with(UNFINISHED)).collect())
}

/// Removes the files that have no final name.
pub(crate) fn remove_unfinished(files: &dyn Files) -> Result<(), SnapshotError> {
    let remove =
        |name: String| files.remove(&name).map_err(|source| SnapshotError::Io { file: name, source });
    unfinished_names(files)?.into_iter().try_for_each(remove)
}

/// Lists the snapshots, newest first, without verifying them.
pub(crate) fn complete_names(files: &dyn Files) -> Result<Vec<String>, SnapshotError> {
    Ok(names_of_all(files)?.into_iter().map(|(_, name)| name).collect())
}

/// Verifies the checksums of about `bytes` of a snapshot, from the chunk at `offset` on. Returns the offset of the next
/// chunk, or `None` after the last one.
pub(crate) fn verify_part(
    files: &dyn Files,
    name: &str,
    offset: u64,
    bytes: u64,
) -> Result<Option<u64>, SnapshotError> {
    let file = with_retries(|| files.open(name));
    let file = file.map_err(|source| SnapshotError::Io { file: name.to_owned(), source })?;
    read::verify_chunks(name, &*file, offset, bytes)
}

/// The snapshot before the newest one.
pub(crate) fn older(files: &dyn Files) -> Result<Option<OlderSnapshot>, SnapshotError> {
    let names = names_of_all(files)?;
    let Some((entry_id, name)) = names.into_iter().nth(1) else { return Ok(None) };

    let size = open(files, &name)?.size().map_err(|source| SnapshotError::Io { file: name, source })?;
    Ok(Some(OlderSnapshot { index: entry_id.index, size }))
}

/// Opens a snapshot and verifies all of it.
///
/// # Errors
/// [`SnapshotError`].
pub fn verify(files: &dyn Files, name: &str) -> Result<SnapshotFile, SnapshotError> {
    let file = open(files, name)?;
    let header = read::read(name, &*file, |_| Ok(()), &mut |_| Ok::<(), SnapshotError>(()))?;
    snapshot(name, file, &header)
}

/// Opens a snapshot and reads only its header.
pub(crate) fn read_header(files: &dyn Files, name: &str) -> Result<SnapshotFile, SnapshotError> {
    let file = open(files, name)?;
    let header = read::read_head(name, &*file)?;
    snapshot(name, file, &header)
}

/// Writes a snapshot of `header` and the records that `fill` adds. The file is verified and durable when this returns.
/// `written` follows the size of the file.
pub(crate) fn write<E: From<SnapshotError>>(
    files: &dyn Files,
    header: &SnapshotHeader,
    written: &AtomicU64,
    fill: impl FnOnce(&mut dyn FnMut(&crate::key_index::Record) -> Result<(), SnapshotError>) -> Result<(), E>,
) -> Result<SnapshotFile, E> {
    let applied = header.metadata.applied.unwrap_or_default();
    // Until the rename, a crash leaves only a file that the next start removes.
    let unfinished = format!("{}{UNFINISHED}", name(applied));

    let outcome = write_unfinished(files, &unfinished, header, written, fill);
    if outcome.is_err() {
        // The next start would remove it, but disk space may be short now.
        let _ = files.remove(&unfinished);
    }
    outcome?;

    CrashPoint::SnapshotWritten.reach();
    Ok(finish(files, &unfinished)?)
}

fn write_unfinished<E: From<SnapshotError>>(
    files: &dyn Files,
    unfinished: &str,
    header: &SnapshotHeader,
    written: &AtomicU64,
    fill: impl FnOnce(&mut dyn FnMut(&crate::key_index::Record) -> Result<(), SnapshotError>) -> Result<(), E>,
) -> Result<(), E> {
    let file = create(files, unfinished)?;
    let io = |source| SnapshotError::Io { file: unfinished.to_owned(), source };

    let mut unsynced = 0;
    let mut append = |bytes: &[u8], offset| {
        file.write_at(bytes, offset).map_err(io)?;
        written.store(offset + bytes.len() as u64, Ordering::Relaxed);
        unsynced += bytes.len();
        if unsynced >= SYNC_BYTES {
            file.sync().map_err(io)?;
            unsynced = 0;
        }
        Ok(())
    };

    let mut writer = SnapshotWriter::begin(&mut append, header)?;
    fill(&mut |record| writer.add(record))?;
    writer.finish()?;
    Ok(file.sync().map_err(io)?)
}

/// Verifies a synced file, gives it its final name and removes old snapshots.
fn finish(files: &dyn Files, unfinished: &str) -> Result<SnapshotFile, SnapshotError> {
    // It is read back first: with its final name it replaces older snapshots, and lets the log be purged.
    let verified = verify(files, unfinished)?;
    let name = rename(files, unfinished, verified.entry_id)?;
    CrashPoint::SnapshotRenamed.reach();
    sync_and_prune(files, KEPT)?;
    Ok(SnapshotFile { name, ..verified })
}

/// Gives a verified file its final name.
pub(crate) fn rename(files: &dyn Files, from: &str, entry_id: EntryId) -> Result<String, SnapshotError> {
    let name = name(entry_id);
    files.rename(from, &name).map_err(|source| SnapshotError::Io { file: name.clone(), source })?;
    Ok(name)
}

/// Makes the names of snapshots durable, then removes all but the newest `kept`. In the other order, a power loss
/// could undo the rename of the newest one, and keep the removal of the others.
pub(crate) fn sync_and_prune(files: &dyn Files, kept: usize) -> Result<(), SnapshotError> {
    // Listed first: a snapshot that gets its name after the sync is no reason to remove another one.
    let names = names_of_all(files)?;
    files.sync().map_err(|source| SnapshotError::Io { file: DIRECTORY.to_owned(), source })?;

    for (_, old) in names.into_iter().skip(kept) {
        // A snapshot may be installed at the same time.
        remove_if_exists(files, &old).map_err(|source| SnapshotError::Io { file: old.clone(), source })?;
    }
    Ok(())
}

/// Rejects a snapshot whose cluster version is newer than this member supports.
pub(super) fn check_cluster_version(name: &str, header: &SnapshotHeader) -> Result<(), SnapshotError> {
    let cluster = header.metadata.cluster_version;
    if cluster > CLUSTER_VERSION_MAX {
        let file = name.to_owned();
        return Err(SnapshotError::NewerClusterVersion {
            file,
            cluster,
            max_cluster_version: CLUSTER_VERSION_MAX,
        });
    }
    Ok(())
}

/// Renames a damaged snapshot so that it is not used again. It replaces an earlier damaged one.
pub(crate) fn set_aside(files: &dyn Files, name: &str) -> Result<(), SnapshotError> {
    let io = |source| SnapshotError::Io { file: name.to_owned(), source };
    files.rename(name, ASIDE).map_err(io)?;
    files.sync().map_err(io)
}

/// Creates an empty file.
pub(super) fn create(files: &dyn Files, name: &str) -> Result<Arc<dyn File>, SnapshotError> {
    files.create(name, 0).map_err(|source| SnapshotError::Io { file: name.to_owned(), source })
}

fn names_of_all(files: &dyn Files) -> Result<Vec<(EntryId, String)>, SnapshotError> {
    let mut names: Vec<(EntryId, String)> =
        list(files)?.into_iter().filter_map(|name| Some((entry_id(&name)?, name))).collect();
    names.sort_unstable_by_key(|(entry_id, _)| std::cmp::Reverse((entry_id.index, entry_id.term)));
    Ok(names)
}

fn list(files: &dyn Files) -> Result<Vec<String>, SnapshotError> {
    files.list().map_err(|source| SnapshotError::Io { file: DIRECTORY.to_owned(), source })
}

fn open(files: &dyn Files, name: &str) -> Result<Arc<dyn File>, SnapshotError> {
    files.open(name).map_err(|source| SnapshotError::Io { file: name.to_owned(), source })
}

fn snapshot(name: &str, file: Arc<dyn File>, header: &SnapshotHeader) -> Result<SnapshotFile, SnapshotError> {
    check_cluster_version(name, header)?;
    let size = file.size().map_err(|source| SnapshotError::Io { file: name.to_owned(), source })?;
    let metadata = &header.metadata;
    let entry_id = metadata.applied.ok_or_else(|| SnapshotError::Damaged {
        file: name.to_owned(),
        offset: 0,
        reason: "it contains no applied entry".to_owned(),
    })?;

    Ok(SnapshotFile {
        name: name.to_owned(),
        entry_id,
        membership: metadata.membership.clone(),
        revision: metadata.revision,
        compacted: metadata.compacted,
        size,
        file,
        temporary: None,
    })
}

fn name(entry_id: EntryId) -> String {
    format!("{:016x}-{:016x}{SUFFIX}", entry_id.index, entry_id.term)
}

/// The last entry of the snapshot with this file name.
fn entry_id(name: &str) -> Option<EntryId> {
    let (index, term) = name.strip_suffix(SUFFIX)?.split_once('-')?;
    let number = |digits: &str| if digits.len() == 16 { u64::from_str_radix(digits, 16).ok() } else { None };
    Some(EntryId { term: number(term)?, index: number(index)? })
}
