//! The changes that any response or event has shown, in the order of their resourceVersions.
//!
//! Two kinds of changes can be missing: those of writes with an unknown outcome, and deletions, whose
//! resourceVersion is only in events.

use super::object::Object;
use super::operations::{EventType, Freshness, Operations, Verb, may_be_applied};
use crate::history::{Call, CallId, Moment};
use std::collections::BTreeMap;

/// A moment, and the call that shows what was true at it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Witness {
    pub(super) at: Moment,
    pub(super) call: CallId,
}

impl Witness {
    pub(super) fn start_of(call: &Call) -> Witness {
        Witness { at: call.begun, call: call.id }
    }

    pub(super) fn end_of(call: &Call) -> Witness {
        Witness { at: call.ended, call: call.id }
    }
}

/// A resourceVersion, and the call that shows what was true at it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct VersionWitness {
    pub(super) version: u64,
    pub(super) call: CallId,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Change<'a> {
    /// For a deletion: the last content, with the resourceVersion of the deletion.
    pub(super) object: &'a Object,
    pub(super) is_deletion: bool,
    /// The first time that a client saw it.
    pub(super) seen: Witness,
}

/// The life of one UID.
#[derive(Debug)]
pub(super) struct Life<'a> {
    pub(super) first: Change<'a>,
    pub(super) last: Change<'a>,
    /// The first time that a client saw any of its changes.
    pub(super) seen: Witness,
    /// The object existed after this moment.
    pub(super) exists_after: Option<Witness>,
    /// The newest resourceVersion at which it is known to exist.
    pub(super) exists_at: VersionWitness,
}

#[derive(Debug)]
pub(super) struct Timeline<'a> {
    pub(super) operations: &'a Operations<'a>,
    pub(super) changes: BTreeMap<u64, Change<'a>>,
    /// Pairs of different changes with one resourceVersion. The first is in `changes`.
    pub(super) collisions: Vec<[Change<'a>; 2]>,
    /// By UID.
    pub(super) lives: BTreeMap<&'a str, Life<'a>>,
    /// The first version that has each token, apart from those of Pods that are ending.
    pub(super) by_token: BTreeMap<&'a str, Change<'a>>,
    by_name: BTreeMap<&'a str, Vec<Change<'a>>>,
    /// For each name, the start of the first write that may be applied, but whose version nobody has seen.
    unseen_writes: BTreeMap<&'a str, Moment>,
    /// Each change that was the newest one when it was first seen.
    newest: Vec<Change<'a>>,
}

impl<'a> Timeline<'a> {
    pub(super) fn of(operations: &'a Operations<'a>) -> Timeline<'a> {
        let mut timeline = Timeline {
            operations,
            changes: BTreeMap::new(),
            collisions: Vec::new(),
            lives: BTreeMap::new(),
            by_token: BTreeMap::new(),
            by_name: BTreeMap::new(),
            unseen_writes: BTreeMap::new(),
            newest: Vec::new(),
        };

        for change in sightings(operations) {
            timeline.add_sighting(change);
        }
        for change in timeline.changes.clone().into_values() {
            timeline.index(change);
        }
        timeline.extend_lives();
        timeline.find_unseen_writes();
        timeline
    }

    /// The changes of a name, in order.
    pub(super) fn changes_of(&self, name: &str) -> &[Change<'a>] {
        self.by_name.get(name).map_or(&[], Vec::as_slice)
    }

    /// The known change of the same name before this version.
    pub(super) fn previous(&self, object: &Object) -> Option<&Change<'a>> {
        let changes = self.changes_of(&object.name);

        changes[..changes.partition_point(|change| change.object.version < object.version)].last()
    }

    /// Whether a new version may have the content of the one before it, and has.
    pub(super) fn is_rewrite(&self, object: &Object) -> bool {
        let has_same_content = |previous: &Change<'_>| {
            !previous.is_deletion && *object == Object { version: object.version, ..previous.object.clone() }
        };

        self.operations.has_rewrites && self.previous(object).is_some_and(has_same_content)
    }

    /// The known changes of the same name after this version.
    pub(super) fn later(&self, object: &Object) -> &[Change<'a>] {
        let changes = self.changes_of(&object.name);

        &changes[changes.partition_point(|change| change.object.version <= object.version)..]
    }

    /// The newest change of any name that a client had seen before the moment.
    pub(super) fn newest_before(&self, moment: Moment) -> Option<&Change<'a>> {
        self.newest[..self.newest.partition_point(|change| change.seen.at < moment)].last()
    }

    /// Whether a version of the name that is missing here may have been written before the moment.
    pub(super) fn may_have_gap(&self, name: &str, before: Moment) -> bool {
        self.unseen_writes.get(name).is_some_and(|begun| *begun < before)
    }

    /// Whether the token is of a write that may be applied, but whose version is missing here.
    pub(super) fn is_unseen(&self, token: &str) -> bool {
        let write = self.operations.writes.get(token);

        write.is_some_and(|write| may_be_applied(write.call)) && !self.by_token.contains_key(token)
    }

    /// Sightings come in the order of time.
    fn add_sighting(&mut self, change: Change<'a>) {
        let version = change.object.version;
        let first = *self.changes.entry(version).or_insert(change);

        if first.object != change.object || first.is_deletion != change.is_deletion {
            self.collisions.push([first, change]);
        }
        if self.newest.last().is_none_or(|newest| newest.object.version < version) {
            self.newest.push(change);
        }
    }

    /// Changes come in the order of their resourceVersions.
    fn index(&mut self, change: Change<'a>) {
        let object = change.object;
        let version = object.version.saturating_sub(u64::from(change.is_deletion));
        let exists_at = VersionWitness { version, call: change.seen.call };
        let new = Life { first: change, last: change, seen: change.seen, exists_after: None, exists_at };

        let life = self.lives.entry(&object.uid).or_insert(new);
        life.last = change;
        life.seen = life.seen.min(change.seen);
        life.exists_at = exists_at;

        self.by_name.entry(&object.name).or_default().push(change);
        if !change.is_deletion && !object.is_ending {
            self.by_token.entry(&object.write).or_insert(change);
        }
    }

    /// An object exists after the start of each linearizable request that finds it.
    fn extend_lives(&mut self) {
        let operations = self.operations;
        let mut found: Vec<(&str, &Call)> = Vec::new();

        for (token, change) in &self.by_token {
            found.extend(operations.writes.get(*token).map(|write| (change.object.uid.as_str(), write.call)));
        }
        for delete in &operations.deletes {
            found.extend(delete.deleted_uid.as_deref().map(|uid| (uid, delete.call)));
        }
        found.extend(operations.gets.iter().map(|get| (get.object.uid.as_str(), get.call)));

        for list in &operations.lists {
            let exists_at = VersionWitness { version: list.version, call: list.pages[0].id };

            for item in &list.items {
                if list.freshness == Freshness::Latest {
                    found.push((&item.uid, list.pages[0]));
                }
                if let Some(life) = self.lives.get_mut(item.uid.as_str()) {
                    life.exists_at = life.exists_at.max(exists_at);
                }
            }
        }

        for (uid, call) in found {
            if let Some(life) = self.lives.get_mut(uid) {
                life.exists_after = life.exists_after.max(Some(Witness::start_of(call)));
            }
        }
    }

    fn find_unseen_writes(&mut self) {
        for (token, write) in &self.operations.writes {
            // The only known version with this token may be a rewrite of the one that the write has made.
            let has_no_result =
                write.call.is_unknown() || (write.verb == Verb::Bind && may_be_applied(write.call));
            let may_be_rewritten = self.operations.has_rewrites && has_no_result;

            if self.is_unseen(token) || may_be_rewritten {
                let begun = self.unseen_writes.entry(&write.name).or_insert(write.call.begun);
                *begun = write.call.begun.min(*begun);
            }
        }
    }
}

/// Each time that a client saw a change, in the order of time.
fn sightings<'a>(operations: &'a Operations<'a>) -> Vec<Change<'a>> {
    let version = |object: &'a Object, seen| Change { object, is_deletion: false, seen };
    let mut sightings = Vec::new();

    for write in operations.writes.values() {
        sightings.extend(write.result.iter().map(|object| version(object, Witness::end_of(write.call))));
    }
    for delete in &operations.collection_deletes {
        sightings.extend(
            delete.listed.iter().flatten().map(|object| version(object, Witness::end_of(delete.call))),
        );
    }
    for get in &operations.gets {
        sightings.push(version(&get.object, Witness::end_of(get.call)));
    }
    for list in &operations.lists {
        let seen = Witness { at: list.ended, call: list.pages[0].id };
        sightings.extend(list.items.iter().map(|object| version(object, seen)));
    }

    for watch in &operations.watches {
        for event in &watch.events {
            let Some((event_type, object)) = &event.change else { continue };
            let is_deletion = *event_type == EventType::Deleted;
            let seen = Witness { at: event.received, call: watch.call.id };

            // DELETED may also stand for a write that moves the object out of the selection.
            if !is_deletion || !watch.selector.depends_on_content() {
                sightings.push(Change { object, is_deletion, seen });
            }
        }
    }

    sightings.sort_by_key(|change| change.seen);
    sightings
}

/// What is known of the end of each object, by UID, also if no event has shown its deletion.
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
