//! Receiving a snapshot from another member. The file keeps a temporary name until the snapshot is installed. A start
//! uses such a file only if the log begins after it.

use super::directory::{self, UNFINISHED};
use super::{SnapshotError, SnapshotFile, read};
use crate::crash_point::CrashPoint;
use crate::executor;
use crate::files::{File, Files};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Makes the names of files unique that are received at the same time.
static RECEIVED: AtomicU64 = AtomicU64::new(0);

/// A snapshot that is being received in chunks. A partial file is removed when this value is dropped.
#[derive(Debug)]
pub struct IncomingSnapshot {
    temporary: TemporaryFile,
    file: Arc<dyn File>,
    received: u64,
    /// Whether the cluster version was checked. It is in the header.
    version_checked: bool,
}

/// A file that is removed on drop unless it is retained.
#[derive(Debug)]
pub(super) struct TemporaryFile {
    directory: Arc<dyn Files>,
    name: String,
    is_retained: AtomicBool,
}

impl IncomingSnapshot {
    /// Begins to receive a snapshot into `directory`, see [`Options::snapshots`](crate::store::Options).
    ///
    /// # Errors
    /// [`SnapshotError::Io`].
    pub fn begin(directory: Arc<dyn Files>) -> Result<IncomingSnapshot, SnapshotError> {
        let number = executor::random().unwrap_or_else(|| RECEIVED.fetch_add(1, Ordering::Relaxed));
        let name = format!("received-{number:016x}{UNFINISHED}");

        let file = directory::create(&*directory, &name)?;
        let temporary = TemporaryFile { directory, name, is_retained: AtomicBool::new(false) };
        Ok(IncomingSnapshot { temporary, file, received: 0, version_checked: false })
    }

    /// Number of bytes received so far, which is the offset of the next chunk.
    pub fn received(&self) -> u64 {
        self.received
    }

    /// Appends and syncs the next bytes. They are verified by [`verify`](IncomingSnapshot::verify).
    ///
    /// # Errors
    /// [`SnapshotError::Io`]: the same bytes may be written again. [`SnapshotError::NewerClusterVersion`]: returned as
    /// soon as the header is complete.
    pub fn write_chunk(&mut self, bytes: &[u8]) -> Result<(), SnapshotError> {
        self.file.write_at(bytes, self.received).map_err(|source| self.io(source))?;
        // Each part is synced, so that a sync of the log never waits behind the whole snapshot.
        self.file.sync().map_err(|source| self.io(source))?;
        self.received += bytes.len() as u64;
        CrashPoint::SnapshotPartReceived.reach();

        if !self.version_checked {
            // An error means that the header is incomplete or damaged. The verification at the end reports damage.
            if let Ok(header) = read::read_head(&self.temporary.name, &*self.file) {
                directory::check_cluster_version(&self.temporary.name, &header)?;
                self.version_checked = true;
            }
        }
        Ok(())
    }

    /// Syncs and verifies the file. It keeps its temporary name until [`Store::install`](crate::store::Store::install),
    /// and is removed if it is dropped before.
    ///
    /// # Errors
    /// [`SnapshotError`]; the file is removed.
    pub fn verify(self) -> Result<SnapshotFile, SnapshotError> {
        self.file.sync().map_err(|source| self.io(source))?;
        self.temporary.directory.sync().map_err(|source| self.io(source))?;
        let verified = directory::verify(&*self.temporary.directory, &self.temporary.name)?;
        CrashPoint::SnapshotReceived.reach();
        Ok(SnapshotFile { temporary: Some(Arc::new(self.temporary)), ..verified })
    }

    fn io(&self, source: std::io::Error) -> SnapshotError {
        SnapshotError::Io { file: self.temporary.name.clone(), source }
    }
}

impl TemporaryFile {
    /// Gives the file of `snapshot` its final name.
    pub(super) fn rename(&self, snapshot: &SnapshotFile) -> Result<String, SnapshotError> {
        let name = directory::rename(&*self.directory, &self.name, snapshot.entry_id)?;
        self.retain();
        Ok(name)
    }

    pub(super) fn retain(&self) {
        self.is_retained.store(true, Ordering::Release);
    }

    /// Makes the final name durable and removes old snapshots.
    pub(super) fn sync(&self) -> Result<(), SnapshotError> {
        directory::sync_and_prune(&*self.directory, directory::KEPT)
    }
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        if !self.is_retained.load(Ordering::Acquire)
            && let Err(error) = self.directory.remove(&self.name)
        {
            tracing::debug!(%error, file = self.name, "can't remove a partial snapshot; the next start removes it");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::SnapshotHeader;
    use super::super::format::SnapshotWriter;
    use super::*;
    use crate::files::MemoryFiles;
    use crate::key_index::LeaseRecord;
    use crate::log::EntryId;
    use crate::records::StateMetadata;
    use crate::state_machine::CLUSTER_VERSION_MAX;

    /// Returns a snapshot file with this cluster version.
    fn snapshot(cluster_version: u32) -> Vec<u8> {
        let applied = Some(EntryId { term: 1, index: 7 });
        let metadata = StateMetadata {
            applied,
            revision: 5,
            compacted: 0,
            cluster_version,
            membership: None,
            rights: Default::default(),
        };
        let mut bytes = Vec::new();
        let mut sink = |part: &[u8], _| {
            bytes.extend_from_slice(part);
            Ok(())
        };
        let leases = (0..1000).map(|id| LeaseRecord::new(id, 60)).collect();
        SnapshotWriter::begin(&mut sink, &SnapshotHeader { metadata, leases }).unwrap().finish().unwrap();
        bytes
    }

    #[test]
    fn rejects_a_newer_cluster_version_from_the_header() {
        let files = Arc::new(MemoryFiles::new());
        let bytes = snapshot(CLUSTER_VERSION_MAX + 1);

        let mut incoming = IncomingSnapshot::begin(files.clone()).unwrap();
        let (beginning, rest) = bytes.split_at(1000);
        incoming.write_chunk(beginning).unwrap();
        let error = incoming.write_chunk(&rest[..rest.len() - 10]).unwrap_err();
        assert!(error.to_string().contains("upgrade this member"), "{error}");

        drop(incoming);
        assert_eq!(files.list().unwrap(), Vec::<String>::new());

        let mut incoming = IncomingSnapshot::begin(files.clone()).unwrap();
        incoming.write_chunk(&snapshot(CLUSTER_VERSION_MAX)).unwrap();
        let _received = incoming.verify().unwrap();
        assert_eq!(files.list().unwrap().len(), 1);
    }

    #[test]
    fn names_a_received_snapshot_only_when_it_is_kept() {
        let files = Arc::new(MemoryFiles::new());
        let receive = || {
            let mut incoming = IncomingSnapshot::begin(files.clone()).unwrap();
            incoming.write_chunk(&snapshot(CLUSTER_VERSION_MAX)).unwrap();
            incoming.verify().unwrap()
        };

        let rejected = receive();
        assert_eq!(directory::complete_names(&*files).unwrap(), Vec::<String>::new());
        drop(rejected);

        let accepted = receive();
        let kept = accepted.keep().unwrap();
        drop(accepted);
        assert_eq!(directory::complete_names(&*files).unwrap(), std::slice::from_ref(&kept.name));
        assert_eq!(kept.keep().unwrap().name, kept.name);
    }
}
