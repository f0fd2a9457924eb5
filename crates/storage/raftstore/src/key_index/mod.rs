//! Multi-version index of the keys (etcd's mvcc): which versions each key has since the last compaction. Values are
//! read through [`RecordReader`], unless the index keeps the current ones.
//!
//! ```text
//! KeyIndex       key -> versions (mod revision, create revision, version, lease)
//!                  |  ChangeId: revision and position within it
//!                  v
//! RecordReader   ChangeId -> record: key, value and version; immutable
//! ```
//!
//! This module is independent of consensus, files and connections.

mod index;
mod key_map;
mod key_versions;

pub use index::{DirectorySize, IndexedKey, KeyIndex, Span, first_segment};
pub use key_map::{KeyMap, PackedKey};
pub use key_versions::{KeyVersions, Version};

use bytes::{Buf, Bytes};
use std::fmt::Debug;
use std::time::Duration;

/// Identifies one change: its revision, and its position among the changes of that revision (etcd's main and sub
/// revision).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ChangeId {
    /// The revision.
    pub revision: u64,
    /// The position, from 0.
    pub sub: u32,
}

/// A change, and the length of its encoded record. Ordered like its ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SizedChange {
    /// The change.
    pub at: ChangeId,
    /// Length in bytes.
    pub bytes: u32,
}

/// A record is damaged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the record of revision {}.{} is damaged: {reason}", at.revision, at.sub)]
pub struct Damaged {
    /// The damaged record.
    pub at: ChangeId,
    /// What is wrong.
    pub reason: String,
}

/// Reads records.
pub trait RecordReader: Debug + Send + Sync {
    /// Reads the record of a change that is not compacted.
    ///
    /// # Errors
    /// [`Damaged`] when the record is missing or its checksum is wrong.
    fn get(&self, at: ChangeId) -> Result<Record, Damaged>;
}

/// A lease without its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseRecord {
    /// Its id.
    pub id: i64,
    /// Granted time to live in seconds.
    pub ttl: i64,
    /// The last checkpoint, if there is one.
    pub checkpoint: Option<Checkpoint>,
}

/// Remaining time to live of a lease, from which a new leader continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// Number greater than 0, unique among the checkpoints of a lease.
    pub number: u64,
    /// Remaining time to live in milliseconds; 0 for the granted one.
    pub remaining_millis: u64,
}

impl LeaseRecord {
    /// A new lease.
    pub fn new(id: i64, ttl: i64) -> LeaseRecord {
        LeaseRecord { id, ttl, checkpoint: None }
    }

    /// Time to live that a new leader gives the lease.
    pub fn remaining(&self) -> Duration {
        match self.checkpoint {
            Some(Checkpoint { remaining_millis, .. }) if remaining_millis > 0 => {
                Duration::from_millis(remaining_millis)
            }
            _ => Duration::from_secs(u64::try_from(self.ttl).unwrap_or_default()),
        }
    }
}

/// Length of a record without key and value.
pub(crate) const FRAME: usize = 1 + 8 + 8 + 8 + 4 + 4;

/// A change of one key, with its value.
///
/// Encoding of one change: key, value and version, so that the index can be rebuilt from records.
///
/// ```text
/// flags u8 (1: deletion) | created u64 | version u64 | lease i64 | key length u32 | key | value | crc32c u32
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The key.
    pub key: Bytes,
    /// The value; empty for a deletion.
    pub value: Bytes,
    /// The version that the change created.
    pub version: Version,
}

/// An applied change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The new record.
    pub record: Record,
    /// The change that created the previous version, if the key existed.
    pub before: Option<ChangeId>,
}

impl Record {
    /// Encodes the record. The change id is not included, but its checksum covers it, so that a record in the place of
    /// another one is detected.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.encoded_len());
        self.encode_into(&mut bytes);
        bytes
    }

    /// Length of the encoded record.
    pub fn encoded_len(&self) -> usize {
        FRAME + self.key.len() + self.value.len()
    }

    /// Appends the encoded record to `bytes`.
    pub fn encode_into(&self, bytes: &mut Vec<u8>) {
        let start = bytes.len();
        bytes.push(u8::from(self.version.is_deletion()));
        bytes.extend_from_slice(&self.version.created.to_le_bytes());
        bytes.extend_from_slice(&self.version.version.to_le_bytes());
        bytes.extend_from_slice(&self.version.lease.to_le_bytes());

        let key_length = u32::try_from(self.key.len()).expect("keys are bounded by the size of a request");
        bytes.extend_from_slice(&key_length.to_le_bytes());
        bytes.extend_from_slice(&self.key);
        bytes.extend_from_slice(&self.value);

        let crc = checksum(self.version.at, &bytes[start..]);
        bytes.extend_from_slice(&crc.to_le_bytes());
    }

    /// Decodes the record of the change `at`; `None` when it is damaged or belongs to another change.
    pub fn decode(at: ChangeId, bytes: &Bytes) -> Option<Record> {
        if bytes.len() < FRAME {
            return None;
        }

        let mut content = bytes.slice(..bytes.len() - 4);
        let mut crc = bytes.slice(bytes.len() - 4..);
        if checksum(at, &content) != crc.get_u32_le() {
            return None;
        }

        let is_deletion = content.get_u8() == 1;
        let created = content.get_u64_le();
        let version = content.get_u64_le();
        let lease = content.get_i64_le();
        let key_length = usize::try_from(content.get_u32_le()).ok()?;
        if key_length > content.len() || is_deletion != (version == 0) {
            return None;
        }

        let key = content.split_to(key_length);
        Some(Record { key, value: content, version: Version { at, created, version, lease } })
    }
}

fn checksum(at: ChangeId, content: &[u8]) -> u32 {
    let mut position = [0; 12];
    position[..8].copy_from_slice(&at.revision.to_le_bytes());
    position[8..].copy_from_slice(&at.sub.to_le_bytes());
    crc32c::crc32c_append(crc32c::crc32c(&position), content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_round_trip_only_under_their_change_id() {
        let at = ChangeId { revision: 7, sub: 1 };
        let version = Version { at, created: 3, version: 2, lease: -5 };
        let record = Record { key: Bytes::from_static(b"k"), value: Bytes::from_static(b"value"), version };
        let bytes = Bytes::from(record.encode());

        assert_eq!(Record::decode(at, &bytes), Some(record));
        assert_eq!(Record::decode(ChangeId { revision: 8, sub: 1 }, &bytes), None);

        for at_byte in 0..bytes.len() {
            let mut damaged = bytes.to_vec();
            damaged[at_byte] ^= 1;
            assert_eq!(Record::decode(at, &Bytes::from(damaged)), None, "byte {at_byte}");
            assert_eq!(Record::decode(at, &bytes.slice(..at_byte)), None);
        }
    }
}
