//! Converts a backup to a snapshot of etcd for `etcdutl snapshot restore`, to migrate back to etcd.

use super::backup_file::BackupFile;
use super::restore::select_records;
use super::{AuthSummary, BackupError, Progress, Stage};
use crate::etcd_snapshot;
use crate::snapshots::SnapshotError;
use aws_lc_rs::digest::{Context, SHA256};
use std::fs::File;
use std::io::{self, BufWriter, Read, Seek, SeekFrom, Write};
use std::path::Path;

/// Bytes hashed at once.
const AT_ONCE: usize = 1 << 20;

/// Summary of an exported snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exported {
    /// Revision from which etcd continues.
    pub revision: u64,
    /// Number of keys.
    pub keys: u64,
    /// Number of leases.
    pub leases: u64,
    /// Users, roles and tenants of the backup. The tenants are not exported.
    pub auth: AuthSummary,
}

/// Writes the keys, leases, users and roles of `backup` to `file`, an empty file at `path`, in the format of etcd's snapshots: a
/// bbolt file followed by its SHA-256. Revisions are kept, and all revisions below the last one are compacted. Blocks.
///
/// # Errors
/// [`BackupError`]; the file is incomplete then.
pub fn export(
    backup: &Path,
    path: &Path,
    file: File,
    progress: Progress<'_>,
) -> Result<Exported, BackupError> {
    let unwritable = |source| BackupError::Io { path: path.to_owned(), source };
    let content = BackupFile::open(backup, progress)?;
    let (header, kept) = select_records(&content, true, progress)?;

    let mut written = 0;
    let file = etcd_snapshot::write::<_, ExportError>(BufWriter::new(file), &header, |add| {
        let outcome = content.visit::<ExportError>(&mut |record| {
            written += record.encoded_len() as u64;
            progress(Stage::Writing, content.progress(written), content.size);
            if kept.has(&record) { add(&record) } else { Ok(()) }
        });
        outcome.map(drop)
    });
    let file = file.map_err(|error| match error {
        ExportError::Io(source) => unwritable(source),
        ExportError::Snapshot(error) => error.into(),
    })?;

    let file = file.into_inner().map_err(|error| unwritable(error.into_error()))?;
    add_hash(file).map_err(unwritable)?;

    let auth = header.metadata.rights.state().into();
    Ok(Exported {
        revision: header.metadata.revision,
        keys: kept.count,
        leases: header.leases.len() as u64,
        auth,
    })
}

/// Error of an export, from the backup or the new file.
#[derive(Debug, thiserror::Error)]
enum ExportError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
}

/// Appends the hash of a file and syncs it.
fn add_hash(mut file: File) -> io::Result<()> {
    let mut context = Context::new(&SHA256);
    let mut buffer = vec![0; AT_ONCE];
    file.seek(SeekFrom::Start(0))?;
    loop {
        match file.read(&mut buffer)? {
            0 => break,
            length => context.update(&buffer[..length]),
        }
    }

    file.write_all(context.finish().as_ref())?;
    file.sync_all()
}
