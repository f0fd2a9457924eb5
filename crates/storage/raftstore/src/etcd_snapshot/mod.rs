//! Snapshots of etcd, to migrate data from etcd to Pintle and back. They are bbolt files with etcd's buckets.
//!
//! ```text
//! bucket `key`     revision u64, '_', position u64, 't' for a deletion, all big-endian > mvccpb.KeyValue
//! bucket `lease`   id > leasepb.Lease
//! bucket `meta`    compact revision, and data of etcd's own log
//! buckets `auth*`  whether authentication is enabled; users and roles by name
//! ```
//! Revisions are kept, so resourceVersions continue. The history is not: everything below the last revision counts as
//! compacted.

mod page;
mod read;
mod write;

pub(crate) use page::MAGIC;

use crate::backup::initial_metadata;
use crate::files::File;
use crate::key_index::{ChangeId, LeaseRecord, Record, Version};
use crate::snapshots::SnapshotHeader;
use crate::state_machine::auth::Rights;
use bytes::{Buf, Bytes};
use pintle_wire::authpb::{Role, User};
use pintle_wire::mvccpb::KeyValue;
use pintle_wire::pintle::tenants::AuthState;
use prost::Message;
use read::{BoltFile, damaged};
use std::collections::{BTreeMap, HashMap};
use std::io::{self, Seek, Write};

const KEYS: &[u8] = b"key";
const LEASES: &[u8] = b"lease";
const META: &[u8] = b"meta";
const AUTH: &[u8] = b"auth";
const USERS: &[u8] = b"authUsers";
const ROLES: &[u8] = b"authRoles";
/// Key in the bucket `auth`. Its value is the byte 1 while authentication is enabled.
const AUTH_ENABLED: &[u8] = b"authEnabled";
/// Key in the bucket `auth`. Its value counts the changes of users and roles, as a big-endian u64.
const AUTH_REVISION: &[u8] = b"authRevision";
/// Keys of the compact revisions: scheduled and finished.
const COMPACTIONS: [&str; 2] = ["finishedCompactRev", "scheduledCompactRev"];
/// Buckets that etcd expects, which are empty at first.
const EMPTY: [&str; 4] = ["alarm", "cluster", "members", "members_removed"];
/// Length of an encoded revision. A deletion has one byte more.
const REVISION: usize = 17;

/// Error of reading an etcd snapshot.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EtcdSnapshotError {
    /// I/O error.
    #[error(transparent)]
    Io(io::Error),
    /// The file is damaged.
    #[error("{0}")]
    Damaged(&'static str),
}

/// The needed part of leasepb.Lease. The remaining TTL is not used: each lease is renewed.
#[derive(Clone, PartialEq, Message)]
struct Lease {
    #[prost(int64, tag = "1")]
    id: i64,
    #[prost(int64, tag = "2")]
    ttl: i64,
}

/// Content of an etcd snapshot, except the values.
#[derive(Debug)]
pub(crate) struct EtcdSnapshot {
    header: SnapshotHeader,
    /// The last change of each existing key.
    last: HashMap<Bytes, ChangeId>,
}

impl EtcdSnapshot {
    /// Opens an etcd snapshot and reads its keys. `None` if it is not a bbolt file.
    pub(crate) fn open(file: &dyn File) -> Result<Option<EtcdSnapshot>, EtcdSnapshotError> {
        let Some(bolt) = BoltFile::open(file)? else { return Ok(None) };

        let mut last = HashMap::new();
        let mut revision = 1;
        let mut previous = None;
        bolt.bucket(KEYS, &mut |key, value| {
            let (at, is_deletion) = decode_revision(key)?;
            // Otherwise an older change of a key would be taken for its last one.
            if previous >= Some(at) {
                return Err(damaged("its revisions are not in order"));
            }
            previous = Some(at);

            revision = revision.max(at.revision);
            let change = decode(value)?;
            if is_deletion {
                last.remove(&change.key);
            } else if !change.key.is_empty() {
                last.insert(change.key, at);
            }
            Ok(())
        })?;

        let mut leases = BTreeMap::new();
        bolt.bucket(LEASES, &mut |_, value| {
            let lease = Lease::decode(value).map_err(|_| damaged("invalid lease"))?;
            leases.insert(lease.id, lease.ttl);
            Ok(())
        })?;

        // A compaction may have removed the last change, if it was a deletion. The revision must not go back.
        bolt.bucket(META, &mut |key, value| {
            if COMPACTIONS.iter().any(|name| name.as_bytes() == key) {
                let (compacted, _) = decode_revision(value)?;
                revision = revision.max(compacted.revision);
            }
            Ok(())
        })?;

        let metadata = initial_metadata(revision, read_auth(&bolt)?);
        let leases = leases.into_iter().map(|(id, ttl)| LeaseRecord::new(id, ttl)).collect();
        let header = SnapshotHeader { metadata, leases };
        Ok(Some(EtcdSnapshot { header, last }))
    }

    /// Revision, compact revision and leases.
    pub(crate) fn header(&self) -> &SnapshotHeader {
        &self.header
    }

    /// Passes the last change of each existing key to `visit`, ordered by revision, until `visit` fails.
    pub(crate) fn visit<E>(
        &self,
        file: &dyn File,
        visit: &mut dyn FnMut(Record) -> Result<(), E>,
    ) -> Result<Result<(), E>, EtcdSnapshotError> {
        let bolt = BoltFile::open(file)?.ok_or_else(|| damaged("it is no longer a bbolt file"))?;

        let mut outcome = Ok(());
        bolt.bucket(KEYS, &mut |key, value| {
            let (at, is_deletion) = decode_revision(key)?;
            if is_deletion || outcome.is_err() {
                return Ok(());
            }

            let change = decode(value)?;
            if self.last.get(&change.key) == Some(&at) {
                outcome = visit(self.record(at, change)?);
            }
            Ok(())
        })?;
        Ok(outcome)
    }

    fn record(&self, at: ChangeId, change: KeyValue) -> Result<Record, EtcdSnapshotError> {
        let KeyValue { key, value, create_revision, version, lease, .. } = change;
        let created = positive(create_revision)?;
        let version = positive(version)?;

        // As in etcd, a key with an unknown lease is kept, but no lease would ever delete it. So it gets none.
        let is_leased = self.header.leases.binary_search_by_key(&lease, |lease| lease.id).is_ok();
        let version = Version { at, created, version, lease: if is_leased { lease } else { 0 } };
        Ok(Record { key, value, version })
    }
}

/// Writes an etcd snapshot with leases and the records that `visit` provides, ordered by revision.
pub(crate) fn write<W: Write + Seek, E: From<io::Error>>(
    file: W,
    header: &SnapshotHeader,
    visit: impl FnOnce(&mut dyn FnMut(&Record) -> Result<(), E>) -> Result<(), E>,
) -> Result<W, E> {
    let mut writer = write::BoltWriter::begin(file)?;
    for name in EMPTY {
        writer.bucket(name).finish()?;
    }

    write_auth(&mut writer, &header.metadata.rights)?;

    let mut meta = writer.bucket("meta");
    for name in COMPACTIONS {
        let at = ChangeId { revision: header.metadata.revision, sub: 0 };
        meta.add(name.as_bytes().to_vec(), encode_revision(at))?;
    }
    meta.finish()?;

    // bbolt orders keys bytewise, and etcd encodes lease IDs in big-endian.
    let mut leases: Vec<_> =
        header.leases.iter().map(|lease| (lease.id.to_be_bytes().to_vec(), lease.id, lease.ttl)).collect();
    leases.sort_unstable();
    let mut bucket = writer.bucket("lease");
    for (key, id, ttl) in leases {
        bucket.add(key, Lease { id, ttl }.encode_to_vec())?;
    }
    bucket.finish()?;

    let mut keys = writer.bucket("key");
    visit(&mut |record| Ok(keys.add(encode_revision(record.version.at), encode(record))?))?;
    keys.finish()?;

    Ok(writer.finish()?)
}

fn read_auth(bolt: &BoltFile<'_>) -> Result<AuthState, EtcdSnapshotError> {
    let mut state = AuthState::default();
    bolt.bucket(USERS, &mut |_, value| {
        state.users.push(User::decode(value).map_err(|_| damaged("invalid user"))?);
        Ok(())
    })?;
    bolt.bucket(ROLES, &mut |_, value| {
        state.roles.push(Role::decode(value).map_err(|_| damaged("invalid role"))?);
        Ok(())
    })?;

    // Every etcd has a revision. It alone must not raise the cluster version.
    let is_used = state != AuthState::default();
    bolt.bucket(AUTH, &mut |key, mut value| {
        if key == AUTH_ENABLED {
            state.enabled = value == [1];
        } else if key == AUTH_REVISION && is_used {
            state.revision = value.try_get_u64().map_err(|_| damaged("invalid revision of the users"))?;
        }
        Ok(())
    })?;
    Ok(state)
}

/// Writes the users and roles. etcd has no place for tenants.
fn write_auth<W: Write + Seek>(writer: &mut write::BoltWriter<W>, rights: &Rights) -> io::Result<()> {
    let state = rights.state();
    let mut auth = writer.bucket("auth");
    auth.add(AUTH_ENABLED.to_vec(), vec![u8::from(state.enabled)])?;
    auth.add(AUTH_REVISION.to_vec(), state.revision.max(1).to_be_bytes().to_vec())?;
    auth.finish()?;

    let mut users = writer.bucket("authUsers");
    for user in &state.users {
        users.add(user.name.clone().into_bytes(), user.encode_to_vec())?;
    }
    users.finish()?;

    let mut roles = writer.bucket("authRoles");
    for role in &state.roles {
        roles.add(role.name.clone().into_bytes(), role.encode_to_vec())?;
    }
    roles.finish()
}

/// Decodes a key of the bucket `key`: a revision, and whether it is a deletion.
fn decode_revision(mut key: &[u8]) -> Result<(ChangeId, bool), EtcdSnapshotError> {
    let invalid = || damaged("invalid revision");
    if key.len() < REVISION || key[8] != b'_' {
        return Err(invalid());
    }

    let revision = key.get_u64();
    key.advance(1);
    let sub = u32::try_from(key.get_u64()).map_err(|_| invalid())?;
    Ok((ChangeId { revision, sub }, key == b"t"))
}

fn encode_revision(at: ChangeId) -> Vec<u8> {
    let mut key = Vec::with_capacity(REVISION);
    key.extend_from_slice(&at.revision.to_be_bytes());
    key.push(b'_');
    key.extend_from_slice(&u64::from(at.sub).to_be_bytes());
    key
}

fn decode(value: &[u8]) -> Result<KeyValue, EtcdSnapshotError> {
    KeyValue::decode(value).map_err(|_| damaged("invalid value"))
}

fn encode(record: &Record) -> Vec<u8> {
    let signed = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
    let change = KeyValue {
        key: record.key.clone(),
        value: record.value.clone(),
        create_revision: signed(record.version.created),
        mod_revision: signed(record.version.at.revision),
        version: signed(record.version.version),
        lease: record.version.lease,
    };
    change.encode_to_vec()
}

fn positive(number: i64) -> Result<u64, EtcdSnapshotError> {
    u64::try_from(number).ok().filter(|number| *number > 0).ok_or_else(|| damaged("invalid version of a key"))
}

#[cfg(test)]
mod tests;
