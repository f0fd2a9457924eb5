//! Reads all records of a range for exports. Blocks on disk are filled in write order, so reading in key order would
//! read each block many times. This reads in write order, and each block once.

use super::read::missing;
use super::{ReadError, Store};
use crate::key_index::{ChangeId, Span, Version};
use crate::state_machine::key_value;
use bytes::Bytes;
use pintle_wire::mvccpb::KeyValue;
use std::sync::Arc;

/// Keys visited per step, while the state is locked.
const STEP: usize = 4096;
/// Number of records in the first part...
const FIRST: usize = 512;
/// ...maximum number of records in later parts...
const RECORDS_MAX: usize = 8192;
/// ...and their approximate size in bytes.
const PART_BYTES: usize = 1 << 20;

/// A range read in parts.
#[derive(Debug)]
pub struct Scan {
    store: Arc<Store>,
    revision: u64,
    /// Records still to read, in reverse order.
    remaining: Vec<(Bytes, Version)>,
    /// Number of records in the next part.
    next: usize,
}

impl Scan {
    /// Selects everything in `span` at `revision`, which must be applied. Blocks for a short time.
    ///
    /// # Errors
    /// [`ReadError`].
    pub fn new(store: &Arc<Store>, span: &Span, revision: u64) -> Result<Scan, ReadError> {
        let mut left = Vec::new();
        let mut rest = Some(span.clone());
        while let Some(span) = rest {
            let inner = store.shared.state.read();
            store.check_running()?;
            inner.state.check_readable(i64::try_from(revision).unwrap_or(i64::MAX))?;
            let step = inner.state.index.range(&span, Some(revision)).take(STEP);
            let before = left.len();
            left.extend(step.map(|(key, version)| (key.clone(), *version)));
            let is_full = left.len() - before == STEP;
            rest = left.last().filter(|_| is_full).map(|(last, _)| span.after(last));
        }
        left.sort_unstable_by_key(|(_, version)| std::cmp::Reverse(version.at));
        Ok(Scan { store: Arc::clone(store), revision, remaining: left, next: FIRST })
    }

    /// Reads the next part. `None` at the end. Blocks.
    ///
    /// # Errors
    /// [`ReadError`], also if `revision` was compacted meanwhile.
    pub fn read_part(&mut self) -> Result<Option<Vec<KeyValue>>, ReadError> {
        let part = self.remaining.split_off(self.remaining.len().saturating_sub(self.next));
        if part.is_empty() {
            return Ok(None);
        }
        let ids: Vec<ChangeId> = part.iter().rev().map(|(_, version)| version.at).collect();
        let records = Arc::clone(&self.store.shared.state.read().records).find_all(&ids)?;
        let (mut kvs, mut bytes) = (Vec::with_capacity(part.len()), 0);
        for ((key, version), record) in part.into_iter().rev().zip(records) {
            let Some(record) = record else { return Err(self.missing_record(version.at)) };
            bytes += key.len() + record.value.len();
            kvs.push(key_value(key, &version, record.value));
        }
        self.next = (kvs.len() * PART_BYTES / bytes.max(1)).clamp(1, RECORDS_MAX);
        Ok(Some(kvs))
    }

    /// Returns the reason why a selected record is missing.
    fn missing_record(&self, at: ChangeId) -> ReadError {
        let revision = i64::try_from(self.revision).unwrap_or(i64::MAX);
        match self.store.shared.state.read().state.check_readable(revision) {
            Err(error) => error.into(),
            Ok(()) => missing(at).into(),
        }
    }
}
