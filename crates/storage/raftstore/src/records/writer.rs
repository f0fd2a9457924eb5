//! Writes queued changes to the state database, in atomic batches that each lead to a consistent state. The writer
//! runs on a thread or, in a simulation, in a task and in callers that would wait for the thread.

use super::Shared;
use super::block::{self, Block, META_KEY, RIGHTS_KEY};
use super::block_index::{BlockEntry, BlockPacker};
use super::lease_set::LeaseChecksums;
use super::metadata::{self, DiskMetadata, SetChecksum, StateMetadata};
use super::queue::{Item, LeaseChange, Queue, QueuedWork};
use super::read::checked_frame;
use crate::disk::DiskError;
use crate::executor;
use crate::executor::Device;
use crate::histograms::timed;
use crate::key_index::{ChangeId, SizedChange};
use metrics::Histogram;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::task::JoinSet;

/// Written bytes after which the database is flushed.
const FLUSH_BYTES: usize = 16 << 20;

/// The writer and the metadata of the database.
#[derive(Debug)]
pub(super) struct Writer {
    pub(super) shared: Arc<Shared>,
    pub(super) metadata: StateMetadata,
    pub(super) records: SetChecksum,
    pub(super) leases: LeaseChecksums,
    pub(super) unflushed: usize,
    /// Durations of writes with their flushes.
    pub(super) seconds: Histogram,
}

/// Existing blocks that change because records were removed.
#[derive(Default)]
struct Cleared {
    removed: Vec<ChangeId>,
    marked: Vec<(ChangeId, BlockEntry)>,
}

/// Records, each with its length in bytes.
type RecordSizes = BTreeMap<ChangeId, u32>;

/// Closes the queue when the writer panics, so that nothing waits for it.
struct PanicGuard(Arc<Shared>);

impl Writer {
    pub(super) fn start(self) -> JoinHandle<()> {
        let run = move || {
            let guard = PanicGuard(Arc::clone(&self.shared));
            self.run();
            drop(guard);
        };
        let thread = std::thread::Builder::new().name("disk".to_owned()).spawn(run);
        thread.expect("a process that can't start the thread of its disk can't do anything")
    }

    fn run(mut self) {
        while let Some(work) = self.shared.queue.take() {
            self.write_and_flush(work);
        }
    }

    /// Writes everything that is queued.
    pub(super) fn write_all(&mut self) {
        while let Some(work) = self.shared.queue.take_now() {
            self.write_and_flush(work);
        }
    }

    /// Writes a batch, and flushes if requested. An error closes the queue.
    fn write_and_flush(&mut self, mut work: QueuedWork) {
        let items = std::mem::take(&mut work.items);
        let count = items.len();

        let flushed = timed(&self.seconds.clone(), || {
            let written = if items.is_empty() { Ok(()) } else { self.write(items) };
            work.flush |= self.unflushed > FLUSH_BYTES;
            written?;
            if work.flush { self.shared.disk.flush() } else { Ok(()) }
        });

        if let Err(error) = flushed {
            tracing::error!(%error, "state database write failed; the member stops");
            self.shared.queue.fail(error);
            return;
        }

        if work.flush {
            self.unflushed = 0;
        }
        self.shared.queue.done(&work, count);
    }

    fn write(&mut self, items: Vec<Item>) -> Result<(), DiskError> {
        let cleared = items.iter().flat_map(Item::cleared);
        let mut removed: RecordSizes = cleared.map(|change| (change.at, change.bytes)).collect();
        let all_cleared: Vec<ChangeId> = removed.keys().copied().collect();

        let mut packer = BlockPacker::new();
        let stored_rights = Arc::clone(&self.metadata.rights);
        for item in items {
            let Item::Applied { metadata, changes, leases } = item else { continue };
            self.metadata = metadata;

            for change in changes.iter().flat_map(|changes| changes.iter()) {
                // Records that were removed meanwhile are not written.
                if removed.is_empty() || removed.remove(&change.record.version.at).is_none() {
                    packer.add(&change.record, &mut self.records);
                }
            }

            for LeaseChange { before, after } in leases {
                // In this order: the last change of a key in a batch is effective.
                if let Some(lease) = &before {
                    self.leases.remove(lease, &mut packer.batch);
                }
                if let Some(lease) = &after {
                    self.leases.add(lease, &mut packer.batch);
                }
            }
        }
        packer.close();

        let outcome = self.clear(&removed, &mut packer)?;

        // The metadata is in the same atomic batch as the records. So after a crash it names the entry from which
        // the log is applied again, and its checksums show whether an earlier batch was lost.
        let meta =
            DiskMetadata { metadata: self.metadata.clone(), records: self.records, leases: self.leases };
        packer.batch.put(META_KEY.to_vec(), meta.encode());
        if self.metadata.rights != stored_rights {
            packer.batch.put(RIGHTS_KEY.to_vec(), self.metadata.rights.encoded().to_vec());
        }

        self.unflushed += packer.bytes;
        let counters = &self.shared.counters;
        counters.written_bytes.fetch_add(packer.bytes as u64, Ordering::Relaxed);
        counters.written_batches.fetch_add(1, Ordering::Relaxed);

        self.shared.wait_for_log(self.metadata.applied)?;
        self.shared.disk.write(packer.batch)?;
        self.publish(packer.blocks, outcome, &all_cleared);
        Ok(())
    }

    /// Removes records from their blocks. They are marked as removed until they are more than half of the block's
    /// bytes; then the others are written again.
    fn clear(&mut self, cleared: &RecordSizes, packer: &mut BlockPacker) -> Result<Cleared, DiskError> {
        let mut outcome = Cleared::default();
        for (first, (mut entry, records)) in self.by_block(cleared)? {
            let was_marked = !entry.dead.is_empty();
            for SizedChange { at, bytes } in records {
                self.records.remove(metadata::record_hash(at));
                entry.live_bytes = entry.live_bytes.saturating_sub(block::frame_len(bytes));
                entry.dead.push(at);
            }
            entry.dead.sort_unstable();

            let live = (entry.count as usize).saturating_sub(entry.dead.len());
            if live > 0 && 2 * entry.live_bytes >= entry.bytes {
                packer.batch.put(block::dead_key(first), block::dead_value(&entry.dead));
                outcome.marked.push((first, entry));
                continue;
            }

            if was_marked {
                packer.batch.remove(block::dead_key(first));
            }
            if live > 0 {
                packer.put(self.without_dead(first, &entry)?);
            } else {
                for key in entry.keys(first) {
                    packer.batch.remove(key);
                }
                outcome.removed.push(first);
            }
        }
        Ok(outcome)
    }

    /// Finds the blocks of the records.
    fn by_block(
        &self,
        cleared: &RecordSizes,
    ) -> Result<BTreeMap<ChangeId, (BlockEntry, Vec<SizedChange>)>, DiskError> {
        let block_index = self.shared.block_index.read();
        let mut blocks = BTreeMap::new();
        for (&at, &bytes) in cleared {
            let (first, entry) = block_index.holding(at).ok_or_else(|| missing_record_error(at))?;
            let (_, records) = blocks.entry(first).or_insert_with(|| (entry.clone(), Vec::new()));
            records.push(SizedChange { at, bytes });
        }
        Ok(blocks)
    }

    /// Copies the remaining records of a block to a new one with the same key, so that concurrent readers find either.
    fn without_dead(&self, first: ChangeId, entry: &BlockEntry) -> Result<Block, DiskError> {
        let frames = self
            .shared
            .read_block(first, entry)
            .map_err(|damaged| DiskError::damage("can't be cleared", damaged.to_string()))?;

        let mut block = Block::new(first);
        for frame in frames {
            // The new block would otherwise take its range of revisions from a damaged frame.
            checked_frame(first, entry, frame.clone())
                .map_err(|damaged| DiskError::damage("can't be cleared", damaged.to_string()))?;
            let Some((at, record)) = frame else { continue };
            if entry.dead.binary_search(&at).is_err() {
                block.push_encoded(at, &record);
            }
        }

        if u64::from(block.count) + entry.dead.len() as u64 != u64::from(entry.count) {
            return Err(missing_record_error(first));
        }
        self.shared.counters.rewritten_blocks.fetch_add(1, Ordering::Relaxed);
        Ok(block)
    }

    /// Updates the indexes after a batch is written.
    fn publish(&self, blocks: Vec<(ChangeId, BlockEntry)>, cleared: Cleared, all_cleared: &[ChangeId]) {
        let mut block_index = self.shared.block_index.write();
        for first in cleared.removed {
            block_index.remove(first);
        }
        for (first, entry) in blocks.into_iter().chain(cleared.marked) {
            block_index.set(first, entry);
        }
        drop(block_index);

        // After the block index, so that a reader finds each record in memory or on disk at any time.
        let evicted = self.shared.recent.write().written(self.metadata.revision);
        // Dropped without the lock, because it may take long.
        drop(evicted);

        let mut cache = self.shared.cache.lock();
        for at in all_cleared {
            cache.remove(*at);
        }
    }
}

impl Item {
    fn cleared(&self) -> &[SizedChange] {
        match self {
            Item::Cleared(records) => records,
            Item::Applied { .. } => &[],
        }
    }
}

impl Drop for PanicGuard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.queue.fail(DiskError::damage("can't be written", "the writer panicked"));
        }
    }
}

fn missing_record_error(at: ChangeId) -> DiskError {
    let reason = format!("the record of revision {}.{} is missing", at.revision, at.sub);
    DiskError::damage("can't be cleared", reason)
}

#[derive(Debug)]
pub(super) enum Driver {
    Thread(Mutex<Option<JoinHandle<()>>>),
    /// Simulated.
    Task {
        writer: Arc<Mutex<Writer>>,
        _task: JoinSet<()>,
    },
}

impl Driver {
    /// Starts the writer; in a simulation it writes at least every `write_after`.
    pub(super) fn start(writer: Writer, write_after: Duration) -> Driver {
        if !executor::is_simulated() {
            return Driver::Thread(Mutex::new(Some(writer.start())));
        }

        let writer = Arc::new(Mutex::new(writer));
        let task_writer = Arc::clone(&writer);
        let mut task = JoinSet::new();
        task.spawn(async move {
            loop {
                tokio::time::sleep(write_after + executor::latency()).await;
                executor::wait_for(Device::State).await;
                executor::wait_for(Device::Log).await;
                task_writer.lock().write_all();
            }
        });
        Driver::Task { writer, _task: task }
    }

    /// In a simulation, writes everything that is queued; a thread does so by itself.
    pub(super) fn write_all(&self) {
        if let Driver::Task { writer, .. } = self {
            writer.lock().write_all();
        }
    }

    /// In a simulation, writes everything when the queue is full.
    pub(super) fn write_if_full(&self, queue: &Queue) {
        if matches!(self, Driver::Task { .. }) && queue.is_long() {
            self.write_all();
        }
    }

    /// Writes what is queued and stops. The queue must be closed.
    pub(super) fn end(&self) {
        match self {
            Driver::Thread(thread) => {
                if thread.lock().take().is_some_and(|thread| thread.join().is_err()) {
                    tracing::error!("state database writer panicked");
                }
            }
            Driver::Task { writer, .. } => writer.lock().write_all(),
        }
    }
}
