//! Replicated lease state: ids, times to live, keys. The leader decides by its clock when a lease expires, and proposes
//! its revocation.

use crate::key_index::{Checkpoint, KeyMap, LeaseRecord, PackedKey};
use bytes::Bytes;
use pintle_wire::pintle::command::{CheckpointedLease, LeaseCheckpoint};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::RangeInclusive;

/// One lease.
#[derive(Clone, Debug)]
pub struct Lease {
    /// Time to live in seconds.
    pub ttl: i64,
    /// The last checkpoint, if there is one.
    pub checkpoint: Option<Checkpoint>,
    /// Attached keys.
    pub keys: KeyMap<()>,
    /// Number of the grant on this member.
    pub grant: u64,
}

/// One lease without its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrantedLease {
    /// The lease.
    pub lease: LeaseRecord,
    /// Number of the grant, which distinguishes it from an earlier lease with the same id on the same member.
    pub grant: u64,
}

/// All leases.
#[derive(Clone, Debug, Default)]
pub struct Leases {
    by_id: BTreeMap<i64, Lease>,
    /// Number of the last grant.
    granted: u64,
}

impl Leases {
    /// Adds a lease; `false` when the id exists.
    pub fn grant(&mut self, lease: LeaseRecord) -> bool {
        let Entry::Vacant(vacant) = self.by_id.entry(lease.id) else { return false };

        self.granted += 1;
        let LeaseRecord { ttl, checkpoint, .. } = lease;
        vacant.insert(Lease { ttl, checkpoint, keys: KeyMap::default(), grant: self.granted });
        true
    }

    /// Sets the remaining times to live from which a new leader continues.
    pub fn checkpoint(&mut self, command: &LeaseCheckpoint) {
        for CheckpointedLease { id, remaining_millis, previous } in &command.leases {
            let Some(lease) = self.by_id.get_mut(id) else { continue };

            // Otherwise the lease was renewed or granted again after the leader had read its clock, and would end too
            // early.
            let follows_last = lease.checkpoint.is_some_and(|last| last.number == *previous);
            if follows_last || *remaining_millis == 0 {
                let number = command.number;
                let remaining_millis = *remaining_millis;
                lease.checkpoint = Some(Checkpoint { number, remaining_millis });
            }
        }
    }

    /// Detaches the keys of a lease; `None` when it does not exist.
    pub fn take_keys(&mut self, id: i64) -> Option<KeyMap<()>> {
        self.by_id.get_mut(&id).map(|lease| std::mem::take(&mut lease.keys))
    }

    /// Removes a lease with its keys.
    pub fn remove(&mut self, id: i64) -> Option<Lease> {
        self.by_id.remove(&id)
    }

    /// Number of leases.
    pub fn count(&self) -> usize {
        self.by_id.len()
    }

    /// Number of leases with these IDs.
    pub fn count_in(&self, ids: RangeInclusive<i64>) -> usize {
        self.by_id.range(ids).count()
    }

    /// All leases with their keys, by ID.
    pub fn all(&self) -> impl Iterator<Item = &Lease> {
        self.by_id.values()
    }

    /// The lease of this id.
    pub fn get(&self, id: i64) -> Option<&Lease> {
        self.by_id.get(&id)
    }

    /// The lease of this id without its keys.
    pub fn granted(&self, id: i64) -> Option<GrantedLease> {
        self.get(id).map(|lease| lease.granted(id))
    }

    /// All of them without their keys, by id.
    pub fn all_granted(&self) -> impl Iterator<Item = GrantedLease> {
        self.by_id.iter().map(|(id, lease)| lease.granted(*id))
    }

    /// Attaches a key to another lease; 0 is none.
    pub fn reattach(&mut self, key: &[u8], from: i64, to: i64) {
        if from == to {
            return;
        }

        if let Some(lease) = self.by_id.get_mut(&from) {
            lease.keys.remove(key);
        }
        if let Some(lease) = self.by_id.get_mut(&to) {
            lease.keys.insert(key, ());
        }
    }
}

impl Lease {
    /// Attached keys, in order.
    pub fn attached(&self) -> Vec<Bytes> {
        self.keys.keys().map(PackedKey::to_bytes).collect()
    }

    fn granted(&self, id: i64) -> GrantedLease {
        let Lease { ttl, checkpoint, grant, .. } = *self;
        GrantedLease { lease: LeaseRecord { id, ttl, checkpoint }, grant }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn set(leases: &mut Leases, number: u64, remaining_millis: u64, previous: u64) -> Duration {
        let lease = CheckpointedLease { id: 7, remaining_millis, previous };
        leases.checkpoint(&LeaseCheckpoint { number, leases: vec![lease] });
        leases.granted(7).unwrap().lease.remaining()
    }

    const GRANTED: Duration = Duration::from_secs(60);

    #[test]
    fn a_checkpoint_applies_only_after_the_one_that_it_names() {
        let mut leases = Leases::default();
        leases.grant(LeaseRecord::new(7, 60));

        assert_eq!(set(&mut leases, 1, 40_000, 0), GRANTED, "there is none before it");
        assert_eq!(set(&mut leases, 2, 0, 0), GRANTED);
        assert_eq!(set(&mut leases, 3, 40_000, 2), Duration::from_secs(40));
        assert_eq!(set(&mut leases, 4, 0, 0), GRANTED, "it was renewed");
        assert_eq!(set(&mut leases, 5, 20_000, 3), GRANTED, "the leader did not know of the renewal");

        leases.remove(7);
        leases.grant(LeaseRecord::new(7, 60));
        assert_eq!(set(&mut leases, 6, 20_000, 4), GRANTED, "it was granted again");
    }
}
