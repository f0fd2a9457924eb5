//! Loads and verifies an existing state database. sled may lose data silently, so everything is read: each record's
//! checksum must be right, and records and leases must match the checksums in the metadata, which is written last.

use super::block::{self, BLOCK_KEYS, BlockHead, DEAD_KEYS, META_KEY, RIGHTS_KEY, UNFINISHED_KEY};
use super::block_index::{BlockEntry, BlockIndex};
use super::lease_set::{CHECKPOINT_KEYS, LEASE_KEYS, LeaseChecksums, LeaseReader};
use super::metadata::{self, DiskMetadata, SetChecksum, StateMetadata};
use crate::disk::{Disk, DiskError, VALUE_MAX};
use crate::executor;
use crate::key_index::{ChangeId, LeaseRecord, Record};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};
use std::sync::mpsc::{SyncSender, sync_channel};

/// A loaded state database.
#[derive(Debug)]
pub(super) struct Loaded {
    pub(super) metadata: StateMetadata,
    pub(super) records: SetChecksum,
    pub(super) lease_checksums: LeaseChecksums,
    pub(super) leases: Vec<LeaseRecord>,
    pub(super) block_index: BlockIndex,
}

/// Why a state database can't be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LoadError {
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error("{0}")]
    Damaged(String),
}

/// Called with each record in order; can reject it.
pub(crate) type VisitRecord<'a> = &'a mut dyn FnMut(Record) -> Result<(), String>;

/// Loads the database; `None` when its creation was interrupted.
pub(super) fn load(disk: &dyn Disk, visit: VisitRecord<'_>) -> Result<Option<Loaded>, LoadError> {
    let Some(meta) = disk.get(META_KEY)? else {
        // A crash can leave a database that is empty or marked as unfinished. Any other one has lost its metadata.
        if disk.get(UNFINISHED_KEY)?.is_none() {
            let all_keys = BLOCK_KEYS.start..LEASE_KEYS.end;
            visit_keys(disk, all_keys, |_, _| Err("the metadata is missing".to_owned()))?;
        }
        return Ok(None);
    };

    let meta = DiskMetadata::decode(meta, &disk.get(RIGHTS_KEY)?.unwrap_or_default())
        .map_err(|reason| LoadError::Damaged(format!("the metadata: {reason}")))?;

    let mut reader = DiskReader {
        meta,
        dead: BTreeMap::new(),
        records: SetChecksum::default(),
        block_index: BlockIndex::default(),
        last: None,
        open: None,
        visit,
    };

    // In this order, because a block needs its list of removed records, and a checkpoint its lease.
    visit_keys(disk, DEAD_KEYS, |key, value| reader.dead(key, &value))?;
    visit_keys(disk, BLOCK_KEYS, |key, value| reader.piece(key, value))?;

    let mut leases = LeaseReader::default();
    visit_keys(disk, LEASE_KEYS, |key, value| leases.lease(key, &value))?;
    visit_keys(disk, CHECKPOINT_KEYS, |key, value| leases.checkpoint(key, &value))?;

    reader.finish(leases).map(Some).map_err(LoadError::Damaged)
}

struct DiskReader<'a> {
    meta: DiskMetadata,
    /// Removed records of blocks that were not read yet.
    dead: BTreeMap<ChangeId, Vec<ChangeId>>,
    records: SetChecksum,
    block_index: BlockIndex,
    /// The last record that was read.
    last: Option<ChangeId>,
    /// A block whose pieces are not all read.
    open: Option<Open>,
    visit: VisitRecord<'a>,
}

struct Open {
    first: ChangeId,
    next: u16,
    head: BlockHead,
    content: Vec<u8>,
}

impl DiskReader<'_> {
    fn dead(&mut self, key: &[u8], value: &[u8]) -> Result<(), String> {
        let first = block::read_dead_key(key).ok_or("a key is damaged")?;
        let dead = block::read_dead_value(value)
            .ok_or_else(|| format!("the list of removed records of {first:?} is damaged"))?;
        self.dead.insert(first, dead);
        Ok(())
    }

    fn piece(&mut self, key: &[u8], value: Bytes) -> Result<(), String> {
        let (first, piece) = block::read_block_key(key).ok_or("a key is damaged")?;
        let open = match self.open.take() {
            None if piece == 0 => {
                let first_piece = block::read_first_piece(value);
                let (head, content) = first_piece.ok_or_else(|| format!("block {first:?} is damaged"))?;
                if content.len() == head.length {
                    return self.block(first, head, content);
                }
                Open { first, next: 1, head, content: content.into() }
            }
            Some(mut open) if open.first == first && open.next == piece => {
                if value.len() != VALUE_MAX.min(open.head.length - open.content.len()) {
                    return Err(format!("block {first:?} is damaged"));
                }
                open.next += 1;
                open.content.extend_from_slice(&value);
                open
            }
            _ => return Err(format!("a piece of block {first:?} or of the previous one is missing")),
        };

        if open.content.len() < open.head.length {
            self.open = Some(open);
            return Ok(());
        }
        self.block(first, open.head, Bytes::from(open.content))
    }

    fn block(&mut self, first: ChangeId, head: BlockHead, content: Bytes) -> Result<(), String> {
        let frames = head.frames(content).ok_or_else(|| format!("block {first:?} is damaged"))?;
        let mut entry = BlockEntry {
            last: first,
            count: 0,
            bytes: frames.0.len() as u64,
            live_bytes: 0,
            stored_bytes: head.length as u64,
            dead: self.dead.remove(&first).unwrap_or_default(),
        };

        for frame in frames {
            let (at, bytes) = frame.ok_or_else(|| format!("block {first:?} is damaged"))?;
            if at < first || self.last.is_some_and(|last| at <= last) {
                return Err(format!("record {at:?} is out of order"));
            }
            self.last = Some(at);
            entry.last = at;
            entry.count += 1;

            let record = Record::decode(at, &bytes).ok_or_else(|| format!("record {at:?} is damaged"))?;
            if entry.dead.binary_search(&at).is_err() {
                entry.live_bytes += block::frame_len(bytes.len() as u32);
                self.record(record)?;
            }
        }

        let live = u64::from(entry.count).checked_sub(entry.dead.len() as u64);
        if live.is_none_or(|live| live == 0) {
            return Err(format!("block {first:?} has no records"));
        }
        self.block_index.set(first, entry);
        Ok(())
    }

    fn record(&mut self, record: Record) -> Result<(), String> {
        let at = record.version.at;
        self.records.add(metadata::record_hash(at));
        // This also ends the scan of a damaged tree that has a cycle.
        if self.records.count > self.meta.records.count || at.revision > self.meta.metadata.revision {
            return Err(format!("record {at:?} is unexpected: it was removed or never written"));
        }
        (self.visit)(record)
    }

    fn finish(self, LeaseReader { leases, checksums }: LeaseReader) -> Result<Loaded, String> {
        let DiskReader { meta, dead, records, block_index, open, .. } = self;
        if open.is_some() || !dead.is_empty() {
            return Err("a block is missing or incomplete".to_owned());
        }
        if records != meta.records || checksums != meta.leases {
            return Err(format!(
                "found {} records and {} leases instead of {} and {}, or other checkpoints",
                records.count, checksums.leases.count, meta.records.count, meta.leases.leases.count
            ));
        }

        Ok(Loaded { metadata: meta.metadata, records, lease_checksums: checksums, leases, block_index })
    }
}

/// Visits a range of keys until one is rejected.
fn visit_keys(
    disk: &dyn Disk,
    keys: Range<&[u8]>,
    mut visit: impl FnMut(&[u8], Bytes) -> Result<(), String>,
) -> Result<(), LoadError> {
    let mut damage = None;
    scan_ahead(disk, keys, |key, value| match visit(key, value) {
        Ok(()) => ControlFlow::Continue(()),
        Err(reason) => {
            damage = Some(reason);
            ControlFlow::Break(())
        }
    })?;

    match damage {
        Some(reason) => Err(LoadError::Damaged(reason)),
        None => Ok(()),
    }
}

/// Bytes that the reader hands over at once.
const PART_BYTES: usize = 256 << 10;
/// Maximum number of parts that wait for the visitor.
const PARTS_MAX: usize = 8;

/// Keys and values, in order.
type Part = Vec<(Vec<u8>, Bytes)>;

/// A scan that reads the disk on a second thread. At a start, reading takes about twice as long as checking and
/// indexing the records, and no request needs the other processors yet.
///
/// Visits the same keys and returns the same error as [`Disk::scan`]. `visit` runs on the calling thread.
fn scan_ahead(
    disk: &dyn Disk,
    keys: Range<&[u8]>,
    mut visit: impl FnMut(&[u8], Bytes) -> ControlFlow<()>,
) -> Result<(), DiskError> {
    // A simulation has only one thread.
    if executor::is_simulated() {
        return disk.scan(keys.start, keys.end, &mut |key, value| visit(key, Bytes::copy_from_slice(value)));
    }

    std::thread::scope(|scope| {
        let (sender, parts) = sync_channel(PARTS_MAX);
        let reader = scope.spawn(move || read_parts(disk, keys, &sender));

        for (key, value) in parts.into_iter().flatten() {
            if visit(&key, value).is_break() {
                // This closes the channel, which ends the reader. Its error would be one of a later key.
                return Ok(());
            }
        }
        reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Reads until the end of `keys`, an error, or until the channel is closed.
fn read_parts(disk: &dyn Disk, keys: Range<&[u8]>, parts: &SyncSender<Part>) -> Result<(), DiskError> {
    let mut part = Part::new();
    let mut bytes = 0;
    let scanned = disk.scan(keys.start, keys.end, &mut |key, value| {
        part.push((key.to_vec(), Bytes::copy_from_slice(value)));
        bytes += key.len() + value.len();
        if bytes < PART_BYTES {
            return ControlFlow::Continue(());
        }

        bytes = 0;
        match parts.send(std::mem::take(&mut part)) {
            Ok(()) => ControlFlow::Continue(()),
            Err(_closed) => ControlFlow::Break(()),
        }
    });

    // Also after an error: the visitor may find damage before it. If it has stopped, it needs no more.
    let _ = parts.send(part);
    scanned
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Batch, Visit};

    const VALUES_PER_PART: usize = PART_BYTES / VALUE_MAX;

    /// Has this many keys, and then fails.
    #[derive(Debug)]
    struct FailingDisk(usize);

    fn failure() -> DiskError {
        DiskError::system("can't be used", "it fails")
    }

    impl Disk for FailingDisk {
        fn scan(&self, _: &[u8], _: &[u8], visit: Visit<'_>) -> Result<(), DiskError> {
            for number in 0..self.0 {
                if visit(&number.to_be_bytes(), &vec![number as u8; VALUE_MAX]).is_break() {
                    return Ok(());
                }
            }
            Err(failure())
        }

        fn get(&self, _: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
            Err(failure())
        }

        fn write(&self, _: Batch) -> Result<(), DiskError> {
            Err(failure())
        }

        fn flush(&self) -> Result<(), DiskError> {
            Err(failure())
        }

        fn size(&self) -> Result<u64, DiskError> {
            Err(failure())
        }
    }

    /// Scans until `limit` keys are visited.
    fn visited(disk: &FailingDisk, limit: usize) -> (Part, Result<(), DiskError>) {
        let mut visited = Part::new();
        let outcome = scan_ahead(disk, b"a".as_slice()..b"z".as_slice(), |key, value| {
            visited.push((key.to_vec(), value));
            if visited.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        (visited, outcome)
    }

    #[test]
    fn keys_and_errors_are_those_of_a_scan_on_one_thread() {
        for keys in [0, 1, VALUES_PER_PART, 2 * PARTS_MAX * VALUES_PER_PART + 1] {
            for limit in [1, VALUES_PER_PART, usize::MAX] {
                let disk = FailingDisk(keys);
                let read_ahead = visited(&disk, limit);
                assert_eq!(read_ahead.0.len(), keys.min(limit));

                let _simulation = executor::simulate(0);
                assert!(read_ahead == visited(&disk, limit), "{keys} keys, at most {limit}");
            }
        }
    }

    #[test]
    fn a_visitor_ends_an_endless_scan() {
        let (part, outcome) = visited(&FailingDisk(usize::MAX), 3);

        assert_eq!(part.len(), 3);
        assert_eq!(outcome, Ok(()));
    }
}
