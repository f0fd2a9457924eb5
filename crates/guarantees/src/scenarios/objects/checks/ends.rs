//! What is known of the end of each object, also if no event has shown its deletion.

use crate::scenarios::objects::timeline::{Timeline, VersionWitness, Witness};
use std::collections::BTreeMap;

/// By UID.
#[derive(Debug, Default)]
pub(super) struct Ends<'a> {
    /// The first moment at which the object is known to be gone.
    pub(super) moments: BTreeMap<&'a str, Witness>,
    /// The oldest resourceVersion at which it is known to be gone.
    pub(super) versions: BTreeMap<&'a str, VersionWitness>,
}

impl<'a> Ends<'a> {
    /// The ends that deletes, events and newer objects with the same name show.
    pub(super) fn of(timeline: &Timeline<'a>) -> Ends<'a> {
        let operations = timeline.operations;
        let mut ends = Ends::default();

        for delete in &operations.deletes {
            if let Some(uid) = &delete.deleted_uid {
                ends.add(uid, Witness::end_of(delete.call));
            }
        }
        for delete in &operations.collection_deletes {
            for object in delete.listed.iter().flatten() {
                ends.add(&object.uid, Witness::end_of(delete.call));
            }
        }

        for (uid, life) in &timeline.lives {
            if life.last.is_deletion {
                ends.add_at(uid, life.last.seen, life.last.object.version);
            } else if let Some(successor) = timeline.later(life.last.object).first() {
                ends.add_at(uid, successor.seen, successor.object.version);
            }
        }
        ends
    }

    pub(super) fn add(&mut self, uid: &'a str, witness: Witness) {
        let first = self.moments.entry(uid).or_insert(witness);
        *first = witness.min(*first);
    }

    pub(super) fn add_at(&mut self, uid: &'a str, witness: Witness, version: u64) {
        self.add(uid, witness);

        let witness = VersionWitness { version, call: witness.call };
        let oldest = self.versions.entry(uid).or_insert(witness);
        *oldest = witness.min(*oldest);
    }
}
