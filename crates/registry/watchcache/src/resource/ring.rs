//! Ring buffer of a resource: its recent changes in order, shared by all watchers. The oldest are dropped when all ring
//! buffers together exceed their memory budget. That expires only the watches that they may concern.
//!
//! A change also keeps its encoded events, for as long as other watchers are likely to need them. They have a
//! budget of their own, so that they take no room from the changes.

use super::change::Change;
use super::change_index::ChangeIndex;
use super::group_key::GroupKey;
use super::horizons::{Horizon, Horizons};
use super::spare_capacity;
use crate::entry::IndexedField;
use crate::event::{EventFormat, EventKind};
use bytes::Bytes;
use pintle_storage::Revision;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// Most bytes of encoded events. The newest one is kept whatever its size.
const ENCODED_BYTES_MAX: usize = 4 << 20;
/// Age from which an encoded event may be dropped. A watcher that comes later encodes it again.
const ENCODED_AGE_MAX: Duration = Duration::from_secs(2);
/// Estimated size of an encoded event without its bytes.
const ENCODED_OVERHEAD: usize = 160;

/// A change is superseded when its resource has had this number of changes, the fewest that kube-apiserver keeps...
///
/// Upstream: cacher.defaultLowerBoundCapacity
const SUPERSEDING_CHANGES: usize = 100;
/// ...at least this long after it. Otherwise the renewals of Leases would fill the whole budget of an idle server.
const SUPERSEDED_AFTER: Duration = Duration::from_secs(300);

/// Sequence number of a change. Never reused within a resource.
pub(crate) type Seq = u64;

#[derive(Debug)]
pub(crate) struct Ring {
    slots: VecDeque<Slot>,
    by_key: ChangeIndex,
    /// Sequence number of the oldest change.
    first: Seq,
    /// Every change after this revision is included.
    floor: Revision,
    horizons: Horizons,
    change_bytes: usize,
    encoded_bytes: usize,
    /// Change and time of each encoded event, in the order in which they were made.
    encoded_order: VecDeque<(Seq, Instant)>,
    large_events: LargeEvents,
    cached: bool,
}

#[derive(Debug)]
struct Slot {
    change: Arc<Change>,
    /// In the order in which they were made.
    events: Vec<Encoded>,
}

#[derive(Debug)]
struct Encoded {
    kind: EventKind,
    format: EventFormat,
    bytes: Bytes,
}

impl Encoded {
    fn size(&self) -> usize {
        ENCODED_OVERHEAD + self.bytes.len()
    }
}

impl Ring {
    pub(crate) fn new(cached: bool) -> Ring {
        Ring {
            slots: VecDeque::new(),
            by_key: ChangeIndex::default(),
            first: 0,
            floor: Revision::ZERO,
            horizons: Horizons::default(),
            change_bytes: 0,
            encoded_bytes: 0,
            encoded_order: VecDeque::new(),
            large_events: LargeEvents::default(),
            cached,
        }
    }

    /// Drops all changes. Changes after `floor` follow.
    pub(crate) fn reset(&mut self, floor: Revision) {
        // Sequence numbers continue, so that an old position counts as dropped and never refers to a new change.
        let first = self.next();
        *self = Ring { first, floor, ..Ring::new(self.cached) };
        self.horizons.note_gap(Horizon { first, floor });
    }

    /// Notes the changes after the last reset that were dropped before they got here. It must be empty.
    pub(super) fn set_dropped(&mut self, mut dropped: Horizons) {
        assert!(self.slots.is_empty(), "dropped changes are older than all others");

        dropped.note_gap(self.horizons.get(GroupKey::ALL));
        self.floor = dropped.get(GroupKey::ALL).floor;
        self.horizons = dropped;
    }

    /// Adds a change. It is ignored if it is not after `floor`, which happens when the ring buffer was reset within its
    /// revision.
    pub(crate) fn push(&mut self, change: Arc<Change>, fields: &[IndexedField]) -> Option<Seq> {
        if change.revision <= self.floor {
            return None;
        }

        let last = self.slots.back().map_or(self.floor, |last| last.change.revision);
        assert!(change.revision >= last, "changes come in the order of revisions");

        self.drop_old_encoded(change.received);
        self.by_key.insert(&change, self.next(), fields);
        self.change_bytes += change.size(self.cached);
        self.slots.push_back(Slot { change, events: Vec::new() });
        Some(self.next() - 1)
    }

    /// Adds changes without waking watchers.
    pub(crate) fn extend(&mut self, changes: impl IntoIterator<Item = Arc<Change>>, fields: &[IndexedField]) {
        for change in changes {
            self.push(change, fields);
        }
    }

    /// Indexes the changes by other fields. `prepared` has copies of some of them that have read these already.
    pub(super) fn index_by(&mut self, fields: &[IndexedField], prepared: &BTreeMap<Seq, Arc<Change>>) {
        self.by_key = ChangeIndex::default();
        self.change_bytes = 0;
        self.horizons.forget_fields();

        for (seq, slot) in (self.first..).zip(&mut self.slots) {
            slot.change =
                prepared.get(&seq).cloned().unwrap_or_else(|| Arc::new(slot.change.without_fields()));
            self.by_key.insert(&slot.change, seq, fields);
            self.change_bytes += slot.change.size(self.cached);
        }
    }

    /// Drops the oldest changes, always whole revisions, until `bytes` are freed or all are younger than `min_age`.
    /// `fields` are the indexed fields of the resource.
    pub(crate) fn shrink(&mut self, bytes: usize, min_age: Duration, fields: &[IndexedField]) {
        let target = self.change_bytes.saturating_sub(bytes);
        let now = Instant::now();
        while let Some(Slot { change, events }) = self.slots.front() {
            let is_done = self.change_bytes <= target || change.received + min_age > now;
            // A change at `floor` is the rest of a revision that is partly dropped, and has to go too.
            if is_done && change.revision > self.floor {
                break;
            }

            self.horizons.note_dropped(change, self.first + 1, fields);
            self.by_key.remove(change, self.first, fields);
            self.floor = change.revision;
            self.change_bytes -= change.size(self.cached);
            self.encoded_bytes -= events.iter().map(Encoded::size).sum::<usize>();
            self.slots.pop_front();
            self.large_events.remove(self.first);
            self.first += 1;
        }

        spare_capacity::release(&mut self.slots);
        spare_capacity::release(&mut self.encoded_order);
    }

    /// The size of the oldest changes that are superseded. It stops counting at `bytes_max`. Time alone supersedes
    /// nothing, so a quiet resource keeps its history.
    pub(super) fn superseded_bytes(&self, bytes_max: usize) -> usize {
        let Some(superseding) = self.slots.iter().nth_back(SUPERSEDING_CHANGES - 1) else { return 0 };

        let mut bytes = 0;
        for Slot { change, .. } in &self.slots {
            if bytes >= bytes_max || change.received + SUPERSEDED_AFTER > superseding.change.received {
                break;
            }
            bytes += change.size(self.cached);
        }
        bytes
    }

    /// Removes and returns all changes, oldest first.
    pub(crate) fn drain(&mut self) -> Vec<Arc<Change>> {
        let changes = self.slots.iter().map(|slot| Arc::clone(&slot.change)).collect();
        self.reset(self.floor);
        changes
    }

    /// The change with this number, if it was not dropped.
    pub(crate) fn get(&self, seq: Seq) -> Option<&Arc<Change>> {
        Some(&self.slots[self.index(seq)?].change)
    }

    /// An encoded event of the change with this number, if it is kept, or is large and still being sent.
    pub(crate) fn encoded(&self, seq: Seq, kind: EventKind, format: &EventFormat) -> Option<Bytes> {
        let events = &self.slots[self.index(seq)?].events;
        match events.iter().find(|event| event.kind == kind && event.format == *format) {
            Some(event) => Some(event.bytes.clone()),
            None => self.large_events.get(seq, kind, format),
        }
    }

    /// Keeps an encoded event, unless its change was dropped or another watcher was faster. Returns the bytes to send.
    pub(super) fn keep_encoded(
        &mut self,
        seq: Seq,
        kind: EventKind,
        format: &EventFormat,
        bytes: Bytes,
        now: Instant,
    ) -> Bytes {
        let Some(index) = self.index(seq) else { return bytes };
        if let Some(existing) = self.encoded(seq, kind, format) {
            return existing;
        }

        let bytes = self.large_events.track(seq, kind, format, bytes);
        let event = Encoded { kind, format: format.clone(), bytes: bytes.clone() };

        self.drop_old_encoded(now);
        while self.encoded_bytes > 0 && self.encoded_bytes + event.size() > ENCODED_BYTES_MAX {
            self.drop_first_encoded();
        }

        self.encoded_bytes += event.size();
        self.encoded_order.push_back((seq, now));
        let events = &mut self.slots[index].events;
        // A plain `push` would allocate room for four events.
        events.reserve_exact(1);
        events.push(event);
        bytes
    }

    /// Drops the oldest encoded events until `bytes` are freed.
    pub(super) fn shrink_encoded(&mut self, bytes: usize) {
        let target = self.encoded_bytes.saturating_sub(bytes);
        while self.encoded_bytes > target {
            self.drop_first_encoded();
        }
    }

    /// Drops the encoded events that no watcher is likely to need.
    pub(super) fn drop_old_encoded(&mut self, now: Instant) {
        while self.encoded_order.front().is_some_and(|(_, created)| *created + ENCODED_AGE_MAX <= now) {
            self.drop_first_encoded();
        }
    }

    fn drop_first_encoded(&mut self) {
        let (seq, _) = self.encoded_order.pop_front().expect("every encoded event is in the order");
        // The event may have been dropped with its change.
        let Some(index) = self.index(seq) else { return };

        // Both lists are in the order of encoding, so the oldest event of all is the first one of its change.
        let events = &mut self.slots[index].events;
        self.encoded_bytes -= events.remove(0).size();
        events.shrink_to_fit();
    }

    fn index(&self, seq: Seq) -> Option<usize> {
        let index = usize::try_from(seq.checked_sub(self.first)?).ok()?;
        if index < self.slots.len() { Some(index) } else { None }
    }

    /// Number of the first kept change after `revision`, or of the next change if there is none.
    pub(crate) fn first_after(&self, revision: Revision) -> Seq {
        self.first + self.slots.partition_point(|slot| slot.change.revision <= revision) as u64
    }

    /// Number of the first change from `first` on that may concern a name or the value of a field, or else of the next change.
    pub(crate) fn first_concerning(&self, key: GroupKey, first: Seq) -> Seq {
        self.by_key.next(key, first).unwrap_or(self.next())
    }

    /// How far back it has every change of some objects.
    pub(crate) fn horizons(&self) -> &Horizons {
        &self.horizons
    }

    pub(super) fn shrink_horizons(&mut self) {
        self.horizons.forget_older();
    }

    /// Changes after `low` up to `high`, newest first.
    pub(crate) fn newest_first(
        &self,
        high: Revision,
        low: Revision,
    ) -> impl ExactSizeIterator<Item = &Arc<Change>> {
        let index = |revision| self.slots.partition_point(|slot| slot.change.revision <= revision);
        let start = index(low);
        let end = index(high).max(start);
        self.slots.range(start..end).rev().map(|slot| &slot.change)
    }

    /// Number of the oldest change.
    pub(crate) fn first(&self) -> Seq {
        self.first
    }

    /// Number of the next change.
    pub(crate) fn next(&self) -> Seq {
        self.first + self.slots.len() as u64
    }

    /// The lowest revision after which a watch of all objects can start.
    pub(crate) fn floor(&self) -> Revision {
        self.floor
    }

    pub(crate) fn len(&self) -> usize {
        self.slots.len()
    }

    pub(crate) fn change_bytes(&self) -> usize {
        self.change_bytes
    }

    pub(crate) fn encoded_bytes(&self) -> usize {
        self.encoded_bytes
    }
}

/// Size from which an event takes more memory than the rest of its watch.
const LARGE_BYTES: usize = 16 << 10;

/// Large encoded events that responses may still hold. A stalled client keeps its event long after the ring buffer
/// has dropped it. So later watchers must get the same bytes, not a copy each.
///
/// The large events of one resource, by the numbers of their changes. It keeps none of them alive.
#[derive(Debug, Default)]
struct LargeEvents(BTreeMap<Seq, Vec<LargeEvent>>);

#[derive(Debug)]
struct LargeEvent {
    kind: EventKind,
    format: EventFormat,
    bytes: Weak<Bytes>,
}

/// Keeps an event findable while a response holds it.
struct Holder(Arc<Bytes>);

impl AsRef<[u8]> for Holder {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl LargeEvents {
    /// Returns the same data. If it is large, [`get`](Self::get) finds it until the last clone is dropped.
    fn track(&mut self, seq: Seq, kind: EventKind, format: &EventFormat, bytes: Bytes) -> Bytes {
        if bytes.len() < LARGE_BYTES {
            return bytes;
        }

        let bytes = Arc::new(bytes);
        let events = self.0.entry(seq).or_default();
        events.retain(|event| event.bytes.strong_count() > 0);
        events.reserve_exact(1);
        events.push(LargeEvent { kind, format: format.clone(), bytes: Arc::downgrade(&bytes) });

        Bytes::from_owner(Holder(bytes))
    }

    /// An event of the change with this number, if something still holds it.
    fn get(&self, seq: Seq, kind: EventKind, format: &EventFormat) -> Option<Bytes> {
        let event = self.0.get(&seq)?.iter().find(|event| event.kind == kind && event.format == *format)?;
        Some(Bytes::from_owner(Holder(event.bytes.upgrade()?)))
    }

    /// Forgets the events of a change that was dropped.
    fn remove(&mut self, seq: Seq) {
        self.0.remove(&seq);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::Entry;
    use pintle_storage::{KeyValue, Payload};

    #[test]
    fn trimmed_ring_buffer_releases_its_slots() {
        let mut ring = Ring::new(true);
        for revision in (1..=1000).map(Revision::new) {
            let kv = KeyValue {
                key: Bytes::from_static(b"pods/a"),
                payload: Payload::Bytes(Bytes::new()),
                stale: false,
                create_revision: revision,
                mod_revision: revision,
                version: 1,
                lease: None,
            };
            ring.push(Arc::new(Change::new(revision, Some(Entry::transient(kv, 5)), None)), &[]);
        }

        ring.shrink(ring.change_bytes() / 10 * 9, Duration::ZERO, &[]);
        assert_eq!(ring.len(), 100);
        assert!(ring.slots.capacity() <= 400, "{}", ring.slots.capacity());
    }
}
