//! Reflectors: each copies one key range of storage into the resources that have keys there, and watches it.
//!
//! ```text
//!   storage --pages at one revision---> initial list -----.
//!      |                                                   v
//!      '------watch from the next one--> list-and-watch --> resources by key prefix
//!                      |                    |
//!                      '--broken: reopen    '--> synced revision: wakes readers that wait for it
//!                      '--compacted: list again
//! ```
//!
//! The synced revision advances after all events of that revision have been applied.

mod backfill;
pub(crate) mod initial_list;
pub(crate) mod list_and_watch;
pub(crate) mod missing_values;

use crate::budget::Budget;
use crate::entry::IndexedField;
use crate::event::EndReason;
use crate::latch::Latch;
use crate::resource::{LoadedResource, ResourceCache};
use backfill::Backfill;
use bytes::Bytes;
use foldhash::fast::FixedState;
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
use pintle_storage::{Event, KeyRange, KeyValue, Op, Result, Revision, Storage, Txn, WatchUpdate};
use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasher;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use tokio::sync::{Notify, oneshot, watch};
use tokio::time::{Instant, timeout_at};

/// Key below the storage prefix that is written in place of a progress request.
const PROGRESS_MARKER: &[u8] = b"pintle-progress";

/// Most removed resources whose last changes are kept separately.
const REMOVED_BUCKETS: u64 = 4096;

/// Copies one key range of storage into the cache.
#[derive(Debug)]
pub(crate) struct Reflector {
    pub(crate) range: KeyRange,
    /// Whether objects are cached. If not, the reflector only publishes changes.
    pub(crate) cached: bool,
    pub(crate) synced: SyncedRevision,
    sees_all_revisions: AtomicBool,
    /// Revision of the last progress marker that was written for this reflector.
    last_marker: AtomicU64,
    status: watch::Sender<ReflectorStatus>,
    loaded: Latch,
    /// Locked, shared, while events are published, so that resources are registered between two updates.
    resources: RwLock<ResourcesByPrefix>,
}

/// Connection status of a reflector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReflectorStatus {
    /// The initial list is not complete. A reflector never returns to this status.
    Loading,
    /// The watch is connected.
    Live,
    /// The watch has been disconnected for too long, or the cache is stopped.
    Lost,
}

impl Reflector {
    /// Creates a reflector. `unregistered` holds the keys of no registered resource. `base` is the length of the
    /// storage prefix.
    pub(crate) fn new(
        range: KeyRange,
        base: usize,
        unregistered: Arc<ResourceCache>,
        budget: Arc<Budget>,
        waiter_added: Arc<Notify>,
    ) -> Reflector {
        Reflector {
            range,
            cached: unregistered.retention.cached,
            synced: SyncedRevision::new(waiter_added),
            sees_all_revisions: AtomicBool::new(true),
            last_marker: AtomicU64::new(0),
            status: watch::Sender::new(ReflectorStatus::Loading),
            loaded: Latch::default(),
            resources: RwLock::new(ResourcesByPrefix::new(base, unregistered, budget)),
        }
    }

    pub(crate) fn status(&self) -> watch::Receiver<ReflectorStatus> {
        self.status.subscribe()
    }

    /// Whether its watch also reaches the revisions of writes outside of the storage prefix. It does not for a
    /// tenant of a shared etcd that gets no progress notifications.
    pub(crate) fn sees_all_revisions(&self) -> bool {
        self.sees_all_revisions.load(Ordering::Relaxed)
    }

    pub(crate) fn is_loading(&self) -> bool {
        !self.loaded.holds(|| *self.status.borrow() != ReflectorStatus::Loading)
    }

    pub(crate) fn resource(&self, prefix: &[u8]) -> Option<Arc<ResourceCache>> {
        self.resources.read().get(prefix).cloned()
    }

    /// All keys below the storage prefix, also those of other reflectors.
    fn storage_range(&self) -> KeyRange {
        KeyRange::prefix(self.resources.read().unregistered().prefix.to_vec())
    }

    /// Writes and deletes a key, whose events bring all watches of the storage prefix to the current revision.
    pub(crate) async fn write_progress_marker(&self, storage: &dyn Storage) -> Result<()> {
        let key = Bytes::from([&self.storage_range().start()[..], PROGRESS_MARKER].concat());
        let written = storage.txn(Txn::new().then(Op::put(key.clone(), ""))).await?;
        self.last_marker.fetch_max(written.revision.get(), Ordering::Relaxed);

        storage.txn(Txn::new().then(Op::delete(key))).await?;
        Ok(())
    }

    /// Whether a progress marker was written that the watch has not delivered yet.
    fn awaits_progress_marker(&self) -> bool {
        self.last_marker.load(Ordering::Relaxed) > self.synced.get().get()
    }

    /// Locks the resources. No event is published while the lock is held.
    pub(crate) fn resources(&self) -> RwLockWriteGuard<'_, ResourcesByPrefix> {
        self.resources.write()
    }

    /// Locks the resources, shared, after it has added the custom resources of `keys` that are missing.
    fn resources_for<'a>(
        &self,
        keys: impl Iterator<Item = &'a [u8]> + Clone,
    ) -> RwLockReadGuard<'_, ResourcesByPrefix> {
        let resources = self.resources.read();
        if keys.clone().all(|key| resources.missing_custom_prefix(key).is_none()) {
            return resources;
        }
        drop(resources);

        let mut resources = self.resources.write();
        resources.add_custom(keys);
        RwLockWriteGuard::downgrade(resources)
    }

    /// Replaces all objects by those read at `revision`. `backfill` has the changes that led there.
    fn replace(&self, parts: Vec<Vec<KeyValue>>, revision: Revision, mut backfill: Backfill) {
        let mut resources = self.resources.write();
        resources.add_custom(parts.iter().flatten().map(|kv| &kv.key[..]));
        resources.add_custom(backfill.prefixes());
        resources.loaded_floor = backfill.floor();
        let resources = RwLockWriteGuard::downgrade(resources);

        let mut parts: Vec<_> =
            parts.into_iter().flat_map(|part| by_resource(&resources, part, |kv| &kv.key)).collect();

        for resource in resources.each() {
            let own_parts = parts.extract_if(.., |(owner, _)| Arc::ptr_eq(owner, resource));
            let entries = own_parts.map(|(_, part)| part).collect();
            let (history, floor) = backfill.take(&resource.prefix);
            resource.replace(LoadedResource { revision, entries, history, floor });
        }
        drop(resources);

        // Last, because readers rely on every resource being complete once they see the revision or the status.
        self.synced.advance(revision);
        self.status.send_replace(ReflectorStatus::Live);
    }

    /// Applies an update of the storage watch. It contains all events of each revision.
    fn apply(&self, update: WatchUpdate) {
        let revision = update.revision();
        if let WatchUpdate::Events(mut events) = update {
            let synced = self.synced.get();
            // Without progress notifications the storage watch covers more keys than this reflector.
            events.retain(|event| event.revision() > synced && self.range.contains(event.key()));

            let resources = self.resources_for(events.iter().map(|event| &event.key()[..]));
            for (resource, events) in by_resource(&resources, events, Event::key) {
                resource.publish(events);
            }
        }

        // Only now, so that a reader that sees this revision finds its changes in every resource.
        self.synced.advance(revision);
    }

    /// Marks the watch as connected.
    fn reconnect(&self) {
        self.status.send_if_modified(|status| {
            let is_modified = *status != ReflectorStatus::Live;
            *status = ReflectorStatus::Live;
            is_modified
        });
    }

    /// Marks the watch as disconnected for good or for too long, and ends all client watches.
    pub(crate) fn disconnect(&self, reason: EndReason) {
        // The status comes first, so that a client whose watch ends is not given a new one.
        self.status.send_replace(ReflectorStatus::Lost);
        for resource in self.resources.read().each() {
            resource.end_watchers(reason);
        }
    }
}

/// Groups items by resource, each group in the original order.
fn by_resource<T>(
    resources: &ResourcesByPrefix,
    items: Vec<T>,
    key: impl Fn(&T) -> &Bytes,
) -> Vec<(&Arc<ResourceCache>, Vec<T>)> {
    // Usually all items belong to one resource, and need not be moved.
    let Some(first) = items.first().map(|first| resources.for_key(key(first))) else { return Vec::new() };
    if items[1..].iter().all(|item| Arc::ptr_eq(resources.for_key(key(item)), first)) {
        return vec![(first, items)];
    }

    let mut routed: Vec<_> = items.into_iter().map(|item| (resources.for_key(key(&item)), item)).collect();
    // The sort is stable, which keeps events in order. It is by prefix and not by address, so that a simulation wakes
    // the watchers in the same order each time.
    routed.sort_by_key(|&(resource, _)| &resource.prefix);

    let mut grouped: Vec<(&Arc<ResourceCache>, Vec<T>)> = Vec::new();
    for (resource, item) in routed {
        match grouped.last_mut() {
            Some((last, group)) if Arc::ptr_eq(last, resource) => group.push(item),
            _ => grouped.push((resource, vec![item])),
        }
    }
    grouped
}

/// Prefix of the custom resource to which a key would belong: its first two segments, if the first is an API group.
/// `base` is the length of the storage prefix.
fn custom_prefix(key: &[u8], base: usize) -> Option<&[u8]> {
    let mut slashes = (base..key.len()).filter(|&index| key[index] == b'/');
    let group = &key[base..slashes.next()?];
    if group.contains(&b'.') { Some(&key[..=slashes.next()?]) } else { None }
}

/// Resources of a reflector by key prefix.
///
/// A custom resource is added with its first key, before anybody reads it. So it has a history of its own from the
/// start, and the unregistered keys never contain any of its keys.
#[derive(Debug)]
pub(crate) struct ResourcesByPrefix {
    /// Length of the storage prefix.
    base: usize,
    resources: HashMap<Box<[u8]>, Arc<ResourceCache>, FixedState>,
    /// Keys of no registered resource.
    unregistered: Arc<ResourceCache>,
    budget: Arc<Budget>,
    /// The reflector has seen every change after this revision.
    loaded_floor: Revision,
    /// Last changes of the resources that were removed with their history, by a hash of their prefixes.
    removed: HashMap<u64, Revision, FixedState>,
}

impl ResourcesByPrefix {
    fn new(base: usize, unregistered: Arc<ResourceCache>, budget: Arc<Budget>) -> ResourcesByPrefix {
        ResourcesByPrefix {
            base,
            resources: HashMap::default(),
            unregistered,
            budget,
            loaded_floor: Revision::ZERO,
            removed: HashMap::default(),
        }
    }

    /// The registered resource with the key's first two segments as its prefix, or else the first one; otherwise the
    /// unregistered keys.
    pub(crate) fn for_key(&self, key: &[u8]) -> &Arc<ResourceCache> {
        let mut slashes = (self.base..key.len()).filter(|&index| key[index] == b'/');
        let by_one_segment = slashes.next().and_then(|index| self.resources.get(&key[..=index]));
        let by_two_segments = slashes.next().and_then(|index| self.resources.get(&key[..=index]));
        by_two_segments.or(by_one_segment).unwrap_or(&self.unregistered)
    }

    pub(crate) fn get(&self, prefix: &[u8]) -> Option<&Arc<ResourceCache>> {
        self.resources.get(prefix)
    }

    /// Adds a resource that keeps all values, with the keys that are cached for it. Returns it, and whether it has all
    /// values already.
    pub(crate) fn add(&mut self, prefix: &[u8], fields: Vec<IndexedField>) -> (Arc<ResourceCache>, bool) {
        let retention = self.unregistered.retention.unlimited();
        let resource = Arc::new(ResourceCache::new(prefix, retention, fields, self.budget.usage()));

        let removed_at = self.removed.get(&removed_bucket(prefix)).copied().unwrap_or_default();
        resource
            .start_empty(self.unregistered.read(|state| state.applied), self.loaded_floor.max(removed_at));

        let has_all_values = match self.insert(Arc::clone(&resource)) {
            Some(limited) => limited.move_keys_to(&resource),
            None if custom_prefix(prefix, self.base).is_some() => true,
            None => self.unregistered.move_keys_to(&resource),
        };
        (resource, has_all_values)
    }

    /// Returns the resource that it replaces.
    fn insert(&mut self, resource: Arc<ResourceCache>) -> Option<Arc<ResourceCache>> {
        self.budget.add(Arc::clone(&resource));
        let replaced = self.resources.insert(resource.prefix.clone(), resource)?;
        self.budget.remove(&replaced);
        Some(replaced)
    }

    /// Adds the custom resources of `keys` that are missing.
    fn add_custom<'a>(&mut self, keys: impl Iterator<Item = &'a [u8]>) {
        for key in keys {
            if let Some(prefix) = self.missing_custom_prefix(key) {
                self.add(prefix, Vec::new());
            }
        }
    }

    fn missing_custom_prefix<'a>(&self, key: &'a [u8]) -> Option<&'a [u8]> {
        custom_prefix(key, self.base).filter(|prefix| !self.resources.contains_key(*prefix))
    }

    /// Removes an empty resource, and its history with it.
    pub(crate) fn remove(&mut self, prefix: &[u8]) {
        let Some(removed) = self.resources.remove(prefix) else { return };

        let removed_at = self.removed.entry(removed_bucket(prefix)).or_default();
        *removed_at = removed.read(|state| state.applied).max(*removed_at);
    }

    /// Frees the resources that are unused. An empty one is removed, and a large one keeps only as many values as the
    /// unregistered keys may have.
    pub(crate) fn free_if(&mut self, is_unused: impl Fn(&Arc<ResourceCache>) -> bool) {
        let limited = self.unregistered.retention;
        let unused: Vec<_> =
            self.resources.values().filter(|resource| is_unused(resource)).cloned().collect();

        for resource in unused {
            let stats = resource.stats();
            if stats.objects == 0 {
                self.remove(&resource.prefix);
            } else if stats.bytes > limited.max_bytes && resource.retention.is_unlimited() {
                self.insert(Arc::new(resource.limited_copy(limited, self.budget.usage())));
            }
        }
    }

    pub(crate) fn unregistered(&self) -> &Arc<ResourceCache> {
        &self.unregistered
    }

    /// All resources, the unregistered keys last.
    pub(crate) fn each(&self) -> impl Iterator<Item = &Arc<ResourceCache>> {
        self.resources.values().chain([&self.unregistered])
    }
}

/// Resources in one bucket share their last removal, which can only expire a watch too early.
fn removed_bucket(prefix: &[u8]) -> u64 {
    foldhash::quality::FixedState::default().hash_one(prefix) % REMOVED_BUCKETS
}

/// Revision up to which every change is in the cache, and the readers that wait for it to advance.
#[derive(Debug)]
pub(crate) struct SyncedRevision {
    revision: AtomicU64,
    /// By revision and number. A reader that stops waiting removes its entry.
    waiters: Mutex<BTreeMap<(Revision, u64), oneshot::Sender<()>>>,
    waiter_count: AtomicUsize,
    next: AtomicU64,
    /// Notified when a reader begins to wait.
    waiter_added: Arc<Notify>,
}

/// Removes a waiting reader when it is dropped.
struct Waiter<'a> {
    synced: &'a SyncedRevision,
    key: (Revision, u64),
}

impl SyncedRevision {
    pub(crate) fn new(waiter_added: Arc<Notify>) -> SyncedRevision {
        SyncedRevision {
            revision: AtomicU64::new(0),
            waiters: Mutex::default(),
            waiter_count: AtomicUsize::new(0),
            next: AtomicU64::new(0),
            waiter_added,
        }
    }

    pub(crate) fn get(&self) -> Revision {
        Revision::new(self.revision.load(Ordering::SeqCst))
    }

    /// Marks every change up to `revision` as applied, and wakes the readers that wait for it. A lower revision than
    /// before has no effect.
    pub(crate) fn advance(&self, revision: Revision) {
        // This writes the revision and then reads the count of waiters; `wait_for` does the reverse. With `SeqCst` at
        // least one of the two sees the other's write, so no wake-up is lost.
        self.revision.fetch_max(revision.get(), Ordering::SeqCst);
        if !self.has_waiters() {
            return;
        }

        let mut waiters = self.waiters.lock();
        let still_waiting = waiters.split_off(&(revision.next(), 0));
        let satisfied = std::mem::replace(&mut *waiters, still_waiting);
        self.waiter_count.store(waiters.len(), Ordering::SeqCst);
        drop(waiters);

        for waiter in satisfied.into_values() {
            // The reader may have stopped waiting.
            let _ = waiter.send(());
        }
    }

    /// Whether a reader waits.
    pub(crate) fn has_waiters(&self) -> bool {
        self.waiter_count.load(Ordering::SeqCst) > 0
    }

    /// Waits until `revision` is reached. Returns false when it is not by `deadline`.
    pub(crate) async fn wait_for(&self, revision: Revision, deadline: Instant) -> bool {
        if self.get() >= revision {
            return true;
        }

        let (sender, receiver) = oneshot::channel();
        let waiter = Waiter { synced: self, key: (revision, self.next.fetch_add(1, Ordering::Relaxed)) };
        {
            let mut waiters = self.waiters.lock();
            waiters.insert(waiter.key, sender);
            self.waiter_count.store(waiters.len(), Ordering::SeqCst);
        }

        // The revision may have advanced before the entry was visible.
        if self.get() >= revision {
            return true;
        }

        self.waiter_added.notify_one();
        matches!(timeout_at(deadline, receiver).await, Ok(Ok(())))
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let mut waiters = self.synced.waiters.lock();
        waiters.remove(&self.key);
        self.synced.waiter_count.store(waiters.len(), Ordering::SeqCst);
    }
}
