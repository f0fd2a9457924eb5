//! Reads a backup file: a snapshot followed by its hash. Snapshot files from a data directory have no hash
//! behind them, but checksums of their own. Snapshots of etcd, and the `db` file of a stopped etcd member,
//! are supported, too.

use super::read_only::ReadOnlyFile;
use super::restore::{RecordFilter, select_records};
use super::{AuthSummary, BackupError, Progress, Stage};
use crate::etcd_snapshot::{EtcdSnapshot, EtcdSnapshotError};
use crate::files::File;
use crate::key_index::Record;
use crate::raft::{Member, members};
use crate::snapshots::{self, MAGIC, SnapshotError, SnapshotHeader};
use aws_lc_rs::digest::{Context, SHA256, SHA256_OUTPUT_LEN};
use bytes::Bytes;
use std::collections::{BTreeMap, HashSet};
use std::io;
use std::path::{Path, PathBuf};

/// First bytes of packed files, with the format and the command that unpacks it. k3s and RKE2 zip their snapshots.
const PACKED: [(&[u8], &str, &str); 4] = [
    (b"PK\x03\x04", "zip", "unzip"),
    (b"\x1f\x8b", "gzip", "gunzip"),
    (b"\x28\xb5\x2f\xfd", "zstd", "unzstd"),
    (b"\xfd7zXZ", "xz", "unxz"),
];

/// The size of a backup without its hash is a multiple of this.
const BLOCK: u64 = 512;
/// Bytes hashed at once.
const AT_ONCE: usize = 1 << 20;

/// A backup whose hash was verified.
#[derive(Debug)]
pub(super) struct BackupFile {
    path: PathBuf,
    file: ReadOnlyFile,
    /// Set if the file was written by etcd.
    etcd: Option<EtcdSnapshot>,
    /// Size of the snapshot in bytes.
    pub(super) size: u64,
    /// SHA-256 of the snapshot without padding.
    pub(super) digest: [u8; SHA256_OUTPUT_LEN],
    /// Whether the file has a hash.
    pub(super) hashed: bool,
}

impl BackupFile {
    /// Opens a backup and verifies its hash.
    pub(super) fn open(path: &Path, progress: Progress<'_>) -> Result<BackupFile, BackupError> {
        let failed = |source| BackupError::Io { path: path.to_owned(), source };
        let mut file = ReadOnlyFile::open(path).map_err(failed)?;
        let file_size = file.size().map_err(failed)?;

        let mut magic = [0; MAGIC.len()];
        match file.read_at(&mut magic, 0) {
            Ok(()) if magic == *MAGIC => {}
            Ok(()) => {
                if let Some(&(_, format, command)) =
                    PACKED.iter().find(|(start, ..)| magic.starts_with(start))
                {
                    return Err(BackupError::Packed { path: path.to_owned(), format, command });
                }
                return BackupFile::open_etcd(path, file, file_size, progress);
            }
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                return Err(BackupError::NotABackup(path.to_owned()));
            }
            Err(error) => return Err(failed(error)),
        }

        let size = snapshots::length(&path.display().to_string(), &file)?;
        let padded = size.next_multiple_of(BLOCK);
        let hashed = file_size != size;
        if hashed && file_size != padded + SHA256_OUTPUT_LEN as u64 {
            let reason = format!("it has {file_size} bytes instead of {padded} and a hash");
            return Err(BackupError::Damaged { path: path.to_owned(), reason });
        }

        let hashed_size = if hashed { padded } else { size };
        let (digest, padded_digest) = hash(&file, size, hashed_size, progress).map_err(failed)?;
        if hashed {
            check_hash(path, &file, padded, &padded_digest)?;
        }

        file.end_at(size);
        Ok(BackupFile { path: path.to_owned(), file, etcd: None, size, digest, hashed })
    }

    /// Opens a snapshot of etcd: a bbolt file with a hash, or without one if it was copied from a data
    /// directory.
    fn open_etcd(
        path: &Path,
        mut file: ReadOnlyFile,
        file_size: u64,
        progress: Progress<'_>,
    ) -> Result<BackupFile, BackupError> {
        let failed = |source| BackupError::Io { path: path.to_owned(), source };
        // A bbolt file consists of whole pages, so a hash shows in the size.
        let hashed = file_size % BLOCK == SHA256_OUTPUT_LEN as u64;
        let size = if hashed { file_size - SHA256_OUTPUT_LEN as u64 } else { file_size };
        let unreadable = |error: EtcdSnapshotError| damaged(path, &error.to_string());

        let etcd = EtcdSnapshot::open(&file).map_err(unreadable)?;
        let etcd = etcd.ok_or_else(|| BackupError::NotABackup(path.to_owned()))?;

        let (digest, _) = hash(&file, size, size, progress).map_err(failed)?;
        if hashed {
            check_hash(path, &file, size, &digest)?;
        }

        file.end_at(size);
        Ok(BackupFile { path: path.to_owned(), file, etcd: Some(etcd), size, digest, hashed })
    }

    /// Number of bytes of the file that a visit has passed after records of `record_bytes`.
    pub(super) fn progress(&self, record_bytes: u64) -> u64 {
        // The pages of etcd are not in order, and the records of a snapshot may be compressed.
        if self.etcd.is_some() { record_bytes.min(self.size) } else { self.file.position() }
    }

    /// Passes the header and all records to the caller and verifies their checksums.
    pub(super) fn visit<E: From<SnapshotError>>(
        &self,
        visit: &mut dyn FnMut(Record) -> Result<(), E>,
    ) -> Result<SnapshotHeader, E> {
        let name = self.path.display().to_string();
        let Some(etcd) = &self.etcd else {
            return snapshots::read(&name, &self.file, |_| Ok(()), visit);
        };

        match etcd.visit(&self.file, visit) {
            Ok(outcome) => outcome.map(|()| etcd.header().clone()),
            Err(EtcdSnapshotError::Io(source)) => Err(SnapshotError::Io { file: name, source }.into()),
            Err(EtcdSnapshotError::Damaged(reason)) => {
                Err(SnapshotError::Damaged { file: name, offset: 0, reason: reason.to_owned() }.into())
            }
        }
    }
}

type Digest = [u8; SHA256_OUTPUT_LEN];

/// Compares the hash that is stored at `offset` with `expected`.
fn check_hash(path: &Path, file: &dyn File, offset: u64, expected: &Digest) -> Result<(), BackupError> {
    let mut stored = [0; SHA256_OUTPUT_LEN];
    file.read_at(&mut stored, offset).map_err(|source| BackupError::Io { path: path.to_owned(), source })?;
    if stored != *expected {
        return Err(damaged(path, "its SHA-256 does not match"));
    }
    Ok(())
}

/// Returns the hashes of the first `size` bytes and of the first `padded` bytes.
fn hash(file: &dyn File, size: u64, padded: u64, progress: Progress<'_>) -> io::Result<(Digest, Digest)> {
    let mut context = Context::new(&SHA256);
    let mut offset = 0;
    let mut digest = None;
    let mut buffer = vec![0; AT_ONCE];

    while offset < padded {
        let end = if offset < size { size } else { padded };
        let length = usize::try_from(end - offset).map_or(AT_ONCE, |remaining| remaining.min(AT_ONCE));
        file.read_at(&mut buffer[..length], offset)?;
        context.update(&buffer[..length]);
        offset += length as u64;

        if offset == size {
            digest = Some(finished(&context));
        }
        progress(Stage::Hashing, offset, padded);
    }

    let padded_digest = finished(&context);
    Ok((digest.unwrap_or(padded_digest), padded_digest))
}

fn finished(context: &Context) -> Digest {
    let mut digest = [0; SHA256_OUTPUT_LEN];
    digest.copy_from_slice(context.clone().finish().as_ref());
    digest
}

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
    /// Users, roles and tenants.
    pub auth: AuthSummary,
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
        auth: header.metadata.rights.state().into(),
        members,
    })
}

pub(super) fn damaged(path: &Path, reason: &str) -> BackupError {
    BackupError::Damaged { path: path.to_owned(), reason: reason.to_owned() }
}

/// Verified backup or snapshot of etcd. Its keys are in memory, its values stay in the file. It is for programs that
/// inspect the current keys and values.
pub struct BackupKeys {
    content: BackupFile,
    current: RecordFilter,
    /// Revision of the last write.
    pub revision: u64,
    /// Users, roles and tenants.
    pub auth: AuthSummary,
}

impl BackupKeys {
    /// Opens and verifies a file, which is only read. Blocks.
    ///
    /// # Errors
    /// [`BackupError`], also if the backup is damaged.
    pub fn open(path: &Path, progress: Progress<'_>) -> Result<BackupKeys, BackupError> {
        let content = BackupFile::open(path, progress)?;
        let (header, current) = select_records(&content, true, progress)?;
        Ok(BackupKeys {
            content,
            current,
            revision: header.metadata.revision,
            auth: header.metadata.rights.state().into(),
        })
    }

    /// Whether damage would have been noticed. The database file of an etcd member has no checksum of its values.
    pub fn is_verified(&self) -> bool {
        self.content.hashed || self.content.etcd.is_none()
    }

    /// All existing keys, unordered.
    pub fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.current.last.iter().flat_map(|last| last.keys()).map(|key| &key[..])
    }

    /// Passes the last record of each existing key to `visit`, unordered. Blocks while the whole file is read.
    ///
    /// # Errors
    /// If the file can't be read, or the first error of `visit`.
    pub fn visit(&self, visit: &mut dyn FnMut(Record) -> Result<(), BackupError>) -> Result<(), BackupError> {
        self.content.visit(&mut |record| if self.current.has(&record) { visit(record) } else { Ok(()) })?;
        Ok(())
    }
}
