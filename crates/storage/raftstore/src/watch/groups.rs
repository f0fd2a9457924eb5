//! Groups of watchers. Watchers of the same key range form a group, which remembers the latest revisions that match. So
//! a watcher never reads changes of other keys.

use crate::key_index::{Change, Span, first_segment};
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use tokio::sync::{Semaphore, watch};

/// Number of matching revisions that a group remembers. A watcher that is further behind reads the history.
const REMEMBERED: usize = 1024;
/// Maximum number of watchers that read from disk at the same time.
const READERS: usize = 4;
/// Up to this many changes of a revision are compared with the ranges one by one.
const FEW_CHANGES: usize = 4;
/// Stands for the directory of a range that reaches beyond one. No segment of a key contains a slash.
const NO_DIRECTORY: &[u8] = b"/";

/// All groups of watchers.
#[derive(Debug)]
pub(crate) struct WatcherGroups {
    groups: Mutex<Groups>,
    /// All groups have been notified of the revisions up to this one.
    published: AtomicU64,
    watchers: AtomicUsize,
    stopped: AtomicBool,
    pub(super) readers: Arc<Semaphore>,
}

#[derive(Debug, Default)]
struct Groups {
    keys: HashMap<Bytes, Arc<WatcherGroup>>,
    /// Groups of key ranges, by their [`directory`]. So a write is not compared with the watches of other tenants.
    ranges: BTreeMap<Vec<u8>, Vec<Arc<WatcherGroup>>>,
}

/// Watchers of the same key range.
#[derive(Debug)]
pub(super) struct WatcherGroup {
    span: Span,
    members: AtomicUsize,
    matches: RwLock<Matches>,
    /// Notified of new matches.
    pub(super) notifier: watch::Sender<u64>,
}

#[derive(Debug)]
struct Matches {
    /// `revisions` has all matches from this revision on.
    complete_from: u64,
    revisions: VecDeque<u64>,
    /// Whether a notification is due.
    is_new: bool,
}

impl WatcherGroups {
    /// Creates the groups for changes after `revision`.
    pub(crate) fn new(revision: u64) -> WatcherGroups {
        WatcherGroups {
            groups: Mutex::default(),
            published: AtomicU64::new(revision),
            watchers: AtomicUsize::new(0),
            stopped: AtomicBool::new(false),
            readers: Arc::new(Semaphore::new(READERS)),
        }
    }

    /// Publishes complete revisions, in order. They must be readable already. `revision` is the latest.
    pub(crate) fn publish(&self, revisions: &[Arc<[Change]>], revision: u64) {
        let groups = self.groups.lock();
        let mut to_notify: Vec<&Arc<WatcherGroup>> = Vec::new();
        for changes in revisions {
            let Some(first) = changes.first() else { continue };
            groups.for_each_match(changes, |group| {
                if group.add_match(first.record.version.at.revision) {
                    to_notify.push(group);
                }
            });
        }

        // After the matches: a watcher skips all revisions up to `published` that its group has not matched.
        self.published.store(revision, Ordering::Release);
        for group in to_notify {
            group.notify(revision);
        }
    }

    /// Forgets all matches after the state was replaced by a snapshot.
    pub(crate) fn reset(&self, revision: u64) {
        let groups = self.groups.lock();
        for group in groups.all() {
            *group.matches.write() =
                Matches { complete_from: revision + 1, revisions: VecDeque::new(), is_new: false };
        }

        self.published.store(revision, Ordering::Release);
        for group in groups.all() {
            group.notify(revision);
        }
    }

    /// Ends all watches.
    pub(crate) fn stop(&self) {
        self.stopped.store(true, Ordering::Release);
        for group in self.groups.lock().all() {
            group.notify(0);
        }
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::Acquire)
    }

    /// All groups have been notified of the revisions up to this one.
    pub(super) fn published(&self) -> u64 {
        self.published.load(Ordering::Acquire)
    }

    /// Number of watchers.
    pub(crate) fn watchers(&self) -> usize {
        self.watchers.load(Ordering::Relaxed)
    }

    /// Adds a watcher of `span` and returns its group.
    pub(super) fn join(&self, span: &Span) -> Arc<WatcherGroup> {
        // `publish` holds this lock, too. So a new group misses no revision after the published one.
        let mut groups = self.groups.lock();
        let group = match groups.find(span) {
            Some(group) => Arc::clone(group),
            None => {
                let group = Arc::new(WatcherGroup::new(span.clone(), self.published() + 1));
                groups.add(Arc::clone(&group));
                group
            }
        };

        group.members.fetch_add(1, Ordering::Relaxed);
        self.watchers.fetch_add(1, Ordering::Relaxed);
        group
    }

    /// Removes a watcher of this group.
    pub(super) fn leave(&self, group: &Arc<WatcherGroup>) {
        let mut groups = self.groups.lock();
        self.watchers.fetch_sub(1, Ordering::Relaxed);
        if group.members.fetch_sub(1, Ordering::Relaxed) == 1 {
            groups.remove(group);
        }
    }
}

impl Groups {
    /// Calls `visit` at least once for each group that one of the changes matches.
    fn for_each_match<'a>(&'a self, changes: &[Change], mut visit: impl FnMut(&'a Arc<WatcherGroup>)) {
        let keys = changes.iter().map(|change| &change.record.key);
        keys.clone().filter_map(|key| self.keys.get(key)).for_each(&mut visit);

        if changes.len() <= FEW_CHANGES {
            for key in keys {
                let own_directory = first_segment(key).and_then(|name| self.ranges.get(name));
                let candidates = own_directory.into_iter().chain(self.ranges.get(NO_DIRECTORY)).flatten();
                candidates.filter(|group| group.span.contains(key)).for_each(&mut visit);
            }
            return;
        }

        // A delete of 100,000 keys must not be compared with each of a thousand ranges, key by key.
        let mut sorted: Vec<&Bytes> = keys.collect();
        sorted.sort_unstable();
        for group in self.ranges.values().flatten() {
            let (Span::Key(start) | Span::Between(start, _) | Span::From(start)) = &group.span;
            let first_candidate = sorted.get(sorted.partition_point(|key| *key < start));
            if first_candidate.is_some_and(|key| group.span.contains(key)) {
                visit(group);
            }
        }
    }

    fn find(&self, span: &Span) -> Option<&Arc<WatcherGroup>> {
        match span {
            Span::Key(key) => self.keys.get(key),
            _ => self.ranges.get(directory(span))?.iter().find(|group| group.span == *span),
        }
    }

    fn add(&mut self, group: Arc<WatcherGroup>) {
        if let Span::Key(key) = &group.span {
            self.keys.insert(key.clone(), group);
        } else {
            self.ranges.entry(directory(&group.span).to_vec()).or_default().push(group);
        }
    }

    fn remove(&mut self, group: &Arc<WatcherGroup>) {
        if let Span::Key(key) = &group.span {
            self.keys.remove(key);
        } else if let Some(ranges) = self.ranges.get_mut(directory(&group.span)) {
            ranges.retain(|other| !Arc::ptr_eq(other, group));
            if ranges.is_empty() {
                self.ranges.remove(directory(&group.span));
            }
        }
    }

    fn all(&self) -> impl Iterator<Item = &Arc<WatcherGroup>> {
        self.keys.values().chain(self.ranges.values().flatten())
    }
}

/// The first segment that all keys of a range share, or [`NO_DIRECTORY`].
fn directory(span: &Span) -> &[u8] {
    let Span::Between(start, end) = span else { return NO_DIRECTORY };
    // The byte after the slash is the digit 0.
    first_segment(start).filter(|name| *end <= [b"/", *name, b"0"].concat()).unwrap_or(NO_DIRECTORY)
}

impl WatcherGroup {
    fn new(span: Span, complete_from: u64) -> WatcherGroup {
        let matches = Matches { complete_from, revisions: VecDeque::new(), is_new: false };
        WatcherGroup {
            span,
            members: AtomicUsize::new(0),
            matches: RwLock::new(matches),
            notifier: watch::Sender::new(0),
        }
    }

    /// Records a match. Returns true if the group has to be notified and is not scheduled for it yet.
    fn add_match(&self, revision: u64) -> bool {
        let mut matches = self.matches.write();
        if matches.revisions.back() == Some(&revision) {
            return false;
        }

        if matches.revisions.len() == REMEMBERED
            && let Some(oldest) = matches.revisions.pop_front()
        {
            matches.complete_from = oldest + 1;
        }
        matches.revisions.push_back(revision);

        let was_due = matches.is_new;
        matches.is_new = true;
        !was_due
    }

    fn notify(&self, revision: u64) {
        self.matches.write().is_new = false;
        self.notifier.send_replace(revision);
    }

    /// Returns up to `limit` matching revisions from `position` to `published`, both inclusive. If the group does not
    /// remember them, returns the first revision it does remember. Revisions that are being published are excluded,
    /// because other groups may not have been notified of them yet.
    pub(super) fn since(&self, position: u64, published: u64, limit: usize) -> Result<Vec<u64>, u64> {
        let matches = self.matches.read();
        if position < matches.complete_from {
            return Err(matches.complete_from);
        }

        let start = matches.revisions.partition_point(|revision| *revision < position);
        let later = matches.revisions.range(start..).take_while(|revision| **revision <= published);
        Ok(later.take(limit).copied().collect())
    }

    /// Whether no revision from `first` to `last`, both inclusive, matches. Also false if the group does not remember
    /// them.
    pub(super) fn is_quiet(&self, first: u64, last: u64) -> bool {
        let matches = self.matches.read();
        let next = matches.revisions.partition_point(|revision| *revision < first);
        first >= matches.complete_from && matches.revisions.get(next).is_none_or(|next| *next > last)
    }
}
