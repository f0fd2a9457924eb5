//! Cache of records that were read. Evicts the oldest ones, except those that were used again (second chance).

use crate::key_index::{ChangeId, Record};
use std::collections::{HashMap, HashSet, VecDeque};
use std::hash::{BuildHasherDefault, Hasher};

/// Memory overhead of a record in bytes.
const OVERHEAD: usize = 160;
/// A record larger than this fraction of the cache is not cached.
const PART: usize = 8;

/// Records by change id.
#[derive(Debug)]
pub(super) struct Cache {
    slots: HashMap<ChangeId, Slot, BuildHasherDefault<ChangeIdHasher>>,
    /// Oldest first. May contain removed records.
    order: VecDeque<ChangeId>,
    bytes: usize,
    bytes_max: usize,
}

#[derive(Debug)]
struct Slot {
    record: Record,
    used: bool,
}

impl Cache {
    pub(super) fn new(bytes_max: usize) -> Cache {
        Cache { slots: HashMap::default(), order: VecDeque::new(), bytes: 0, bytes_max }
    }

    pub(super) fn get(&mut self, at: ChangeId) -> Option<Record> {
        let slot = self.slots.get_mut(&at)?;
        slot.used = true;
        Some(slot.record.clone())
    }

    pub(super) fn insert(&mut self, record: Record) {
        let at = record.version.at;
        let size = size(&record);
        if size > self.bytes_max / PART || self.slots.contains_key(&at) {
            return;
        }

        self.slots.insert(at, Slot { record, used: false });
        self.order.push_back(at);
        self.bytes += size;

        while self.bytes > self.bytes_max {
            let Some(oldest) = self.order.pop_front() else { break };
            match self.slots.get_mut(&oldest) {
                Some(slot) if slot.used => {
                    slot.used = false;
                    self.order.push_back(oldest);
                }
                _ => self.remove(oldest),
            }
        }
    }

    pub(super) fn remove(&mut self, at: ChangeId) {
        if let Some(slot) = self.slots.remove(&at) {
            self.bytes -= size(&slot.record);
        }

        // `order` is cleaned only when most of it is stale, so that a removal takes constant time on average. A record
        // that was removed and inserted again is in it twice.
        if self.order.len() > 2 * self.slots.len() + 64 {
            let mut seen: HashSet<ChangeId, BuildHasherDefault<ChangeIdHasher>> = HashSet::default();
            self.order.retain(|at| self.slots.contains_key(at) && seen.insert(*at));
        }
    }
}

fn size(record: &Record) -> usize {
    record.key.len() + record.value.len() + OVERHEAD
}

/// Fast hash for change ids, which clients can't choose.
#[derive(Default)]
struct ChangeIdHasher(u64);

impl Hasher for ChangeIdHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|byte| self.write_u64((*byte).into()));
    }

    fn write_u32(&mut self, number: u32) {
        self.write_u64(number.into());
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = (self.0.rotate_left(5) ^ number).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        self.0 ^= self.0 >> 32;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key_index::Version;
    use bytes::Bytes;

    fn record(revision: u64) -> Record {
        let version = Version { at: ChangeId { revision, sub: 0 }, created: revision, version: 1, lease: 0 };
        Record { key: Bytes::from_static(b"k"), value: Bytes::from(vec![1; 839]), version }
    }

    #[test]
    fn used_records_stay_and_the_limit_holds() {
        let mut cache = Cache::new(10_000);
        for revision in 1..100 {
            cache.insert(record(revision));
            assert!(cache.get(ChangeId { revision: 1, sub: 0 }).is_some(), "{revision}");
            assert!(cache.bytes <= 10_000 && cache.order.len() <= 2 * cache.slots.len() + 64);
        }
        assert_eq!(cache.slots.len(), 10);

        for revision in 1..100 {
            cache.remove(ChangeId { revision, sub: 0 });
        }
        assert_eq!((cache.bytes, cache.slots.len()), (0, 0));
    }
}
