//! Current keys and values of a backup, for programs that inspect them.

use super::backup_file::BackupFile;
use super::restore::{RecordFilter, select_records};
use super::{BackupError, EtcdAuth, Progress};
use crate::snapshots::SnapshotError;
use std::path::Path;

/// Verified backup or snapshot of etcd. Its keys are in memory, its values stay in the file.
pub struct BackupKeys {
    content: BackupFile,
    current: RecordFilter,
}

impl BackupKeys {
    /// Opens and verifies a file, which is only read. Blocks.
    ///
    /// # Errors
    /// [`BackupError`], also if the backup is damaged.
    pub fn open(path: &Path, progress: Progress<'_>) -> Result<BackupKeys, BackupError> {
        let content = BackupFile::open(path, progress)?;
        let (_, current) = select_records(&content, true, progress)?;
        Ok(BackupKeys { content, current })
    }

    /// Users and roles, if the file is a snapshot of etcd.
    pub fn etcd_auth(&self) -> EtcdAuth {
        self.content.etcd_auth()
    }

    /// All existing keys, unordered.
    pub fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.current.last.iter().flat_map(|last| last.keys()).map(|key| &key[..])
    }

    /// Passes each existing key and its value to `visit`, unordered. Blocks while the whole file is read.
    ///
    /// # Errors
    /// [`BackupError`].
    pub fn visit(&self, visit: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), BackupError> {
        self.content.visit::<SnapshotError>(&mut |record| {
            if self.current.has(&record) {
                visit(&record.key, &record.value);
            }
            Ok(())
        })?;
        Ok(())
    }
}
