//! Removal of compacted revisions from the index and the state database while requests are served. It runs on a thread,
//! or as a task in a simulation, and visits a few keys at a time. If only a small part of a large database is still
//! visible, it is defragmented instead. Between compactions, the thread releases the values that no reader shares.

use super::Store;
use super::defragment::{self, DefragmentError};
use super::shared::Shared;
use crate::crash_point::CrashPoint;
use crate::executor::{self, Device};
use crate::histograms::{COMPACTION, COMPACTION_PAUSE, milliseconds};
use crate::key_index::SizedChange;
use crate::records::Records;
use bytes::Bytes;
use metrics::histogram;
use parking_lot::{Condvar, Mutex};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Keys visited per step, while the state is locked.
const STEP: usize = 256;
/// Records removed from the state database per batch. Each batch may cost a sync.
const BATCH: usize = 1024;
/// Removals wait while more bytes than this are unwritten, so that requests go first. The writer then has enough to
/// begin at once.
const UNWRITTEN_BYTES: usize = 2 << 20;
/// Retry interval while removals wait for the writer...
const WRITER_RETRY: Duration = Duration::from_millis(5);
/// ...and for a pin.
const PIN_RETRY: Duration = Duration::from_millis(50);
/// Retry interval for writing a state that exists only in memory because the disk is full.
const SPACE_RETRY: Duration = Duration::from_secs(10);
/// In simulations, every this many compactions cause a defragmentation, whatever the size.
const SIMULATED_DEFRAGMENTATION: u64 = 4;

/// The thread or task that removes compacted revisions. It stops when this is dropped; the next start continues the
/// removal.
#[derive(Debug)]
pub(super) struct CompactionGc {
    queue: Arc<GcQueue>,
    driver: Driver,
}

#[derive(Debug)]
enum Driver {
    Thread(Option<JoinHandle<()>>),
    /// Task in a simulation.
    Task {
        shared: Arc<Shared>,
        _task: JoinSet<()>,
    },
}

#[derive(Debug, Default)]
struct GcQueue {
    progress: Mutex<GcProgress>,
    changed: Condvar,
    /// Wakes the task.
    notifier: Notify,
}

#[derive(Debug, Default)]
struct GcProgress {
    /// Number of compactions so far.
    requested: u64,
    done: u64,
    closing: bool,
}

/// What the thread does next.
enum Work {
    /// Removes the revisions of the compactions up to this one.
    Remove {
        round: u64,
    },
    ReleaseValues,
}

impl CompactionGc {
    pub(super) fn start(shared: Arc<Shared>) -> CompactionGc {
        let queue = Arc::new(GcQueue::default());
        let runner = Arc::clone(&queue);

        if executor::is_simulated() {
            let mut task = JoinSet::new();
            task.spawn(runner.run_task(Arc::clone(&shared)));
            return CompactionGc { queue, driver: Driver::Task { shared, _task: task } };
        }

        let run = move || runner.run_thread(&shared);
        let thread = std::thread::Builder::new().name("compaction-gc".to_owned()).spawn(run);
        let thread = thread.expect("the system can start a thread");
        CompactionGc { queue, driver: Driver::Thread(Some(thread)) }
    }

    /// Starts a removal after a compaction.
    pub(super) fn wake(&self) {
        self.queue.progress.lock().requested += 1;
        self.queue.changed.notify_all();
        self.queue.notifier.notify_one();
    }

    /// Makes the removal end after its current step.
    pub(super) fn cancel(&self) {
        self.queue.progress.lock().closing = true;
        self.queue.changed.notify_all();
    }

    /// Waits until all earlier compactions are removed from memory and queued for removal from disk, or until that is
    /// cancelled. In a simulation, removes them now, unless a pin delays it.
    pub(super) fn wait(&self) {
        let requested = self.queue.progress.lock().requested;
        match &self.driver {
            Driver::Thread(_) => {
                let mut progress = self.queue.progress.lock();
                while progress.done < requested && !progress.closing {
                    self.queue.changed.wait(&mut progress);
                }
            }
            Driver::Task { shared, .. } => {
                let mut from = Some(Bytes::new());
                while let Some(key) = from {
                    let Ok(next) = step(shared, &key) else { return };
                    from = next;
                }
                self.queue.finish(requested);
            }
        }
    }
}

impl GcQueue {
    fn run_thread(&self, shared: &Shared) {
        let mut released = Instant::now();
        let mut measured = 0;
        while let Some(work) = self.next(shared, released) {
            match work {
                Work::Remove { round } => {
                    let started = Instant::now();
                    let compacted = shared.state.read().state.compacted;
                    if self.remove_compacted(shared) {
                        // A round without a new compaction only looks for a chance to defragment.
                        if compacted != measured {
                            measured = compacted;
                            histogram!(COMPACTION).record(milliseconds(started.elapsed()));
                        }
                        self.finish(round);
                    }
                }
                Work::ReleaseValues => {
                    release_values(shared);
                    released = Instant::now();
                }
            }
        }
    }

    /// Waits for a compaction, for the next attempt to write a state that exists only in memory, or for the next
    /// release of values after the one at `released`. `None` when the store is closed.
    fn next(&self, shared: &Shared, released: Instant) -> Option<Work> {
        let shares_values = shared.options.memory_limits.shares_values;
        let mut progress = self.progress.lock();
        loop {
            if progress.closing {
                return None;
            }

            let until_release = RELEASE_INTERVAL.saturating_sub(released.elapsed());
            if shares_values && until_release.is_zero() {
                return Some(Work::ReleaseValues);
            }
            if progress.requested > progress.done {
                return Some(Work::Remove { round: progress.requested });
            }

            if shared.state.read().records.is_temporary() {
                if self.changed.wait_for(&mut progress, SPACE_RETRY).timed_out() {
                    return Some(Work::Remove { round: progress.requested });
                }
            } else if shares_values {
                self.changed.wait_for(&mut progress, until_release);
            } else {
                self.changed.wait(&mut progress);
            }
        }
    }

    /// Marks all compactions up to `round` as removed.
    fn finish(&self, round: u64) {
        let mut progress = self.progress.lock();
        progress.done = progress.done.max(round);
        self.changed.notify_all();
    }

    /// Runs the removal as a task, one step at a time.
    async fn run_task(self: Arc<Self>, shared: Arc<Shared>) {
        loop {
            self.notifier.notified().await;
            executor::wait_for(Device::State).await;

            let round = self.progress.lock().requested;
            if executor::random().is_some_and(|random| random % SIMULATED_DEFRAGMENTATION == 0)
                && let Err(error) = defragment::defragment(&shared, &|| true)
            {
                warn_of_failed_defragmentation(&error);
            }

            let mut from = Some(Bytes::new());
            while let Some(key) = from {
                tokio::time::sleep(executor::latency()).await;
                if self.progress.lock().closing {
                    return;
                }
                // A step that a pin prevents is tried again.
                from = step(&shared, &key).unwrap_or(Some(key));
            }
            self.finish(round);
        }
    }

    /// Removes compacted revisions of all keys. Returns false if it was interrupted.
    fn remove_compacted(&self, shared: &Shared) -> bool {
        let is_running = || !self.progress.lock().closing;
        let was_defragmented = defragment_if_worthwhile(shared, &is_running);
        if was_defragmented || !self.is_due() {
            return true;
        }

        // The index comes first, so that no new read selects a record that is about to leave the disk.
        let mut removal = Removal::begin(shared);
        let mut from = Some(Bytes::new());
        while let Some(key) = from {
            if self.progress.lock().closing {
                return false;
            }
            from = match removal.remove_from_index(shared, &key) {
                Ok(next) => next,
                Err(Pinned) => {
                    self.pause(PIN_RETRY);
                    Some(key)
                }
            };
        }

        self.queue_removals(shared, removal)
    }

    /// Queues the removal of records from disk, a batch at a time. Returns false if it was interrupted.
    fn queue_removals(&self, shared: &Shared, mut removal: Removal) -> bool {
        removal.sort();

        while !removal.removed.is_empty() {
            // The state database was replaced by an installed snapshot or a defragmentation.
            if !Arc::ptr_eq(&removal.records, &shared.state.read().records) {
                return true;
            }
            if removal.records.unwritten() <= UNWRITTEN_BYTES {
                removal.queue_next_batch();
                continue;
            }

            let is_closing = self.pause(WRITER_RETRY);
            if is_closing {
                return false;
            }
        }
        true
    }

    /// Whether a compaction waits for its removal.
    fn is_due(&self) -> bool {
        let progress = self.progress.lock();
        progress.requested > progress.done
    }

    /// Waits for a retry interval. Returns true when the store is closed.
    fn pause(&self, interval: Duration) -> bool {
        let mut progress = self.progress.lock();
        if !progress.closing {
            self.changed.wait_for(&mut progress, interval);
        }
        progress.closing
    }
}

/// A reader needs the compacted revisions for now.
struct Pinned;

/// Records that were removed from the index, but not from the disk yet.
struct Removal {
    /// The state database that has them.
    records: Arc<Records>,
    removed: Vec<SizedChange>,
}

impl Removal {
    fn begin(shared: &Shared) -> Removal {
        Removal { records: Arc::clone(&shared.state.read().records), removed: Vec::new() }
    }

    /// Removes compacted revisions of a few keys from the index. Returns the key to continue with, or `None` at the
    /// end.
    fn remove_from_index(&mut self, shared: &Shared, from: &[u8]) -> Result<Option<Bytes>, Pinned> {
        let Some(permission) = shared.pins.try_remove() else { return Err(Pinned) };
        let started = Instant::now();
        let mut inner = shared.state.write();
        if shared.is_stopped() {
            return Err(Pinned);
        }

        let compacted = inner.state.compacted;
        let mut removed = Vec::new();
        let next = inner.state.index.compact(compacted, from, STEP, |change| removed.push(change));
        let records = Arc::clone(&inner.records);
        drop(inner);
        drop(permission);
        record_step(shared, started, removed.len());

        // A new state database has none of the records that were removed from the index before it was filled.
        if !Arc::ptr_eq(&self.records, &records) {
            self.records = records;
            self.removed.clear();
        }
        self.removed.extend(removed);
        Ok(next)
    }

    /// Makes the batches begin with the oldest records. If a deletion were removed before the versions that it deleted,
    /// a start in between would find the key again. And in this order each block is changed only once.
    fn sort(&mut self) {
        self.removed.sort_unstable_by_key(|change| std::cmp::Reverse(change.at));
    }

    /// Queues the next batch of removals. Those that are pending when the member stops are repeated after the next
    /// start.
    fn queue_next_batch(&mut self) {
        let kept = self.removed.len().saturating_sub(BATCH);
        self.records.clear(self.removed.split_off(kept));
        CrashPoint::CompactionRemoving.reach();
    }
}

/// Records a step that has locked the state since `started`, and has removed this many versions from the index.
pub(super) fn record_step(shared: &Shared, started: Instant, removed: usize) {
    histogram!(COMPACTION_PAUSE).record(milliseconds(started.elapsed()));
    shared.counters.compacted_versions.fetch_add(removed as u64, Ordering::Relaxed);
}

/// Does one step without waiting for the disk.
fn step(shared: &Shared, from: &[u8]) -> Result<Option<Bytes>, Pinned> {
    let mut removal = Removal::begin(shared);
    let next = removal.remove_from_index(shared, from)?;

    removal.sort();
    while !removal.removed.is_empty() {
        removal.queue_next_batch();
    }
    Ok(next)
}

/// Defragments the state database if that is better than removing single records. Returns whether it did.
fn defragment_if_worthwhile(shared: &Shared, is_running: &dyn Fn() -> bool) -> bool {
    let defragmented = match defragment::is_worthwhile(shared) {
        Ok(false) => return false,
        Ok(true) => defragment::defragment(shared, is_running),
        Err(error) => Err(error.into()),
    };
    if let Err(error) = &defragmented {
        warn_of_failed_defragmentation(error);
    }
    defragmented.is_ok()
}

fn warn_of_failed_defragmentation(error: &DefragmentError) {
    tracing::warn!(%error, "defragmentation of the state database failed; the old database stays in use");
}

impl Drop for CompactionGc {
    fn drop(&mut self) {
        self.cancel();

        if let Driver::Thread(thread) = &mut self.driver
            && thread.take().is_some_and(|thread| thread.join().is_err())
        {
            tracing::error!(
                "removal of compacted revisions panicked; disk space is not freed until the next start"
            );
        }
    }
}

/// Interval between two releases. After a start, it is the time that a watch cache has to take the values.
const RELEASE_INTERVAL: Duration = Duration::from_secs(60);
/// Keys visited per step, while the state is locked.
const RELEASE_STEP: usize = 256;

impl Store {
    /// Frees the values in memory that no reader shares, as the store does by itself once a minute. Blocks.
    pub fn release_values(&self) {
        release_values(&self.shared);
    }
}

/// Frees the values in the index that no reader shares: those that the watch cache does not keep, or keeps in
/// another form, such as encrypted Secrets. From then on they are read from the state database.
fn release_values(shared: &Shared) {
    let mut from = Some(Bytes::new());
    while let Some(key) = from {
        from = shared.state.write().state.index.release_values(&key, RELEASE_STEP);
    }
}
