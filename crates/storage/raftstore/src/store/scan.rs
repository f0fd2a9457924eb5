//! Reads all records of a range, for exports and the initial list of a watch cache. Values that the index has come
//! first, in key order. The others follow in write order, in which blocks on disk are filled, so that each block is
//! read once.

use super::{ReadError, Store};
use crate::key_index::{ChangeId, Span, Version};
use crate::records::missing_record;
use crate::state_machine::key_value;
use bytes::Bytes;
use pintle_wire::mvccpb::KeyValue;
use std::sync::Arc;

/// Keys visited per step, while the state is locked.
const STEP: usize = 4096;
/// Number of records in the first part from disk...
const FIRST: usize = 512;
/// ...maximum number of records in later parts...
const RECORDS_MAX: usize = 8192;
/// ...and the approximate size of any part in bytes.
const PART_BYTES: usize = 1 << 20;

/// A range read in parts.
#[derive(Debug)]
pub struct Scan {
    store: Arc<Store>,
    revision: u64,
    /// The keys that were not visited yet.
    unvisited: Option<Span>,
    /// The next part, of values that the index has.
    in_memory: Vec<KeyValue>,
    /// Records still to read; in reverse order once all keys are visited.
    remaining: Vec<(Bytes, Version)>,
    /// Number of records in the next part from disk.
    next: usize,
}

impl Scan {
    /// Begins to read everything in `span` at `revision`, which must be applied. Blocks for a short time.
    ///
    /// # Errors
    /// [`ReadError`].
    pub fn new(store: &Arc<Store>, span: &Span, revision: u64) -> Result<Scan, ReadError> {
        let mut scan = Scan {
            store: Arc::clone(store),
            revision,
            unvisited: Some(span.clone()),
            in_memory: Vec::new(),
            remaining: Vec::new(),
            next: FIRST,
        };
        scan.visit_keys()?;
        Ok(scan)
    }

    /// Reads the next part. `None` at the end. Blocks.
    ///
    /// # Errors
    /// [`ReadError`], also if `revision` was compacted meanwhile.
    pub fn read_part(&mut self) -> Result<Option<Vec<KeyValue>>, ReadError> {
        if self.in_memory.is_empty() && self.unvisited.is_some() {
            self.visit_keys()?;
        }
        if self.in_memory.is_empty() {
            return self.read_records();
        }
        Ok(Some(std::mem::take(&mut self.in_memory)))
    }

    /// Visits keys until their values in memory fill a part, or to the end.
    fn visit_keys(&mut self) -> Result<(), ReadError> {
        let mut bytes = 0;
        while let Some(span) = self.unvisited.clone() {
            if bytes >= PART_BYTES {
                return Ok(());
            }

            let inner = self.store.shared.state.read();
            self.store.check_running()?;
            inner.state.check_readable(i64::try_from(self.revision).unwrap_or(i64::MAX))?;

            self.unvisited = None;
            for (visited, found) in inner.state.index.range(&span, Some(self.revision)).enumerate() {
                let key = found.key.to_bytes();
                if let Some(value) = found.value {
                    bytes += size_of::<KeyValue>() + key.len() + value.len();
                    self.in_memory.push(key_value(key, &found.version, value.clone()));
                } else {
                    self.remaining.push((key, found.version));
                }

                if bytes >= PART_BYTES || visited + 1 == STEP {
                    self.unvisited = Some(span.after(&found.key.to_bytes()));
                    break;
                }
            }
        }

        self.remaining.sort_unstable_by_key(|(_, version)| std::cmp::Reverse(version.at));
        Ok(())
    }

    /// Reads the next part of the values that the index does not have.
    fn read_records(&mut self) -> Result<Option<Vec<KeyValue>>, ReadError> {
        let part = self.remaining.split_off(self.remaining.len().saturating_sub(self.next));
        if part.is_empty() {
            return Ok(None);
        }

        let ids: Vec<ChangeId> = part.iter().rev().map(|(_, version)| version.at).collect();
        // In a statement of its own, so that the state is not locked while the disk is read.
        let records = Arc::clone(&self.store.shared.state.read().records);
        let records = self.store.shared.unless_stopped(records.find_all_once(&ids))??;

        let mut kvs = Vec::with_capacity(part.len());
        let mut bytes = 0;
        for ((key, version), record) in part.into_iter().rev().zip(records) {
            let Some(record) = record else { return Err(self.why_missing(version.at)) };
            bytes += key.len() + record.value.len();
            kvs.push(key_value(key, &version, record.value));
        }

        self.next = (kvs.len() * PART_BYTES / bytes.max(1)).clamp(1, RECORDS_MAX);
        Ok(Some(kvs))
    }

    /// Returns the reason why a selected record is missing.
    fn why_missing(&self, at: ChangeId) -> ReadError {
        let revision = i64::try_from(self.revision).unwrap_or(i64::MAX);
        match self.store.shared.state.read().state.check_readable(revision) {
            Err(error) => error.into(),
            Ok(()) => missing_record(at).into(),
        }
    }
}
