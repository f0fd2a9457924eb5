//! Metadata of a state: written with every batch of records, and at the beginning of every snapshot. All numbers are
//! little-endian.
//!
//! ```text
//! format u32 | applied: 1 or 0 for none u8, term u64, index u64 | revision u64 | compacted u64 | cluster version u32
//! | membership: entry as above, then length u32 (all ones for none), bytes
//! disk: metadata | records: count u64, sum u128 | leases: the same | checkpoints: the same
//! | from cluster version 4 on, crc32c of the rights u32 | crc32c u32
//! ```
//!
//! The rights (users, roles and tenants) are large and rarely change, so they have a key of their own in the database.

use super::lease_set::LeaseChecksums;
use crate::early_formats;
use crate::key_index::ChangeId;
use crate::log::EntryId;
use crate::state_machine::CLUSTER_VERSION_MIN;
use crate::state_machine::auth::Rights;
use bytes::{Buf, BufMut, Bytes, TryGetError};
use std::sync::Arc;

/// Format version of the state database. A database with another one is rebuilt from a snapshot.
const FORMAT: u32 = 1;
const NO_MEMBERSHIP: u32 = u32::MAX;

/// The state without its records and leases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StateMetadata {
    pub(crate) applied: Option<EntryId>,
    pub(crate) revision: u64,
    pub(crate) compacted: u64,
    pub(crate) cluster_version: u32,
    pub(crate) membership: Option<(EntryId, Bytes)>,
    /// Empty below [`Rights::CLUSTER_VERSION`]. [`encode`](Self::encode) and [`decode`](Self::decode) leave them out.
    pub(crate) rights: Arc<Rights>,
}

/// Metadata of the state database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DiskMetadata {
    pub(super) metadata: StateMetadata,
    pub(super) records: SetChecksum,
    pub(super) leases: LeaseChecksums,
}

impl StateMetadata {
    /// Whether there may be users, roles and tenants.
    pub(crate) fn has_rights(&self) -> bool {
        self.cluster_version >= Rights::CLUSTER_VERSION
    }

    pub(crate) fn encode(&self, into: &mut Vec<u8>) {
        assert!(self.has_rights() || self.rights.encoded().is_empty(), "the users would not be stored");
        assert!(self.cluster_version >= CLUSTER_VERSION_MIN, "early formats are only read");
        put_entry_id(into, self.applied);
        into.put_u64_le(self.revision);
        into.put_u64_le(self.compacted);
        into.put_u32_le(self.cluster_version);

        match &self.membership {
            None => {
                put_entry_id(into, None);
                into.put_u32_le(NO_MEMBERSHIP);
            }
            Some((entry_id, bytes)) => {
                put_entry_id(into, Some(*entry_id));
                let length = u32::try_from(bytes.len()).expect("a membership is a few hundred bytes");
                into.put_u32_le(length);
                into.put_slice(bytes);
            }
        }
    }

    pub(crate) fn decode(from: &mut Bytes) -> Result<StateMetadata, TryGetError> {
        let applied = get_entry_id(from)?;
        let revision = from.try_get_u64_le()?;
        let compacted = from.try_get_u64_le()?;
        let cluster_version = from.try_get_u32_le()?;

        let entry_id = get_entry_id(from)?.unwrap_or_default();
        let membership = match from.try_get_u32_le()? {
            NO_MEMBERSHIP => None,
            length => {
                let length = length as usize;
                if from.len() < length {
                    return Err(TryGetError { requested: length, available: from.len() });
                }
                // Copied, so that the surrounding buffer can be freed.
                Some((entry_id, Bytes::copy_from_slice(&from.split_to(length))))
            }
        };
        Ok(StateMetadata {
            applied,
            revision,
            compacted,
            cluster_version,
            membership,
            rights: Arc::default(),
        })
    }
}

impl DiskMetadata {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        bytes.put_u32_le(FORMAT);
        self.metadata.encode(&mut bytes);

        let mut put = |set_checksum: &SetChecksum| {
            bytes.put_u64_le(set_checksum.count);
            bytes.put_u128_le(set_checksum.sum);
        };
        put(&self.records);
        put(&self.leases.leases);
        put(&self.leases.checkpoints);
        if self.metadata.has_rights() {
            bytes.put_u32_le(crc32c::crc32c(self.metadata.rights.encoded()));
        }

        let crc = crc32c::crc32c(&bytes);
        bytes.put_u32_le(crc);
        bytes
    }

    /// Decodes the metadata and the rights, or returns what is wrong.
    pub(super) fn decode(bytes: Vec<u8>, rights: &[u8]) -> Result<DiskMetadata, String> {
        let bytes = Bytes::from(bytes);
        let Some(length) = bytes.len().checked_sub(4) else { return Err("cut short".to_owned()) };
        let mut content = bytes.slice(..length);
        let mut crc = bytes.slice(length..);
        if crc32c::crc32c(&content) != crc.get_u32_le() {
            return Err("a wrong checksum".to_owned());
        }

        let format = content.try_get_u32_le().map_err(|error| error.to_string())?;
        if format != FORMAT {
            return Err(format!("format {format}, which this version does not know"));
        }

        let mut decoded = DiskMetadata::decode_content(&mut content).map_err(|error| error.to_string())?;
        if decoded.metadata.has_rights() {
            if content.try_get_u32_le() != Ok(crc32c::crc32c(rights)) {
                return Err("a wrong checksum of the users and roles".to_owned());
            }
            decoded.metadata.rights = Arc::new(Rights::decode(rights).map_err(|error| error.to_string())?);
        }
        Ok(decoded)
    }

    fn decode_content(content: &mut Bytes) -> Result<DiskMetadata, TryGetError> {
        let mut metadata = StateMetadata::decode(content)?;
        let records = SetChecksum::decode(content)?;
        let leases = SetChecksum::decode(content)?;
        early_formats::raise(&mut metadata, content, SetChecksum::LENGTH);
        let checkpoints = SetChecksum::decode(content)?;
        Ok(DiskMetadata { metadata, records, leases: LeaseChecksums { leases, checkpoints } })
    }
}

fn put_entry_id(into: &mut Vec<u8>, entry_id: Option<EntryId>) {
    into.put_u8(u8::from(entry_id.is_some()));
    let entry_id = entry_id.unwrap_or_default();
    into.put_u64_le(entry_id.term);
    into.put_u64_le(entry_id.index);
}

fn get_entry_id(from: &mut Bytes) -> Result<Option<EntryId>, TryGetError> {
    let is_some = from.try_get_u8()? == 1;
    let entry_id = EntryId { term: from.try_get_u64_le()?, index: from.try_get_u64_le()? };
    Ok(if is_some { Some(entry_id) } else { None })
}

/// Checksum of a set, independent of the order: the number of elements and the sum of their hashes. It detects lost and
/// extra elements; the content of each has a checksum of its own.
///
/// Number of elements, and sum of their hashes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SetChecksum {
    pub(crate) count: u64,
    pub(crate) sum: u128,
}

impl SetChecksum {
    /// Its encoded length in bytes.
    const LENGTH: usize = 8 + 16;

    fn decode(from: &mut Bytes) -> Result<SetChecksum, TryGetError> {
        Ok(SetChecksum { count: from.try_get_u64_le()?, sum: from.try_get_u128_le()? })
    }

    pub(crate) fn add(&mut self, hash: u128) {
        self.count += 1;
        self.sum = self.sum.wrapping_add(hash);
    }

    pub(crate) fn remove(&mut self, hash: u128) {
        self.count = self.count.wrapping_sub(1);
        self.sum = self.sum.wrapping_sub(hash);
    }
}

/// Hash of a record's change id.
pub(crate) fn record_hash(at: ChangeId) -> u128 {
    mix(at.revision, u64::from(at.sub))
}

/// Hashes two numbers to 128 bits (splitmix64, twice).
pub(crate) fn mix(a: u64, b: u64) -> u128 {
    let low = spread(spread(a ^ 0x9E37_79B9_7F4A_7C15) ^ b);
    let high = spread(spread(b ^ 0xD1B5_4A32_D192_ED03).wrapping_add(a));
    u128::from(high) << 64 | u128::from(low)
}

fn spread(mut number: u64) -> u64 {
    number = number.wrapping_add(0x9E37_79B9_7F4A_7C15);
    number = (number ^ (number >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    number = (number ^ (number >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    number ^ (number >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_metadata_round_trips_and_damage_is_detected() {
        let entry_id = EntryId { term: 3, index: 0 };
        let membership = Some((entry_id, Bytes::from_static(b"who votes")));
        for (cluster_version, membership) in [(3, None), (4, None), (3, membership.clone()), (4, membership)]
        {
            let metadata = StateMetadata {
                applied: Some(entry_id),
                revision: 7,
                compacted: 2,
                cluster_version,
                membership,
                rights: Arc::default(),
            };
            let records = SetChecksum { count: 5, sum: u128::MAX - 1 };
            let leases = LeaseChecksums { leases: records, checkpoints: records };
            let disk_metadata = DiskMetadata { metadata, records, leases };

            let bytes = disk_metadata.encode();
            assert_eq!(DiskMetadata::decode(bytes.clone(), b"").unwrap(), disk_metadata);

            for at in 0..bytes.len() {
                let mut damaged = bytes.clone();
                damaged[at] ^= 4;
                assert!(DiskMetadata::decode(damaged, b"").is_err());
                assert!(DiskMetadata::decode(bytes[..at].to_vec(), b"").is_err());
            }
        }
    }
}
