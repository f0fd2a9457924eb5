//! Queue of changes between apply and the writer of the state database.

use super::history;
use super::metadata::StateMetadata;
use crate::disk::DiskError;
use crate::key_index::{Change, LeaseRecord, SizedChange};
use parking_lot::{Condvar, Mutex};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

/// Memory overhead of an item in bytes.
const OVERHEAD: usize = 128;
/// Bytes counted for removing a record: a part of its block, which the database reads and may rewrite.
const CLEARED: usize = 1 << 10;
/// Maximum bytes of a batch, unless a single item is larger.
const BATCH_BYTES: usize = 4 << 20;

/// A queued change.
#[derive(Debug)]
pub(super) enum Item {
    /// Result of an applied entry: new metadata and changes.
    Applied { metadata: StateMetadata, changes: Option<Arc<[Change]>>, leases: Vec<LeaseChange> },
    /// Records to remove.
    Cleared(Vec<SizedChange>),
}

/// A lease before and after a change; `None` when it did not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LeaseChange {
    pub(crate) before: Option<LeaseRecord>,
    pub(crate) after: Option<LeaseRecord>,
}

/// Limits of a queue.
#[derive(Clone, Copy, Debug)]
pub(super) struct QueueBounds {
    /// Unwritten bytes above which [`Queue::wait_for_capacity`] blocks.
    pub(super) unwritten_bytes: usize,
    /// Bytes from which on a batch is written at once.
    pub(super) write_bytes: usize,
    /// Delay after which a smaller batch is written.
    pub(super) write_after: Duration,
}

/// The queue.
#[derive(Debug)]
pub(super) struct Queue {
    waiting: Mutex<Waiting>,
    work: Condvar,
    progress: Condvar,
    bounds: QueueBounds,
}

#[derive(Debug, Default)]
struct Waiting {
    /// Items, with the bytes counted for each in `unwritten`.
    items: VecDeque<(Item, usize)>,
    /// Bytes of `items`.
    queued: usize,
    /// Bytes that are queued or being written. A large item counts for at most half of the limit, so that apply need
    /// not wait until all of it is on disk.
    unwritten: usize,
    /// Numbers of items pushed, written, flushed, and requested to be flushed.
    pushed: u64,
    written: u64,
    flushed: u64,
    flush_wanted: u64,
    closing: bool,
    failed: Option<DiskError>,
}

/// Work for the writer.
#[derive(Debug)]
pub(super) struct QueuedWork {
    pub(super) items: Vec<Item>,
    /// Bytes counted for them in `unwritten`.
    queued_bytes: usize,
    /// Whether to flush after writing.
    pub(super) flush: bool,
}

impl Queue {
    pub(super) fn new(bounds: QueueBounds) -> Queue {
        Queue { waiting: Mutex::default(), work: Condvar::new(), progress: Condvar::new(), bounds }
    }

    /// Adds an item; never blocks.
    pub(super) fn push(&self, item: Item) {
        let bytes = size(&item);
        let counted = bytes.min(self.bounds.unwritten_bytes / 2);

        let mut waiting = self.waiting.lock();
        let was_idle = waiting.items.is_empty();
        let was_small = waiting.queued < self.bounds.write_bytes;

        waiting.items.push_back((item, counted));
        waiting.queued += bytes;
        waiting.unwritten += counted;
        waiting.pushed += 1;

        // The writer waits for the first item, and then for a full batch. Other items need not wake it.
        if was_idle || (was_small && waiting.queued >= self.bounds.write_bytes) {
            self.work.notify_one();
        }
    }

    /// Whether the unwritten bytes are within the limit.
    pub(super) fn has_capacity(&self) -> bool {
        self.waiting.lock().unwritten <= self.bounds.unwritten_bytes
    }

    /// Blocks while too many bytes are unwritten. Returns whether it had to wait.
    pub(super) fn wait_for_capacity(&self) -> Result<bool, DiskError> {
        let mut waiting = self.waiting.lock();
        let mut waited = false;
        loop {
            if let Some(failed) = &waiting.failed {
                return Err(failed.clone());
            }
            if waiting.unwritten <= self.bounds.unwritten_bytes {
                return Ok(waited);
            }

            waited = true;
            self.progress.wait(&mut waiting);
        }
    }

    /// Requests a flush of everything pushed so far. Returns the number of the last item.
    pub(super) fn want_flush(&self) -> u64 {
        let mut waiting = self.waiting.lock();
        let wanted = waiting.pushed;
        waiting.flush_wanted = waiting.flush_wanted.max(wanted);
        self.work.notify_one();
        wanted
    }

    /// Blocks until all items up to number `wanted` are written and flushed.
    pub(super) fn wait_for_flush(&self, wanted: u64) -> Result<(), DiskError> {
        let mut waiting = self.waiting.lock();
        loop {
            if let Some(failed) = &waiting.failed {
                return Err(failed.clone());
            }
            if waiting.flushed >= wanted {
                return Ok(());
            }
            self.progress.wait(&mut waiting);
        }
    }

    /// Whether [`wait_for_capacity`](Self::wait_for_capacity) would block.
    pub(super) fn is_long(&self) -> bool {
        let waiting = self.waiting.lock();
        waiting.failed.is_none() && waiting.unwritten > self.bounds.unwritten_bytes
    }

    /// Unwritten bytes.
    pub(super) fn unwritten(&self) -> usize {
        self.waiting.lock().unwritten
    }

    /// Stops the writer once everything is written.
    pub(super) fn close(&self) {
        self.waiting.lock().closing = true;
        self.work.notify_one();
    }

    /// Stops the writer and discards unwritten items.
    pub(super) fn abandon(&self) {
        self.fail(DiskError::system("is no longer written", "it was replaced"));
    }

    /// The error that has stopped the writer.
    pub(super) fn failure(&self) -> Option<DiskError> {
        self.waiting.lock().failed.clone()
    }

    /// Records that the writer has failed.
    pub(super) fn fail(&self, error: DiskError) {
        let mut waiting = self.waiting.lock();
        waiting.failed.get_or_insert(error);
        waiting.items.clear();
        self.work.notify_one();
        self.progress.notify_all();
    }

    /// Waits for work; `None` when the writer should stop.
    pub(super) fn take(&self) -> Option<QueuedWork> {
        let mut waiting = self.waiting.lock();
        let mut waited_enough = false;
        loop {
            if waiting.failed.is_some() {
                return None;
            }

            let flush = waiting.flush_wanted > waiting.flushed;
            if waiting.items.is_empty() {
                if flush || (waiting.closing && waiting.flushed < waiting.written) {
                    return Some(QueuedWork { items: Vec::new(), queued_bytes: 0, flush: true });
                }
                if waiting.closing {
                    return None;
                }
                self.work.wait(&mut waiting);
            } else if flush || waiting.closing || waited_enough || waiting.queued >= self.bounds.write_bytes {
                return Some(waiting.drain(waited_enough));
            } else {
                waited_enough = self.work.wait_for(&mut waiting, self.bounds.write_after).timed_out();
            }
        }
    }

    /// Returns the work that is queued now.
    pub(super) fn take_now(&self) -> Option<QueuedWork> {
        let mut waiting = self.waiting.lock();
        if waiting.failed.is_some() {
            return None;
        }
        if !waiting.items.is_empty() {
            return Some(waiting.drain(true));
        }

        let flush =
            waiting.flush_wanted > waiting.flushed || (waiting.closing && waiting.flushed < waiting.written);
        if flush { Some(QueuedWork { items: Vec::new(), queued_bytes: 0, flush }) } else { None }
    }

    /// Records that the work is written, and flushed if requested.
    pub(super) fn done(&self, work: &QueuedWork, items: usize) {
        let mut waiting = self.waiting.lock();
        waiting.written += items as u64;
        waiting.unwritten -= work.queued_bytes;
        if work.flush {
            waiting.flushed = waiting.written;
        }
        self.progress.notify_all();
    }
}

impl Waiting {
    /// Takes the items of one batch. `is_idle`: no full batch has come together within the delay.
    fn drain(&mut self, is_idle: bool) -> QueuedWork {
        let mut items = Vec::new();
        let mut bytes = 0;
        let mut counted = 0;

        while let Some((item, _)) = self.items.front() {
            let size = size(item);
            if bytes > 0 && bytes + size > BATCH_BYTES {
                break;
            }
            bytes += size;
            if let Some((item, count)) = self.items.pop_front() {
                counted += count;
                items.push(item);
            }
        }

        self.queued -= bytes;

        let last_item = self.written + items.len() as u64;
        let is_requested = self.flush_wanted > self.flushed && last_item >= self.flush_wanted;
        // When idle everything is flushed, so that a restart has little to do.
        let is_last = self.items.is_empty() && (is_idle || self.closing);

        QueuedWork { flush: is_requested || is_last, items, queued_bytes: counted }
    }
}

fn size(item: &Item) -> usize {
    let content = match item {
        Item::Applied { changes, leases, .. } => {
            let leases = leases.len() * size_of::<LeaseChange>();
            changes.as_ref().map_or(0, |changes| history::revision_size(changes)) + leases
        }
        Item::Cleared(records) => records.len() * CLEARED,
    };
    OVERHEAD + content
}
