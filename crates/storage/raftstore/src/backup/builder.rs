//! Makes a backup of keys that come in any order, such as those of an archive.
//!
//! A snapshot has its records in the order of their revisions. So they wait in a file, and only their places are
//! sorted in memory. The result depends only on the set of keys: members that restore the same keys get the same IDs.

use super::BackupError;
use crate::key_index::{ChangeId, LeaseRecord, Record};
use crate::records::StateMetadata;
use crate::snapshots::{SnapshotError, SnapshotHeader, SnapshotWriter};
use crate::state_machine::CLUSTER_VERSION_MIN;
use crate::state_machine::auth::Rights;
use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use pintle_wire::pintle::tenants::AuthState;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// TTL in seconds of a lease whose own is unknown. Most likely it had ended, so its keys should go soon.
const UNKNOWN_TTL: i64 = 60;
const BUFFER_BYTES: usize = 1 << 20;

/// A backup that is being made.
#[derive(Debug)]
pub struct BackupBuilder {
    path: PathBuf,
    unsorted: BufWriter<File>,
    length: u64,
    places: Vec<Place>,
    /// TTL of each lease; 0 while it is unknown.
    leases: BTreeMap<i64, i64>,
}

/// Where a record waits. The hash orders those of one revision.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    revision: u64,
    key_hash: [u8; 16],
    offset: u64,
    length: usize,
}

impl BackupBuilder {
    /// Begins a backup at `path`. Its directory must be private, and have space for twice the data.
    ///
    /// # Errors
    /// Error of the system.
    pub fn new(path: &Path) -> io::Result<BackupBuilder> {
        let unsorted_path = path.with_extension("unsorted");
        let unsorted = File::create_new(&unsorted_path)?;
        fs::remove_file(&unsorted_path)?;

        Ok(BackupBuilder {
            path: path.to_owned(),
            unsorted: BufWriter::with_capacity(BUFFER_BYTES, unsorted),
            length: 0,
            places: Vec::new(),
            leases: BTreeMap::new(),
        })
    }

    /// Adds an existing key, once. Its position within the revision must be 0. `lease_ttl` is in seconds, and 0 if it
    /// is unknown.
    ///
    /// # Errors
    /// Error of the system.
    pub fn add(&mut self, record: &Record, lease_ttl: i64) -> io::Result<()> {
        let encoded = record.encode();
        self.unsorted.write_all(&encoded)?;

        let mut key_hash = [0; 16];
        key_hash.copy_from_slice(&digest(&SHA256, &record.key).as_ref()[..16]);
        let revision = record.version.at.revision;
        self.places.push(Place { revision, key_hash, offset: self.length, length: encoded.len() });
        self.length += encoded.len() as u64;

        if record.version.lease != 0 {
            let ttl = self.leases.entry(record.version.lease).or_default();
            *ttl = lease_ttl.max(*ttl);
        }
        Ok(())
    }

    /// Writes the backup, with the keys as the state at `revision`. It has checksums, but no hash. Blocks.
    ///
    /// # Errors
    /// [`BackupError`].
    pub fn finish(
        mut self,
        revision: u64,
        users: AuthState,
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<(), BackupError> {
        let failed = |source| SnapshotError::Io { file: self.path.display().to_string(), source };
        self.unsorted.flush().map_err(failed)?;
        self.places.sort_unstable();

        let metadata = initial_metadata(revision, users);
        let mut leases = Vec::new();
        for (id, ttl) in &self.leases {
            leases.push(LeaseRecord::new(*id, if *ttl > 0 { *ttl } else { UNKNOWN_TTL }));
        }

        let file = File::create_new(&self.path).map_err(failed)?;
        let mut sink = |bytes: &[u8], offset: u64| file.write_all_at(bytes, offset).map_err(failed);
        let mut writer = SnapshotWriter::begin(&mut sink, &SnapshotHeader { metadata, leases })?;

        let mut written = 0;
        for places in self.places.chunk_by(|left, right| left.revision == right.revision) {
            for (sub, place) in (0..).zip(places) {
                let mut record = place.read(self.unsorted.get_ref()).map_err(failed)?;
                record.version.at.sub = sub;
                writer.add(&record)?;

                written += place.length as u64;
                progress(written, self.length);
            }
        }
        Ok(writer.finish()?)
    }
}

/// Metadata of a state that comes from etcd or from an archive. It has the lowest possible cluster version.
pub(crate) fn initial_metadata(revision: u64, users: AuthState) -> StateMetadata {
    let rights = Arc::new(Rights::new(users));
    let cluster_version =
        if rights.encoded().is_empty() { CLUSTER_VERSION_MIN } else { Rights::CLUSTER_VERSION };
    StateMetadata { applied: None, revision, compacted: revision, cluster_version, membership: None, rights }
}

impl Place {
    fn read(&self, file: &File) -> io::Result<Record> {
        let mut encoded = vec![0; self.length];
        file.read_exact_at(&mut encoded, self.offset)?;

        let record = Record::decode(ChangeId { revision: self.revision, sub: 0 }, &Bytes::from(encoded));
        record.ok_or_else(|| io::Error::other("a temporary record is damaged"))
    }
}
