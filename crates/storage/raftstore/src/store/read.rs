//! Range reads and hashes. Keys and versions are selected while the state is locked; values are read afterwards.

use super::shared::{Shared, Stopped};
use super::{HashKv, ReadError, Store};
use crate::counters::Counters;
use crate::executor;
use crate::key_index::{ChangeId, Checkpoint, Damaged, LeaseRecord, Record, SizedChange, Span};
use crate::records::{Records, missing_record, mix};
use crate::state_machine::{ReadTxn, Selection, State, select, select_chunk, select_read_txn};
use bytes::Bytes;
use pintle_wire::etcdserverpb::{RangeRequest, RangeResponse, TxnRequest, TxnResponse};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// Number of attempts before a range read pins the revisions that it needs.
const TRIES: usize = 3;
/// Keys visited per step, while the state is locked.
const STEP: usize = 1024;
/// A range with more keys than this is large.
const LARGE: usize = 1000;
/// So is a range with more bytes than this.
const LARGE_BYTES: u64 = 4 << 20;
/// Records read at once.
const AT_ONCE: usize = 256;
/// Approximate number of bytes read at once when all records are read.
const BYTES_AT_ONCE: usize = 1 << 20;

/// Longest rest, so that a slow disk or client does not delay the work twice.
const REST_MAX: Duration = Duration::from_millis(10);

impl Store {
    /// Serves a range request from the applied state. The header has only the revision. Blocks when values are on disk.
    ///
    /// # Errors
    /// [`ReadError`].
    pub fn range(&self, request: &RangeRequest) -> Result<RangeResponse, ReadError> {
        self.retry_read(|| {
            let (selection, records) = self.select(request, select)?;
            Ok(finish(selection, &records)?)
        })
    }

    /// Like [`range`](Store::range), but only the first chunk of the result, as [`select_chunk`] defines it.
    ///
    /// # Errors
    /// [`ReadError`].
    pub fn range_chunk(&self, request: &RangeRequest) -> Result<RangeResponse, ReadError> {
        self.retry_read(|| {
            let (selection, records) = self.select(request, select_chunk)?;
            Ok(finish(selection, &records)?)
        })
    }

    /// Whether a range has so many keys or bytes that it should be served on a blocking thread. A limit does not matter, because
    /// all keys are counted.
    pub fn is_large(&self, request: &RangeRequest) -> bool {
        if request.range_end.is_empty() {
            return false;
        }

        let span = Span::of(&request.key, &request.range_end);
        let inner = self.shared.state.read();
        // Not `None`: the index may have versions beyond this revision, from a command that is being applied.
        let mut keys = inner.state.index.range(&span, Some(inner.state.revision)).fuse();
        let bytes: u64 = keys.by_ref().take(LARGE).map(|found| u64::from(found.record_bytes)).sum();
        bytes > LARGE_BYTES || keys.next().is_some()
    }

    /// Serves a transaction that contains only ranges, all at the same revision. See [`range`](Store::range).
    ///
    /// # Errors
    /// [`ReadError`].
    pub fn read_txn(&self, request: &TxnRequest) -> Result<TxnResponse, ReadError> {
        self.retry_read(|| {
            let (mut read_txn, records) = self.select_read_txn(request)?;
            let mut ranges = Vec::with_capacity(read_txn.selections.len());
            for selection in std::mem::take(&mut read_txn.selections) {
                match finish(selection, &records)? {
                    Ok(range) => ranges.push(range),
                    Err(missing) => return Ok(Err(missing)),
                }
            }
            Ok(Ok(read_txn.finish(ranges)))
        })
    }

    /// Repeats a read if a record was removed between selection and reading. The last attempt pins the revisions.
    fn retry_read<T>(
        &self,
        read: impl Fn() -> Result<Result<T, Damaged>, ReadError>,
    ) -> Result<T, ReadError> {
        self.shared.counters.ranges.fetch_add(1, Ordering::Relaxed);
        let attempt = || self.shared.unless_stopped(read())?;
        for _ in 0..TRIES {
            if let Ok(result) = attempt()? {
                return Ok(result);
            }
            self.shared.counters.range_retries.fetch_add(1, Ordering::Relaxed);
        }

        let _pin = self.shared.pins.pin();
        Ok(attempt()??)
    }

    fn select_read_txn(&self, request: &TxnRequest) -> Result<(ReadTxn, Arc<Records>), ReadError> {
        let inner = self.shared.state.read();
        self.check_running()?;
        let read_txn = select_read_txn(&inner.state, &*inner.records, request)??;
        Ok((read_txn, Arc::clone(&inner.records)))
    }

    fn select(
        &self,
        request: &RangeRequest,
        select_keys: impl FnOnce(&State, &RangeRequest, u64) -> Selection,
    ) -> Result<(Selection, Arc<Records>), ReadError> {
        let inner = self.shared.state.read();
        self.check_running()?;
        inner.state.check_readable(request.revision)?;
        Ok((select_keys(&inner.state, request, inner.state.revision), Arc::clone(&inner.records)))
    }

    /// Hash of all keys at `revision`, or at the current revision if that is 0. Members that are compacted at the same
    /// revision return the same hash. Blocks until everything is read.
    ///
    /// # Errors
    /// [`ReadError`].
    pub fn hash_kv(&self, revision: i64) -> Result<HashKv, ReadError> {
        // Pinned before the compact revision is read, so that nothing that is visible at it is removed.
        let _pin = self.shared.pins.pin();
        let (compacted, revision, records) = {
            let inner = self.shared.state.read();
            self.check_running()?;
            inner.state.check_readable(revision)?;
            let requested = u64::try_from(revision).ok().filter(|revision| *revision > 0);
            (inner.state.compacted, requested.unwrap_or(inner.state.revision), Arc::clone(&inner.records))
        };

        let hash = fold(hash_records(&self.shared, &records, compacted, revision)?);
        Ok(HashKv { hash, revision, compacted })
    }

    /// Hash of the whole replicated state at the last applied entry. Blocks until everything is read.
    ///
    /// # Errors
    /// [`ReadError`].
    pub fn hash(&self) -> Result<u32, ReadError> {
        let _pin = self.shared.pins.pin();
        let (metadata, leases, records) = {
            let inner = self.shared.state.read();
            self.check_running()?;
            (inner.metadata(), inner.leases(), Arc::clone(&inner.records))
        };

        let mut sum = hash_records(&self.shared, &records, metadata.compacted, metadata.revision)?;

        let mut bytes = Vec::new();
        metadata.encode(&mut bytes);
        bytes.extend_from_slice(metadata.rights.encoded());
        for LeaseRecord { id, ttl, checkpoint } in leases {
            bytes.extend_from_slice(&id.to_le_bytes());
            bytes.extend_from_slice(&ttl.to_le_bytes());
            if let Some(Checkpoint { number, remaining_millis }) = checkpoint {
                bytes.extend_from_slice(&number.to_le_bytes());
                bytes.extend_from_slice(&remaining_millis.to_le_bytes());
            }
        }

        sum = sum.wrapping_add(mix(crc32c::crc32c(&bytes).into(), bytes.len() as u64));
        Ok(fold(sum))
    }

    /// Returns an error if the store is closed, or if an entry could not be applied.
    pub(super) fn check_running(&self) -> Result<(), ReadError> {
        if self.shared.is_stopped() { Err(ReadError::Stopped) } else { Ok(()) }
    }
}

/// Reads the records of a selection. Returns the first one that is missing: it was removed since the selection, or is
/// lost.
fn finish(selection: Selection, records: &Records) -> Result<Result<RangeResponse, Damaged>, Damaged> {
    let ids: Vec<ChangeId> = selection.change_ids().collect();
    let mut values = Vec::with_capacity(ids.len());
    for (at, record) in ids.iter().zip(records.find_all(&ids)?) {
        match record {
            Some(record) => values.push(record.value),
            None => return Ok(Err(missing_record(*at))),
        }
    }
    Ok(Ok(selection.finish(values)))
}

/// Sum of the hashes of all visible records.
fn hash_records(
    shared: &Shared,
    records: &Records,
    compacted: u64,
    revision: u64,
) -> Result<u128, ReadError> {
    let mut sum = 0u128;
    let mut bytes = Vec::new();
    for_each_visible(shared, records, compacted, revision, &mut |record| {
        bytes.clear();
        record.encode_into(&mut bytes);
        // Leave out the record's own checksum: the CRC of data followed by its CRC does not depend on the data.
        let crc = crc32c::crc32c(&bytes[..bytes.len() - size_of::<u32>()]);
        let at = record.version.at;
        let sub_and_crc = u64::from(at.sub) << 32 | u64::from(crc);
        sum = sum.wrapping_add(mix(at.revision, sub_and_crc));
        Ok::<(), ReadError>(())
    })?;
    Ok(sum)
}

/// Calls `visit` for each record that is visible at `compacted` or later, up to `revision`, in order. The caller must
/// hold a pin. It ends early if the store stops.
pub(super) fn for_each_visible<E: From<Damaged> + From<Stopped>>(
    shared: &Shared,
    records: &Records,
    compacted: u64,
    revision: u64,
    visit: &mut dyn FnMut(&Record) -> Result<(), E>,
) -> Result<(), E> {
    let ids = visible(shared, records, compacted, revision, |change| change.at)?;
    let mut remaining = ids.as_slice();
    let mut at_once = 1;
    let mut pacer = Pacer::begin(&shared.counters);

    while !remaining.is_empty() {
        let (change_ids, rest) = remaining.split_at(at_once.min(remaining.len()));
        let mut bytes = 1;
        let found = shared.unless_stopped(records.find_all_once(change_ids))??;
        for (at, record) in change_ids.iter().zip(found) {
            let record = record.ok_or_else(|| missing_record(*at))?;
            bytes += record.encoded_len();
            visit(&record)?;
        }

        // A value can have more than a megabyte, so the step follows the size of the last one, and at most doubles.
        at_once = (BYTES_AT_ONCE * change_ids.len() / bytes).clamp(1, AT_ONCE.min(2 * at_once));
        remaining = rest;
        pacer.rest();
    }
    Ok(())
}

/// What `project` returns for each change that is visible at `compacted` or later, up to `revision`, sorted.
///
/// # Errors
/// Only if a snapshot has replaced `records`.
pub(super) fn visible<T: Ord>(
    shared: &Shared,
    records: &Records,
    compacted: u64,
    revision: u64,
    project: impl Fn(SizedChange) -> T,
) -> Result<Vec<T>, Damaged> {
    let mut selected = Vec::new();
    let mut from = Some(Bytes::new());
    while let Some(key) = from {
        let inner = shared.state.read();
        // The lock is released between two steps, and the index may then be that of another state.
        if !std::ptr::eq(&*inner.records, records) {
            let at = ChangeId { revision, sub: 0 };
            return Err(Damaged { at, reason: "a snapshot was installed meanwhile".to_owned() });
        }

        from = inner.state.index.walk(&key, STEP, |versions| {
            let changes = versions.visible_changes(compacted).filter(|change| change.at.revision <= revision);
            selected.extend(changes.map(&project));
        });
    }

    selected.sort_unstable();
    Ok(selected)
}

fn fold(sum: u128) -> u32 {
    let folded = (sum >> 64) as u64 ^ sum as u64;
    (folded >> 32) as u32 ^ folded as u32
}

/// Paces work that passes over all records: snapshots, hashes and defragmentations. It competes with requests for CPU
/// time and with the log's syncs for the disk, so it gets about half of the time while entries are being applied.
///
/// The pace of one pass.
struct Pacer<'a> {
    counters: &'a Counters,
    /// Number of applied entries at the end of the last step.
    applied: u64,
    step_began: Instant,
}

impl Pacer<'_> {
    /// Begins the first step.
    fn begin(counters: &Counters) -> Pacer<'_> {
        let applied = counters.applied_entries.load(Ordering::Relaxed);
        Pacer { counters, applied, step_began: Instant::now() }
    }

    /// Ends a step. If entries were applied meanwhile, blocks for as long as the step took. No lock on the state may
    /// be held.
    fn rest(&mut self) {
        let applied = self.counters.applied_entries.load(Ordering::Relaxed);
        if applied != self.applied && !executor::is_simulated() {
            std::thread::sleep(self.step_began.elapsed().min(REST_MAX));
        }

        self.applied = applied;
        self.step_began = Instant::now();
    }
}
