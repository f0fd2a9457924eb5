//! Leases in the state database, with the checksums of all of them.
//!
//! ```text
//! "l" | id u64   lease: TTL i64 | crc32c u32
//! "c" | id u64   its last checkpoint, if there is one: number u64 | remaining milliseconds u64 | crc32c u32
//! ```
//!
//! Checkpoints have keys of their own, which releases without checkpoints ignore: these then see the newer cluster
//! version and do not start, instead of taking the database for a damaged one.

use super::metadata::{SetChecksum, mix};
use crate::disk::Batch;
use crate::key_index::{Checkpoint, LeaseRecord};
use bytes::{Buf, BufMut};
use std::ops::Range;

/// Keys of leases.
pub(super) const LEASE_KEYS: Range<&[u8]> = b"l".as_slice()..b"m".as_slice();
/// Keys of checkpoints.
pub(super) const CHECKPOINT_KEYS: Range<&[u8]> = b"c".as_slice()..b"d".as_slice();

/// Checksums of all leases and of all checkpoints.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct LeaseChecksums {
    pub(super) leases: SetChecksum,
    pub(super) checkpoints: SetChecksum,
}

impl LeaseChecksums {
    /// Adds a lease, also to a batch.
    pub(super) fn add(&mut self, lease: &LeaseRecord, batch: &mut Batch) {
        self.leases.add(of_lease(lease.id, lease.ttl));
        batch.put(key(b'l', lease.id), lease_value(lease.id, lease.ttl));
        if let Some(checkpoint) = lease.checkpoint {
            self.checkpoints.add(of_checkpoint(lease.id, checkpoint));
            batch.put(key(b'c', lease.id), checkpoint_value(lease.id, checkpoint));
        }
    }

    /// Removes a lease, also with a batch.
    pub(super) fn remove(&mut self, lease: &LeaseRecord, batch: &mut Batch) {
        self.leases.remove(of_lease(lease.id, lease.ttl));
        batch.remove(key(b'l', lease.id));
        if let Some(checkpoint) = lease.checkpoint {
            self.checkpoints.remove(of_checkpoint(lease.id, checkpoint));
            batch.remove(key(b'c', lease.id));
        }
    }
}

/// Leases that are being read from a database.
#[derive(Debug, Default)]
pub(super) struct LeaseReader {
    pub(super) checksums: LeaseChecksums,
    /// Ordered by id.
    pub(super) leases: Vec<LeaseRecord>,
}

impl LeaseReader {
    /// Reads a lease, or returns what is wrong.
    pub(super) fn lease(&mut self, key: &[u8], value: &[u8]) -> Result<(), String> {
        let id = read_key(b'l', key).ok_or("a key is damaged")?;
        let ttl = value.get(..8).map_or(0, |mut ttl| ttl.get_i64_le());
        if lease_value(id, ttl) != value {
            return Err(format!("lease {id} is damaged"));
        }

        self.checksums.leases.add(of_lease(id, ttl));
        self.leases.push(LeaseRecord::new(id, ttl));
        Ok(())
    }

    /// Reads a checkpoint after all leases, or returns what is wrong.
    pub(super) fn checkpoint(&mut self, key: &[u8], value: &[u8]) -> Result<(), String> {
        let id = read_key(b'c', key).ok_or("a key is damaged")?;
        let damaged = || format!("the checkpoint of lease {id} is damaged");
        let mut numbers = value.get(..16).ok_or_else(damaged)?;
        let checkpoint = Checkpoint { number: numbers.get_u64_le(), remaining_millis: numbers.get_u64_le() };

        // Keys sort by the id without its sign.
        let lease = self.leases.binary_search_by_key(&id.cast_unsigned(), |lease| lease.id.cast_unsigned());
        match lease {
            Ok(at) if checkpoint_value(id, checkpoint) == value => {
                self.checksums.checkpoints.add(of_checkpoint(id, checkpoint));
                self.leases[at].checkpoint = Some(checkpoint);
                Ok(())
            }
            _ => Err(damaged()),
        }
    }
}

fn key(kind: u8, id: i64) -> Vec<u8> {
    let mut key = vec![kind];
    key.put_u64(id.cast_unsigned());
    key
}

fn read_key(kind: u8, key: &[u8]) -> Option<i64> {
    let mut number = key.strip_prefix(&[kind])?;
    let id = number.try_get_u64().ok()?.cast_signed();
    if number.is_empty() { Some(id) } else { None }
}

fn lease_value(id: i64, ttl: i64) -> Vec<u8> {
    with_checksum(id, ttl.to_le_bytes().to_vec())
}

fn checkpoint_value(id: i64, checkpoint: Checkpoint) -> Vec<u8> {
    let mut value = Vec::with_capacity(20);
    value.put_u64_le(checkpoint.number);
    value.put_u64_le(checkpoint.remaining_millis);
    with_checksum(id, value)
}

/// Appends a checksum that covers the id, so that a value under the key of another lease is detected.
fn with_checksum(id: i64, mut value: Vec<u8>) -> Vec<u8> {
    let crc = crc32c::crc32c_append(crc32c::crc32c(&id.to_le_bytes()), &value);
    value.put_u32_le(crc);
    value
}

fn of_lease(id: i64, ttl: i64) -> u128 {
    mix(id.cast_unsigned(), !ttl.cast_unsigned())
}

fn of_checkpoint(id: i64, checkpoint: Checkpoint) -> u128 {
    let Checkpoint { number, remaining_millis } = checkpoint;
    mix(id.cast_unsigned(), number).wrapping_add(mix(number, remaining_millis))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(batch: &Batch) -> Result<LeaseReader, String> {
        let mut changes = batch.changes.clone();
        changes.sort();
        let mut reader = LeaseReader::default();
        for kind in [b'l', b'c'] {
            for (key, value) in changes.iter().filter(|(key, _)| key[0] == kind) {
                let value = value.as_ref().unwrap();
                if kind == b'l' { reader.lease(key, value)? } else { reader.checkpoint(key, value)? }
            }
        }
        Ok(reader)
    }

    #[test]
    fn reads_what_was_written_and_detects_damage() {
        let mut written = LeaseChecksums::default();
        let mut batch = Batch::default();
        let checkpoint = Some(Checkpoint { number: 9, remaining_millis: 1500 });
        let leases = [LeaseRecord::new(1, 60), LeaseRecord { id: 5, ttl: 3600, checkpoint }];
        for lease in &leases {
            written.add(lease, &mut batch);
        }

        let read_back = read(&batch).unwrap();
        assert_eq!((read_back.checksums, read_back.leases.as_slice()), (written, leases.as_slice()));

        for change in 0..batch.changes.len() {
            for at in 0..batch.changes[change].1.as_ref().unwrap().len() {
                let mut damaged = batch.clone();
                damaged.changes[change].1.as_mut().unwrap()[at] ^= 16;
                assert!(read(&damaged).is_err(), "byte {at} of value {change}");
            }
        }

        for lease in &leases {
            written.remove(lease, &mut batch);
        }
        assert_eq!(written, LeaseChecksums::default());
    }

    /// Bytes that the first release wrote.
    #[test]
    fn reads_leases_of_the_first_release() {
        let id = 7i64;
        let ttl = 60i64;
        let mut value = ttl.to_le_bytes().to_vec();
        let crc = crc32c::crc32c(&[id.to_le_bytes(), ttl.to_le_bytes()].concat());
        value.extend(crc.to_le_bytes());

        let mut reader = LeaseReader::default();
        reader.lease(&[b"l".as_slice(), &id.to_be_bytes()].concat(), &value).unwrap();
        assert_eq!(reader.leases, [LeaseRecord::new(id, ttl)]);
    }
}
