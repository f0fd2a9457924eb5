//! Format of a snapshot file, and its writer. All numbers are little-endian.
//!
//! ```text
//! "PNTLSNAP" | format u32 | chunk (metadata, leases) | chunks (records).. | chunk (trailer)
//! chunk     kind u8 | length u32 (of the body) | crc32c u32 (of offset, kind and body) | body
//! metadata  as in the state database | leases: count u64, then id i64, TTL i64 each
//!           | checkpoint of each lease: number u64 (0 for none), remaining milliseconds u64
//!           | from cluster version 4 on, rights: length u64, then a `pintle.tenants.AuthState`
//! records   frames: revision u64 | sub u32 | length u32 | record
//! compressed records  the body of a chunk of records, compressed
//! trailer   records: count u64, sum u128 | length of the file u64
//! ```
//!
//! A chunk's checksum covers its offset, so a missing, duplicated or moved chunk is detected.

use super::SnapshotError;
use crate::compression::Compressor;
use crate::early_formats;
use crate::key_index::{Checkpoint, LeaseRecord, Record};
use crate::records::{SetChecksum, StateMetadata, record_hash};
use crate::state_machine::auth::Rights;
use bytes::{Buf, BufMut, Bytes, TryGetError};
use std::error::Error;
use std::sync::Arc;

/// First bytes of a snapshot file.
pub(crate) const MAGIC: &[u8; 8] = b"PNTLSNAP";
/// Format of cluster version 3.
const FORMAT_WITHOUT_RIGHTS: u32 = 2;
/// Format that also has rights. Earlier releases would export the keys of such a backup to etcd without its users.
pub(super) const FORMAT_WITH_RIGHTS: u32 = 3;
/// Length of magic and format in bytes.
pub(super) const PREAMBLE: usize = 12;
/// Length of a chunk's header in bytes.
pub(super) const CHUNK_HEAD: usize = 9;
/// Length of the checkpoint of a lease in bytes.
const CHECKPOINT_BYTES: usize = 8 + 8;
/// A chunk of records is complete when it has this many bytes.
const CHUNK_BYTES: usize = 1 << 20;
/// Maximum length of a chunk's body. A larger length means damage.
const BODY_MAX: usize = 1 << 30;

/// Content of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Kind {
    StateMetadata = 1,
    Records = 2,
    Trailer = 3,
    CompressedRecords = 4,
}

/// Encodes the header of the chunk at `offset`.
pub(super) fn chunk_head(offset: u64, kind: Kind, body: &[u8]) -> [u8; CHUNK_HEAD] {
    let mut header = [0; CHUNK_HEAD];
    header[0] = kind as u8;
    let length = u32::try_from(body.len()).expect("a chunk exceeds its limit by at most one record");
    header[1..5].copy_from_slice(&length.to_le_bytes());
    header[5..].copy_from_slice(&checksum(offset, kind, body).to_le_bytes());
    header
}

/// Kind, body length and checksum of a chunk. `None` if the header is invalid.
pub(super) fn read_chunk_head(header: [u8; CHUNK_HEAD]) -> Option<(Kind, usize, u32)> {
    let kind = match header[0] {
        1 => Kind::StateMetadata,
        2 => Kind::Records,
        3 => Kind::Trailer,
        4 => Kind::CompressedRecords,
        _ => return None,
    };

    let mut numbers = &header[1..];
    let length = usize::try_from(numbers.get_u32_le()).ok().filter(|length| *length <= BODY_MAX)?;
    Some((kind, length, numbers.get_u32_le()))
}

/// Checksum of a chunk at this offset.
pub(super) fn checksum(offset: u64, kind: Kind, body: &[u8]) -> u32 {
    let position_crc = crc32c::crc32c_append(crc32c::crc32c(&offset.to_le_bytes()), &[kind as u8]);
    crc32c::crc32c_append(position_crc, body)
}

/// Content of a snapshot except its records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotHeader {
    pub(crate) metadata: StateMetadata,
    /// Leases, ordered by ID.
    pub(crate) leases: Vec<LeaseRecord>,
}

impl SnapshotHeader {
    /// Format of its snapshot. All members of the cluster can read it.
    fn format(&self) -> u32 {
        if self.metadata.has_rights() { FORMAT_WITH_RIGHTS } else { FORMAT_WITHOUT_RIGHTS }
    }

    fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.metadata.encode(&mut bytes);

        bytes.put_u64_le(self.leases.len() as u64);
        for lease in &self.leases {
            bytes.put_i64_le(lease.id);
            bytes.put_i64_le(lease.ttl);
        }

        for lease in &self.leases {
            let (number, remaining_millis) =
                lease.checkpoint.map_or((0, 0), |last| (last.number, last.remaining_millis));
            bytes.put_u64_le(number);
            bytes.put_u64_le(remaining_millis);
        }

        if self.metadata.has_rights() {
            bytes.put_u64_le(self.metadata.rights.encoded().len() as u64);
            bytes.put_slice(self.metadata.rights.encoded());
        }
        bytes
    }

    /// Also returns the format that its file must have.
    pub(super) fn decode(mut body: Bytes) -> Result<(SnapshotHeader, u32), Box<dyn Error>> {
        let mut metadata = StateMetadata::decode(&mut body)?;

        let count = body.try_get_u64_le()?;
        let mut leases = Vec::new();
        for _ in 0..count {
            leases.push(LeaseRecord::new(body.try_get_i64_le()?, body.try_get_i64_le()?));
        }

        let early_format = early_formats::snapshot_format(&metadata);
        early_formats::raise(&mut metadata, &mut body, leases.len() * CHECKPOINT_BYTES);
        for lease in &mut leases {
            let number = body.try_get_u64_le()?;
            let remaining_millis = body.try_get_u64_le()?;
            if number > 0 {
                lease.checkpoint = Some(Checkpoint { number, remaining_millis });
            }
        }

        if metadata.has_rights() {
            let length = usize::try_from(body.try_get_u64_le()?)?;
            let encoded = body.get(..length).ok_or("the users and roles are truncated")?;
            metadata.rights = Arc::new(Rights::decode(encoded)?);
        }

        let header = SnapshotHeader { metadata, leases };
        let format = early_format.unwrap_or(header.format());
        Ok((header, format))
    }
}

/// Last chunk of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Trailer {
    pub(super) records: SetChecksum,
    pub(super) length: u64,
}

impl Trailer {
    /// Length of its body in bytes.
    const LENGTH: usize = 8 + 16 + 8;

    fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(Trailer::LENGTH);
        bytes.put_u64_le(self.records.count);
        bytes.put_u128_le(self.records.sum);
        bytes.put_u64_le(self.length);
        bytes
    }

    pub(super) fn decode(mut body: Bytes) -> Result<Trailer, TryGetError> {
        let records = SetChecksum { count: body.try_get_u64_le()?, sum: body.try_get_u128_le()? };
        Ok(Trailer { records, length: body.try_get_u64_le()? })
    }
}

/// Receives the next bytes of a snapshot and their offset.
pub(crate) type Sink<'a> = &'a mut dyn FnMut(&[u8], u64) -> Result<(), SnapshotError>;

/// Writes one snapshot in chunks, to a file or to a client.
pub(crate) struct SnapshotWriter<'a> {
    sink: Sink<'a>,
    offset: u64,
    records: SetChecksum,
    chunk: Vec<u8>,
    compressor: Compressor,
}

impl<'a> SnapshotWriter<'a> {
    /// Writes the header.
    pub(crate) fn begin(
        sink: Sink<'a>,
        header: &SnapshotHeader,
    ) -> Result<SnapshotWriter<'a>, SnapshotError> {
        let mut writer = SnapshotWriter {
            sink,
            offset: 0,
            records: SetChecksum::default(),
            chunk: Vec::new(),
            compressor: Compressor::default(),
        };

        let mut preamble = Vec::with_capacity(PREAMBLE);
        preamble.put_slice(MAGIC);
        preamble.put_u32_le(header.format());
        writer.append(&preamble)?;
        writer.chunk(Kind::StateMetadata, &header.encode())?;
        Ok(writer)
    }

    /// Adds a record. Records must be added in order.
    pub(crate) fn add(&mut self, record: &Record) -> Result<(), SnapshotError> {
        let at = record.version.at;
        self.records.add(record_hash(at));

        self.chunk.put_u64_le(at.revision);
        self.chunk.put_u32_le(at.sub);
        let length = u32::try_from(record.encoded_len())
            .expect("the size of a record is limited by the size of a request");
        self.chunk.put_u32_le(length);
        record.encode_into(&mut self.chunk);

        if self.chunk.len() >= CHUNK_BYTES { self.write_records() } else { Ok(()) }
    }

    /// Writes the last chunk.
    pub(crate) fn finish(mut self) -> Result<(), SnapshotError> {
        if !self.chunk.is_empty() {
            self.write_records()?;
        }

        let length = self.offset + (CHUNK_HEAD + Trailer::LENGTH) as u64;
        let trailer = Trailer { records: self.records, length };
        self.chunk(Kind::Trailer, &trailer.encode())
    }

    fn write_records(&mut self) -> Result<(), SnapshotError> {
        let mut chunk = std::mem::take(&mut self.chunk);
        match self.compressor.compress(&chunk) {
            Some(compressed) => self.chunk(Kind::CompressedRecords, &compressed)?,
            None => self.chunk(Kind::Records, &chunk)?,
        }

        chunk.clear();
        self.chunk = chunk;
        Ok(())
    }

    fn chunk(&mut self, kind: Kind, body: &[u8]) -> Result<(), SnapshotError> {
        self.append(&chunk_head(self.offset, kind, body))?;
        self.append(body)
    }

    fn append(&mut self, bytes: &[u8]) -> Result<(), SnapshotError> {
        (self.sink)(bytes, self.offset)?;
        self.offset += bytes.len() as u64;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(checkpoint: Option<Checkpoint>) -> SnapshotHeader {
        let metadata = StateMetadata {
            applied: None,
            revision: 5,
            compacted: 2,
            cluster_version: 3,
            membership: None,
            rights: Default::default(),
        };
        let leases = vec![LeaseRecord::new(1, 60), LeaseRecord { id: 2, ttl: 3600, checkpoint }];
        SnapshotHeader { metadata, leases }
    }

    #[test]
    fn headers_contain_checkpoints() {
        let new = header(Some(Checkpoint { number: 9, remaining_millis: 1500 }));
        assert_eq!(SnapshotHeader::decode(new.encode().into()).unwrap(), (new.clone(), 2));
        assert!(SnapshotHeader::decode(Bytes::from(new.encode()).slice(..100)).is_err());
    }

    #[test]
    fn early_headers_are_read_as_those_of_version_3() {
        /// Offset of the cluster version: after the applied entry and two revisions.
        const VERSION_AT: usize = 17 + 8 + 8;

        let checkpoint = Some(Checkpoint { number: 9, remaining_millis: 1500 });
        for (version, checkpoint) in [(0, None), (1, None), (2, checkpoint)] {
            let mut stored = header(checkpoint).encode();
            stored[VERSION_AT] = version;
            if checkpoint.is_none() {
                stored.truncate(stored.len() - 2 * CHECKPOINT_BYTES);
            }
            assert_eq!(SnapshotHeader::decode(stored.into()).unwrap(), (header(checkpoint), 1));
        }
    }
}
