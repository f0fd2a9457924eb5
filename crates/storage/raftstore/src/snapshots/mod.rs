//! Snapshot files: immutable, checksummed copies of the state at one applied log entry. A member can start from a
//! snapshot and the log after it.
//!
//! ```text
//! write:    temporary file > sync > read back, verify > rename > sync the directory > remove all but the newest two
//! receive:  temporary file > sync > verify > record it in the log > rename > install; a start completes the last two
//! ```
//!
//! A file with its final name was complete when it was renamed. It is verified again before it is used.

mod directory;
mod format;
mod read;
mod receive;

pub use directory::verify;
pub(crate) use directory::{
    complete_names, older, read_header, remove_unfinished, rename, set_aside, sync_and_prune,
    unfinished_names, verify_part, write,
};
pub(crate) use format::{MAGIC, Sink, SnapshotHeader, SnapshotWriter};
pub(crate) use read::{length, read};
pub use receive::IncomingSnapshot;

use crate::disk::DiskError;
use crate::files::File;
use crate::key_index::{Damaged, Record};
use crate::log::EntryId;
use bytes::Bytes;
use std::io;
use std::sync::Arc;

/// A snapshot on disk. It stays readable while this value exists, even after its file was removed from the
/// directory.
#[derive(Clone, Debug)]
pub struct SnapshotFile {
    /// File name in the snapshot directory.
    pub name: String,
    /// Last log entry contained in the snapshot.
    pub entry_id: EntryId,
    /// Membership in the encoding of the caller, and the entry that set it.
    pub membership: Option<(EntryId, Bytes)>,
    /// Revision of the last write in the snapshot.
    pub revision: u64,
    /// Compact revision.
    pub compacted: u64,
    /// Size in bytes.
    pub size: u64,
    file: Arc<dyn File>,
    /// Set for a received snapshot until it is installed: the file has a temporary name.
    temporary: Option<Arc<receive::TemporaryFile>>,
}

/// The snapshot before the newest one. With the log after it, it can replace a damaged newest one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OlderSnapshot {
    /// Index of its last log entry.
    pub index: u64,
    /// Size in bytes.
    pub size: u64,
}

/// Error of creating or using a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// I/O error.
    #[error("{file}: {source}")]
    Io {
        /// Name of the file.
        file: String,
        /// The I/O error.
        source: io::Error,
    },
    /// The file is damaged.
    #[error("{file} is damaged at byte {offset}: {reason}")]
    Damaged {
        /// Name of the file.
        file: String,
        /// Offset of the damage in bytes.
        offset: u64,
        /// Kind of damage.
        reason: String,
    },
    /// The file was written by a newer version.
    #[error("{file} has format {format}, which this version can't read; use a newer version")]
    UnknownFormat {
        /// Name of the file.
        file: String,
        /// Format of the file.
        format: u32,
    },
    /// The snapshot has a newer cluster version than this member supports.
    #[error(
        "{file} is a snapshot of a cluster with cluster version {cluster}; this member supports versions up to \
         {max_cluster_version}: upgrade this member"
    )]
    NewerClusterVersion {
        /// Name of the file.
        file: String,
        /// Cluster version of the snapshot.
        cluster: u32,
        /// Newest cluster version that this member supports.
        max_cluster_version: u32,
    },
    /// The disk has not enough free space for a new snapshot.
    #[error("not enough disk space for a snapshot: {needed} bytes needed, {free} bytes free")]
    NoSpace {
        /// Needed space in bytes.
        needed: u64,
        /// Free space in bytes.
        free: u64,
    },
    /// No entry was applied yet.
    #[error("no entry was applied yet, so there is no state for a snapshot")]
    Empty,
    /// A record can't be read.
    #[error("can't create a snapshot: {0}")]
    State(#[from] Damaged),
    /// The records can't be flushed to the state database.
    #[error("can't create a snapshot: {0}")]
    Disk(DiskError),
    /// The receiver of the snapshot stopped reading or was too slow.
    #[error("snapshot aborted: {0}")]
    Aborted(&'static str),
    /// The store is closed.
    #[error("can't create a snapshot: the member has stopped")]
    Closed,
    /// The state may be inconsistent.
    #[error("can't create a snapshot: an entry of the log could not be applied")]
    ApplyFailed,
}

impl SnapshotFile {
    /// Reads up to `length` bytes from `offset`; fewer only at the end of the file.
    ///
    /// # Errors
    /// [`SnapshotError::Io`].
    pub fn read(&self, offset: u64, length: usize) -> Result<Bytes, SnapshotError> {
        let remaining = self.size.saturating_sub(offset);
        if remaining == 0 {
            return Ok(Bytes::new());
        }

        let mut bytes = vec![0; usize::try_from(remaining).map_or(length, |remaining| remaining.min(length))];
        let read = self.file.read_at(&mut bytes, offset);
        read.map_err(|source| SnapshotError::Io { file: self.name.clone(), source })?;
        Ok(Bytes::from(bytes))
    }

    /// Verifies the whole snapshot.
    ///
    /// # Errors
    /// [`SnapshotError`] if it can't be read or is damaged.
    pub fn verify(&self) -> Result<(), SnapshotError> {
        self.visit(|_| Ok(()), &mut |_| Ok::<(), SnapshotError>(())).map(|_| ())
    }

    /// Keeps the file of a received snapshot when this value is dropped, because the log is about to rely on it.
    pub(crate) fn retain(&self) {
        if let Some(temporary) = &self.temporary {
            temporary.retain();
        }
    }

    /// Whether the file has no links left.
    pub(crate) fn is_deleted(&self) -> io::Result<bool> {
        self.file.is_deleted()
    }

    /// Gives a received snapshot its final name and makes that durable. Does nothing for a snapshot that has its final
    /// name already.
    ///
    /// # Errors
    /// [`SnapshotError::Io`].
    pub(crate) fn keep(&self) -> Result<SnapshotFile, SnapshotError> {
        let Some(temporary) = &self.temporary else { return Ok(self.clone()) };
        let name = temporary.rename(self)?;
        temporary.sync()?;
        Ok(SnapshotFile { name, temporary: None, ..self.clone() })
    }

    /// Whether both are the same file, even if it was renamed.
    pub(crate) fn is_same(&self, other: &SnapshotFile) -> bool {
        Arc::ptr_eq(&self.file, &other.file)
    }

    /// Passes the header and all records to the caller and verifies them. After an error, discard what was passed
    /// before.
    pub(crate) fn visit<E: From<SnapshotError>>(
        &self,
        begin: impl FnOnce(&SnapshotHeader) -> Result<(), E>,
        visit: &mut dyn FnMut(Record) -> Result<(), E>,
    ) -> Result<SnapshotHeader, E> {
        read::read(&self.name, &*self.file, begin, visit)
    }
}
