//! State of one resource and its lock.

use super::change::Change;
use super::checkpoints::Checkpoints;
use super::entry_map::EntryMap;
use super::ring::Ring;
use super::shared_filter::SharedFilters;
use super::snapshot::RevocableSnapshot;
use super::watcher_index::WatcherIndex;
use super::watcher_state::WatcherState;
use crate::cache::{ResourceStats, Stats};
use crate::entry::{IndexedField, ValueBuffers};
use crate::event::EndReason;
use crate::filter::LabelHint;
use crate::latch::Latch;
use parking_lot::{Mutex, RwLock};
use pintle_storage::{KeyRange, Revision};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// Most changes that a read at a past revision undoes. Beyond that, storage is faster.
const UNDO_MAX: usize = 20_000;

/// Objects, recent changes and watchers of one resource.
#[derive(Debug)]
pub(crate) struct ResourceCache {
    /// Prefix of the resource's keys, with a trailing slash.
    pub(crate) prefix: Box<[u8]>,
    pub(crate) retention: Retention,
    state: RwLock<State>,
    pub(crate) filters: SharedFilters,
    /// False while values are missing after the resource was registered. It is only cleared before any view
    /// of the resource exists.
    pub(super) all_loaded: watch::Sender<bool>,
    seen_all_loaded: Latch,
    /// Number of lists that could use the index of labels.
    pub(crate) label_lookups: AtomicU64,
    pub(crate) range_counts: RangeCounts,
    usage: Usage,
    /// Of all resources.
    total_usage: Arc<Usage>,
    wakeups: AtomicU64,
    events_received: AtomicU64,
    initial_events: AtomicU64,
}

/// What is kept of each object.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Retention {
    /// Whether objects are cached.
    pub(crate) cached: bool,
    pub(crate) buffers: ValueBuffers,
    /// Memory limit for values, in bytes. Only keys that nobody is going to read have one.
    pub(crate) max_bytes: usize,
}

impl Retention {
    /// The same without a memory limit, as a resource with readers needs it.
    pub(crate) fn unlimited(self) -> Retention {
        Retention { max_bytes: usize::MAX, ..self }
    }

    pub(crate) fn is_unlimited(self) -> bool {
        self.max_bytes == usize::MAX
    }
}

/// Everything that the lock protects.
#[derive(Debug)]
pub(crate) struct State {
    pub(crate) map: EntryMap,
    /// The map and the ring buffer contain every change up to this revision, and none after it.
    pub(crate) applied: Revision,
    pub(crate) ring: Ring,
    pub(crate) checkpoints: Checkpoints,
    pub(crate) watchers: WatcherIndex,
    /// Incremented when all watches end.
    pub(crate) epoch: u64,
    /// Reason for which watches of earlier epochs ended.
    pub(crate) end_reason: EndReason,
    /// Lists that readers and watchers may still be reading, with their revisions.
    open_lists: Vec<(Revision, Weak<RevocableSnapshot>)>,
}

impl ResourceCache {
    pub(crate) fn new(
        prefix: &[u8],
        retention: Retention,
        fields: Vec<IndexedField>,
        total_usage: Arc<Usage>,
    ) -> ResourceCache {
        let state = State {
            map: EntryMap::indexed(fields.into()),
            applied: Revision::ZERO,
            ring: Ring::new(retention.cached),
            checkpoints: Checkpoints::new(),
            watchers: WatcherIndex::default(),
            epoch: 0,
            end_reason: EndReason::Expired,
            open_lists: Vec::new(),
        };
        ResourceCache {
            prefix: prefix.into(),
            retention,
            state: RwLock::new(state),
            filters: SharedFilters::default(),
            all_loaded: watch::Sender::new(true),
            seen_all_loaded: Latch::default(),
            label_lookups: AtomicU64::new(0),
            range_counts: RangeCounts::default(),
            usage: Usage::default(),
            total_usage,
            wakeups: AtomicU64::new(0),
            events_received: AtomicU64::new(0),
            initial_events: AtomicU64::new(0),
        }
    }

    /// Reads the state. No event is published meanwhile.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.state.read())
    }

    /// Changes the state, and wakes the watchers that the change concerns.
    pub(super) fn update<T>(&self, update: impl FnOnce(&mut State, &mut Vec<Arc<WatcherState>>) -> T) -> T {
        let mut woken = Vec::new();
        let result = {
            let mut state = self.state.write();
            let result = update(&mut state, &mut woken);
            // Under the lock, because the updates of one resource's usage must not overlap.
            self.set_usage(&state.ring, state.checkpoints.bytes());
            result
        };

        // After the lock is released, because a woken watcher takes it next.
        self.wakeups.fetch_add(woken.len() as u64, Ordering::Relaxed);
        for watcher in &woken {
            watcher.wake_task();
        }
        result
    }

    /// Drops a list that is still being read when the ring buffer no longer covers its revision.
    pub(crate) fn revoke_when_expired(&self, revision: Revision, list: &Arc<RevocableSnapshot>) {
        self.update(|state, _| {
            // Finished lists are removed only when the vector is full, which takes constant time on average.
            if state.open_lists.len() == state.open_lists.capacity() {
                state.open_lists.retain(|(_, list)| list.strong_count() > 0);
                state.open_lists.reserve(state.open_lists.len().max(16));
            }
            state.open_lists.push((revision, Arc::downgrade(list)));
        });
    }

    /// Adds about `bytes` of objects to the index of a label of `hint`. Returns false if there was nothing to do.
    pub(crate) fn index_labels(&self, hint: &LabelHint, lookup: u64, bytes: usize) -> bool {
        self.update(|state, _| state.map.index_labels(hint, lookup, bytes))
    }

    /// Ends all watches.
    pub(crate) fn end_watchers(&self, reason: EndReason) {
        self.update(|state, woken| state.end_watchers(reason, woken));
    }

    /// Ends all watches after the changes that are published.
    pub(crate) fn close_watchers(&self) {
        self.update(State::close_watchers);
    }

    /// Drops the oldest changes of at least `min_age` until about `bytes` are freed. Returns whether it dropped any.
    pub(crate) fn shrink_ring(&self, bytes: usize, min_age: Duration) -> bool {
        self.update(|state, _| {
            let first = state.ring.first();
            state.ring.shrink(bytes, min_age, state.map.fields());
            state.drop_expired();
            state.ring.first() > first
        })
    }

    /// Drops up to about `bytes_max` of superseded changes. Returns whether there were any.
    pub(crate) fn drop_superseded(&self, bytes_max: usize) -> bool {
        let bytes = self.read(|state| state.ring.superseded_bytes(bytes_max));
        bytes > 0 && self.shrink_ring(bytes, Duration::ZERO)
    }

    /// Drops the encoded events that no watcher is likely to need.
    pub(crate) fn drop_old_encoded(&self, now: Instant) {
        if self.encoded_bytes() > 0 {
            self.update(|state, _| state.ring.drop_old_encoded(now));
        }
    }

    /// Drops the oldest encoded events until about `bytes` are freed.
    pub(crate) fn shrink_encoded(&self, bytes: usize) {
        self.update(|state, _| state.ring.shrink_encoded(bytes));
    }

    pub(crate) fn horizon_bytes(&self) -> usize {
        self.usage.horizons.get()
    }

    /// Forgets the older values of dropped changes. Watches that select by them may then expire.
    pub(crate) fn shrink_horizons(&self) {
        self.update(|state, _| state.ring.shrink_horizons());
    }

    /// Drops the oldest checkpoints until about `bytes` are freed.
    pub(crate) fn shrink_checkpoints(&self, bytes: usize) {
        self.update(|state, _| state.checkpoints.shrink(bytes));
    }

    pub(crate) fn ring_bytes(&self) -> usize {
        self.usage.ring.get()
    }

    pub(crate) fn encoded_bytes(&self) -> usize {
        self.usage.encoded.get()
    }

    pub(crate) fn checkpoint_bytes(&self) -> usize {
        self.usage.checkpoints.get()
    }

    fn set_usage(&self, ring: &Ring, checkpoint_bytes: usize) {
        self.usage.ring.set(ring.change_bytes(), &self.total_usage.ring);
        self.usage.encoded.set(ring.encoded_bytes(), &self.total_usage.encoded);
        self.usage.horizons.set(ring.horizons().bytes(), &self.total_usage.horizons);
        self.usage.checkpoints.set(checkpoint_bytes, &self.total_usage.checkpoints);
    }

    /// Whether the values of all objects are loaded.
    pub(crate) fn all_loaded(&self) -> watch::Receiver<bool> {
        self.all_loaded.subscribe()
    }

    /// Whether the values of all objects are loaded now.
    pub(crate) fn is_all_loaded(&self) -> bool {
        self.seen_all_loaded.holds(|| *self.all_loaded.borrow())
    }

    /// Counts events that storage sent.
    pub(super) fn count_received(&self, events: u64) {
        self.events_received.fetch_add(events, Ordering::Relaxed);
    }

    /// Counts objects or changes that existed before their watch.
    ///
    /// Upstream: cacher.cacheWatcher.processInterval
    pub(crate) fn count_initial(&self, events: u64) {
        self.initial_events.fetch_add(events, Ordering::Relaxed);
    }

    /// Sizes and counts of this resource.
    pub(crate) fn stats(&self) -> ResourceStats {
        let events_received = self.events_received.load(Ordering::Relaxed);
        self.read(|state| ResourceStats {
            objects: state.map.len(),
            bytes: state.map.bytes(),
            events_received,
            initial_events: self.initial_events.load(Ordering::Relaxed),
            revision: state.applied,
        })
    }

    /// Adds the sizes and counts of this resource.
    pub(crate) fn count(&self, stats: &mut Stats) {
        let state = self.state.read();
        stats.entries += state.map.len();
        stats.entry_bytes += state.map.bytes();
        stats.changes += state.ring.len();
        stats.ring_bytes += state.ring.change_bytes();
        stats.encodings_bytes += state.ring.encoded_bytes();
        stats.checkpoints += state.checkpoints.len();
        stats.checkpoint_bytes += state.checkpoints.bytes();
        stats.watchers += state.watchers.count();
        stats.idle_watchers += state.watchers.count_idle();
        stats.wakeups += self.wakeups.load(Ordering::Relaxed);
    }
}

impl Drop for ResourceCache {
    fn drop(&mut self) {
        let empty = Ring::new(false);
        self.set_usage(&empty, 0);
    }
}

impl State {
    /// The map as of a past revision: a clone of a later map, and the changes to [undo] in it, newest first. The caller
    /// undoes them without the lock. `None` if the ring buffer no longer covers the revision, or they are too many.
    pub(crate) fn at(&self, revision: Revision) -> Option<(EntryMap, Vec<Arc<Change>>)> {
        if revision >= self.applied {
            return Some((self.map.clone(), Vec::new()));
        }
        if revision < self.ring.floor() {
            return None;
        }

        let (from, map) = self.checkpoints.at_or_above(revision).unwrap_or((self.applied, &self.map));
        let changes = self.ring.newest_first(from, revision);
        if changes.len() > UNDO_MAX {
            return None;
        }
        Some((map.clone(), changes.cloned().collect()))
    }

    /// Drops checkpoints and lists that the ring buffer no longer covers.
    fn drop_expired(&mut self) {
        let floor = self.ring.floor();
        self.checkpoints.drop_below(floor);

        self.open_lists.retain(|(revision, list)| {
            let Some(list) = list.upgrade() else { return false };
            let is_expired = *revision < floor;
            if is_expired {
                list.revoke();
            }
            !is_expired
        });
    }

    pub(super) fn close_watchers(&mut self, woken: &mut Vec<Arc<WatcherState>>) {
        // First, because ending the watches removes their groups.
        self.watchers.close(woken);
        self.end_watchers(EndReason::Stopped, woken);
    }

    pub(super) fn end_watchers(&mut self, reason: EndReason, woken: &mut Vec<Arc<WatcherState>>) {
        self.epoch += 1;
        self.end_reason = reason;
        self.watchers.clear(woken);
    }

    /// Empties the ring buffer, which then holds changes after `floor`, and expires all watches.
    pub(super) fn reset_ring(&mut self, floor: Revision, woken: &mut Vec<Arc<WatcherState>>) {
        self.ring.reset(floor);
        self.end_watchers(EndReason::Expired, woken);
        self.drop_expired();
    }
}

/// Undoes changes, newest first, in a copy of the map.
pub(crate) fn undo(map: &mut EntryMap, changes: &[Arc<Change>]) {
    for change in changes {
        match &change.previous {
            Some(previous) => map.insert(Arc::clone(previous)),
            None => map.remove(change.either().key()),
        };
    }
}

/// Most lists whose counts are kept.
const LISTS_MAX: usize = 64;

/// Numbers of objects after the pages of recent lists. Counting them for each page would make a whole list take time
/// proportional to the square of its length.
///
/// Number of objects in some ranges, each at one revision.
#[derive(Debug, Default)]
pub(crate) struct RangeCounts(Mutex<VecDeque<RangeCount>>);

#[derive(Debug)]
struct RangeCount {
    revision: Revision,
    range: KeyRange,
    count: u64,
}

impl RangeCounts {
    /// Removes a count and returns it.
    pub(crate) fn take(&self, revision: Revision, range: &KeyRange) -> Option<u64> {
        let mut counts = self.0.lock();
        let position =
            counts.iter().rposition(|cached| cached.revision == revision && cached.range == *range)?;
        counts.remove(position).map(|cached| cached.count)
    }

    pub(crate) fn insert(&self, revision: Revision, range: KeyRange, count: u64) {
        let mut counts = self.0.lock();
        if counts.len() == LISTS_MAX {
            counts.pop_front();
        }
        counts.push_back(RangeCount { revision, range, count });
    }

    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }
}

/// Bytes that count against the memory budgets, of one resource or of all.
#[derive(Debug, Default)]
pub(crate) struct Usage {
    pub(crate) ring: ByteCount,
    pub(crate) encoded: ByteCount,
    pub(crate) horizons: ByteCount,
    pub(crate) checkpoints: ByteCount,
}

/// A number of bytes that is read without a lock.
#[derive(Debug, Default)]
pub(crate) struct ByteCount(AtomicUsize);

impl ByteCount {
    pub(crate) fn get(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    /// Sets the count of one resource, and changes `total` by as much. Calls for one resource must not overlap.
    fn set(&self, bytes: usize, total: &ByteCount) {
        let before = self.get();
        if bytes != before {
            self.0.store(bytes, Ordering::Relaxed);
            // For a smaller count, the difference wraps around and the addition subtracts it.
            total.0.fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
        }
    }
}
