//! Content of the archive's files, before encryption. Numbers are little-endian; `[x]` is a u32 length and `x`.
//!
//! ```text
//! segment   [zstd of the manifest in JSON] | [key hashes] | zstd of records
//! part      zstd of records                                 of a snapshot
//! record    revision | create revision | version | lease | TTL | time | earliest (8 bytes each) | [key] | [value]
//! ```
//! Key hashes are CRC-32C. With them, a search for a key decompresses only the segments that have it.

use crate::error::Damage;
use crate::keys::File;
use crate::manifest::{KEY_NAMES_MAX, Manifest, Position, Witness};
use crate::time::Timestamp;
use bytes::{Buf, BufMut, Bytes};
use pintle_encryption::KeyName;
use pintle_storage::{Event, KeyValue, LeaseId};
use std::collections::BTreeSet;
use std::io::{self, Read};
use tokio::time::Instant;

/// Size of records at which a segment or a part is complete. One response of storage may exceed it.
pub(crate) const BATCH_BYTES: usize = 8 << 20;
/// Largest file, also after decompression.
pub(crate) const FILE_BYTES_MAX: usize = 1 << 30;
/// Size of a record without key and value.
const RECORD_FRAME: usize = 7 * 8 + 2 * 4;
/// Level of zstd. Higher ones take much more CPU time for little gain.
const LEVEL: i32 = 1;

/// A version of a key, or its deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// The key.
    pub key: Bytes,
    /// The value as storage had it, so possibly encrypted at rest. Empty for a deletion.
    pub value: Bytes,
    /// Revision of the change.
    pub revision: u64,
    /// Revision of the key's creation; 0 for a deletion.
    pub create_revision: u64,
    /// Number of writes since the creation; 0 for a deletion.
    pub version: u64,
    /// ID of the lease; 0 for none.
    pub lease: i64,
    /// Granted TTL of the lease in seconds; 0 if it is unknown.
    pub lease_ttl: u64,
    /// The change was committed at or before this time. In a snapshot, it may be long before.
    pub time: Timestamp,
    /// The change was committed after this time; 0 in a snapshot.
    pub earliest: Timestamp,
}

impl Record {
    /// Whether it deletes the key.
    pub fn is_deletion(&self) -> bool {
        self.version == 0
    }

    /// A version that storage has returned.
    ///
    /// # Errors
    /// If a layer of encryption could not decrypt it.
    pub fn of_value(kv: &KeyValue, time: Timestamp) -> io::Result<Record> {
        Ok(Record {
            key: kv.key.clone(),
            value: kv.bytes().map_err(|reason| io::Error::other(reason.to_owned()))?.clone(),
            revision: kv.mod_revision.get(),
            create_revision: kv.create_revision.get(),
            version: kv.version,
            lease: kv.lease.map_or(0, LeaseId::get),
            time,
            ..Record::default()
        })
    }

    /// A change that a watch has delivered.
    ///
    /// # Errors
    /// Those of [`of_value`](Self::of_value).
    pub fn of_event(event: Event, time: Timestamp) -> io::Result<Record> {
        match event {
            Event::Put { kv, .. } => Record::of_value(&kv, time),
            Event::Delete { key, revision, .. } => {
                Ok(Record { key, revision: revision.get(), time, ..Record::default() })
            }
        }
    }

    /// Size in a file, before compression.
    pub fn size(&self) -> usize {
        RECORD_FRAME + self.key.len() + self.value.len()
    }

    /// A copy that does not keep the other records of its file in memory.
    #[must_use]
    pub fn detached(&self) -> Record {
        let key = Bytes::copy_from_slice(&self.key);
        Record { key, value: Bytes::copy_from_slice(&self.value), ..self.clone() }
    }

    fn encode(&self, into: &mut Vec<u8>) {
        into.put_u64_le(self.revision);
        into.put_u64_le(self.create_revision);
        into.put_u64_le(self.version);
        into.put_i64_le(self.lease);
        into.put_u64_le(self.lease_ttl);
        into.put_i64_le(self.time.0);
        into.put_i64_le(self.earliest.0);
        put_section(into, &self.key);
        put_section(into, &self.value);
    }

    fn decode(from: &mut Bytes) -> Option<Record> {
        Some(Record {
            revision: from.try_get_u64_le().ok()?,
            create_revision: from.try_get_u64_le().ok()?,
            version: from.try_get_u64_le().ok()?,
            lease: from.try_get_i64_le().ok()?,
            lease_ttl: from.try_get_u64_le().ok()?,
            time: Timestamp(from.try_get_i64_le().ok()?),
            earliest: Timestamp(from.try_get_i64_le().ok()?),
            key: take_section(from)?,
            value: take_section(from)?,
        })
    }
}

impl Witness {
    pub(crate) fn of(put: &Record, at: u64) -> Witness {
        let checksum = crc32c::crc32c(&put.value);
        Witness { key: put.key.to_vec(), at, mod_revision: put.revision, checksum }
    }
}

/// Adds the keys of encryption at rest that these records need.
pub(crate) fn add_key_names(records: &[Record], names: &mut BTreeSet<KeyName>) {
    for name in records.iter().filter_map(|record| KeyName::of_encrypted(&record.value)) {
        if names.len() < KEY_NAMES_MAX {
            names.insert(name);
        }
    }
}

pub(crate) fn key_hash(key: &[u8]) -> u32 {
    crc32c::crc32c(key)
}

/// Hashes of the keys in one segment, in ascending order.
pub(crate) struct KeyHashes(Vec<u8>);

impl KeyHashes {
    fn of(records: &[Record]) -> KeyHashes {
        let hashes: BTreeSet<u32> = records.iter().map(|record| key_hash(&record.key)).collect();
        KeyHashes(hashes.into_iter().flat_map(u32::to_le_bytes).collect())
    }

    pub(crate) fn may_have(&self, key: &[u8]) -> bool {
        let hashes = self.0.as_chunks::<4>().0;
        hashes.binary_search_by_key(&key_hash(key), |hash| u32::from_le_bytes(*hash)).is_ok()
    }
}

/// A segment without its records.
pub(crate) struct Head {
    pub(crate) manifest: Manifest,
    /// ID of its file.
    pub(crate) id: String,
    /// Size of its file in bytes.
    pub(crate) size: u64,
    /// ID of the key that has encrypted its file.
    pub(crate) key_id: String,
    /// When this process wrote or read it.
    pub(crate) seen: Instant,
}

impl Head {
    /// End of the segment.
    pub(crate) fn last(&self) -> Position {
        self.manifest.span().last
    }

    /// Manifest of the next segment, before its own changes.
    pub(crate) fn successor(&self) -> Manifest {
        let mut manifest = self.manifest.clone();
        manifest.previous.clone_from(&self.id);
        manifest.segment_bytes += self.size;
        manifest.uptime += self.seen.elapsed();
        manifest.note_file_key(&self.key_id, self.last());
        manifest
    }
}

/// The whole revisions after those of the previous segment.
pub(crate) struct Segment {
    pub(crate) head: Head,
    pub(crate) hashes: KeyHashes,
    pub(crate) records: Compressed,
}

impl Segment {
    pub(crate) fn encode(manifest: &Manifest, records: &[Record]) -> io::Result<Vec<u8>> {
        let mut content = Vec::new();
        put_section(&mut content, &compress_bytes(&serde_json::to_vec(manifest)?)?);
        put_section(&mut content, &KeyHashes::of(records).0);
        content.extend_from_slice(&compress(records)?);
        Ok(content)
    }

    pub(crate) fn decode(name: &str, file: File) -> Option<Segment> {
        let File { id, key_id, size, mut content } = file;
        let manifest: Manifest = serde_json::from_slice(&decompress(&take_section(&mut content)?)?).ok()?;
        if !manifest.is_valid() {
            return None;
        }

        let hashes = KeyHashes(take_section(&mut content)?.to_vec());
        let records = Compressed { file: name.to_owned(), bytes: content };
        let head = Head { manifest, id, size, key_id, seen: Instant::now() };
        Some(Segment { head, hashes, records })
    }
}

/// Records of a segment or part. They stay compressed while they wait for their turn.
pub(crate) struct Compressed {
    pub(crate) file: String,
    pub(crate) bytes: Bytes,
}

impl Compressed {
    pub(crate) fn decode(&self) -> Result<Vec<Record>, Damage> {
        let malformed = || Damage::new(&self.file, "has malformed records");
        let mut plain = Bytes::from(decompress(&self.bytes).ok_or_else(malformed)?);

        let mut records = Vec::new();
        while !plain.is_empty() {
            records.push(Record::decode(&mut plain).ok_or_else(malformed)?);
        }
        Ok(records)
    }
}

pub(crate) fn compress(records: &[Record]) -> io::Result<Vec<u8>> {
    let mut plain = Vec::with_capacity(records.iter().map(Record::size).sum());
    for record in records {
        record.encode(&mut plain);
    }
    compress_bytes(&plain)
}

pub(crate) fn compress_bytes(plain: &[u8]) -> io::Result<Vec<u8>> {
    zstd::bulk::compress(plain, LEVEL)
}

pub(crate) fn decompress(compressed: &[u8]) -> Option<Vec<u8>> {
    let decoder = zstd::stream::read::Decoder::with_buffer(compressed).ok()?;
    let mut plain = Vec::new();
    Read::take(decoder, FILE_BYTES_MAX as u64).read_to_end(&mut plain).ok()?;
    if plain.len() < FILE_BYTES_MAX { Some(plain) } else { None }
}

pub(crate) fn put_section(into: &mut Vec<u8>, section: &[u8]) {
    into.put_u32_le(u32::try_from(section.len()).expect("responses of storage are far below 4 GiB"));
    into.extend_from_slice(section);
}

pub(crate) fn take_section(from: &mut Bytes) -> Option<Bytes> {
    let length = usize::try_from(from.try_get_u32_le().ok()?).ok()?;
    if length <= from.len() { Some(from.split_to(length)) } else { None }
}
