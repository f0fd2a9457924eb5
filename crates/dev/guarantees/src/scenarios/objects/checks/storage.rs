//! Lists, watches and objects are exactly what the history of storage says.
//!
//! The other checks must allow for changes that no client has seen. With the history of storage there are none, so
//! each list and watch has one correct content. These checks are also stricter than kube-apiserver in two ways: every
//! list is sorted by key, and only a compaction is a reason for a 410.

use super::{lists, watches};
use crate::history::{self, Call, Recording, StorageHistory, WatchEnd};
use crate::scenarios::objects::kind::{Kind, Scope};
use crate::scenarios::objects::object::{Object, ends_initial_events, is_own};
use crate::scenarios::objects::operations::{EventType, List, Watch};
use crate::scenarios::objects::selector::Selector;
use crate::scenarios::objects::timeline::Timeline;
use crate::violation::Guarantee::{CompleteWatches, LinearizableWrites, NoNeedlessExpiry};
use crate::violation::Violation;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

pub(in crate::scenarios::objects) fn check(
    timeline: &Timeline<'_>,
    recording: &Recording,
    storage: &StorageHistory,
) -> Vec<Violation> {
    let operations = timeline.operations;
    let stored = Stored::new(storage, operations.kind);
    let mut violations = Vec::new();

    // These include the result of each acknowledged write.
    let collisions = timeline.collisions.iter().map(|[_, second]| second);
    for change in timeline.changes.values().chain(collisions) {
        if !change.is_deletion && !stored.has(change.object, &Selector::default()) {
            let message = format!("A client got {:?}, which was never stored.", change.object);
            violations.push(Violation::new(LinearizableWrites, message, [change.seen.call]));
        }
    }

    for list in operations.lists.iter().chain(&operations.metadata_lists) {
        violations.extend(lists::check_version(timeline, list).and_then(|()| stored.check_list(list)).err());
    }
    for read in operations.past_reads.iter().filter(|read| read.call.code() == Some(410)) {
        violations.extend(stored.check_expiry(read.call, read.version).err());
    }

    for watch in operations.watches.iter().chain(&operations.metadata_watches) {
        violations.extend(stored.check_watch(watch).err());
    }
    for (call, watch) in recording.watches_of(operations.kind.scenario()) {
        if let Err(fault) = stored.check_stream(call, watch) {
            violations.push(Violation::new(CompleteWatches, format!("A watch {fault}."), [call.id]));
        }
    }
    violations
}

/// The history of the objects of one scenario.
struct Stored {
    kind: Kind,
    /// By resourceVersion.
    changes: BTreeMap<u64, Change>,
    revision: u64,
    compacted: u64,
}

/// An object before and after a write; `None` if it does not exist then.
struct Change {
    name: String,
    old: Option<Object>,
    new: Option<Object>,
}

impl Stored {
    fn new(storage: &StorageHistory, kind: Kind) -> Stored {
        let mut objects = BTreeMap::new();
        let mut changes = BTreeMap::new();

        for change in &storage.changes {
            if change.resource != kind.plural() || !is_own(&change.name) {
                continue;
            }

            let new = change.object.clone().and_then(|mut object| {
                object["metadata"]["resourceVersion"] = change.revision.to_string().into();
                Object::parse(kind, &object)
            });
            let old = objects.insert(&change.name, new.clone()).flatten();
            changes.insert(change.revision, Change { name: change.name.clone(), old, new });
        }
        Stored { kind, changes, revision: storage.revision, compacted: storage.compacted }
    }

    /// The object as a client with this selector gets it.
    fn served(&self, object: &Object, selector: &Selector) -> Object {
        if selector.is_only_metadata { object.clone().only_metadata(self.kind) } else { object.clone() }
    }

    /// Whether this version of the object, which a client with this selector has got, was ever stored.
    fn has(&self, object: &Object, selector: &Selector) -> bool {
        let stored = self.changes.get(&object.version).and_then(|change| change.new.as_ref());

        stored.is_some_and(|stored| self.served(stored, selector) == *object)
    }

    /// The selected objects at a resourceVersion, sorted by key.
    fn state(&self, version: u64, selector: &Selector) -> Vec<Object> {
        let mut objects = BTreeMap::new();
        for (_, change) in self.changes.range(..=version) {
            objects.insert(key(&change.name), &change.new);
        }

        let selected = objects.into_values().flatten().filter(|object| selector.matches(object));
        selected.map(|object| self.served(object, selector)).collect()
    }

    /// The events after the start of the watch, up to the resourceVersion that it has reached.
    fn events(&self, watch: &Watch<'_>) -> Vec<(EventType, Object)> {
        let is_selected = |object: &&Object| watch.selector.matches(object);
        let mut events = Vec::new();

        for (version, change) in self.changes.range(watch.start + 1..watch.position() + 1) {
            let old = change.old.as_ref().filter(is_selected);
            let new = change.new.as_ref().filter(is_selected);

            let (event_type, object) = match (old, new) {
                (None, None) => continue,
                (None, Some(new)) => (EventType::Added, new),
                (Some(_), Some(new)) => (EventType::Modified, new),
                // It has the last content that the selectors matched, with the resourceVersion of the change.
                (Some(old), None) => (EventType::Deleted, old),
            };
            events.push((event_type, Object { version: *version, ..self.served(object, &watch.selector) }));
        }
        events
    }

    fn check_list(&self, list: &List<'_>) -> Result<(), Violation> {
        if list.version > self.revision {
            return Err(lists::report(list, &format!("is newer than storage at {}", self.revision), &[]));
        }

        let mut items: Vec<Object> = list.items.iter().map(|item| Object::clone(item)).collect();
        // The initial events of a streaming list may come in any order.
        if list.pages[0].parameter("watch").is_some() {
            items.sort_by(|one, other| key(&one.name).cmp(&key(&other.name)));
        }

        let mut expected = self.state(list.version, &list.selector);
        if !list.is_complete {
            expected.truncate(items.len());
        }
        compare(&items, &expected).map_err(|fault| lists::report(list, &fault, &[]))
    }

    fn check_watch(&self, watch: &Watch<'_>) -> Result<(), Violation> {
        let mut position = watch.start;
        for event in &watch.events {
            watches::check_order(watch, position, event)?;
            position = event.version;
        }
        if position > self.revision {
            let fault = format!("reached {position}, which is newer than storage at {}", self.revision);
            return Err(watches::report(watch, &fault, &[]));
        }

        let changes = watch.events.iter().filter_map(|event| event.change.as_ref());
        let events: Vec<_> =
            changes.map(|(event_type, object)| (*event_type, Object::clone(object))).collect();
        compare(&events, &self.events(watch)).map_err(|fault| watches::report(watch, &fault, &[]))?;

        if watch.expired.is_some() { self.check_expiry(watch.call, position) } else { Ok(()) }
    }

    /// Checks a call that got a 410 for this resourceVersion.
    fn check_expiry(&self, call: &Call, version: u64) -> Result<(), Violation> {
        if version < self.compacted {
            return Ok(());
        }

        let message = format!(
            "A request got a 410 for resourceVersion {version}, but only revisions before {} are compacted.",
            self.compacted
        );
        Err(Violation::new(NoNeedlessExpiry, message, [call.id]))
    }

    /// Checks what a parsed watch no longer shows: its error, and each of its initial events, even if the stream
    /// broke before their end.
    fn check_stream(&self, call: &Call, watch: &history::Watch) -> Result<(), String> {
        let selector = Selector::of(call);
        let mut is_initial = call.parameter("sendInitialEvents").is_some();
        let mut names = BTreeSet::new();

        for (index, event) in watch.events.iter().enumerate() {
            let event: Value = serde_json::from_slice(&event.line).unwrap_or_default();
            let event_type = &event["type"];
            let object = &event["object"];

            if event_type == "ERROR" && (object["code"] != 410 || object["reason"] != "Expired") {
                return Err(format!("ended with the error {object}"));
            }
            let is_the_end = index + 1 == watch.events.len() && watch.end != WatchEnd::Closed;
            if event_type == "ERROR" && !is_the_end {
                return Err("did not end after its ERROR event".to_owned());
            }

            is_initial &= !ends_initial_events(object);
            if !is_initial {
                continue;
            }

            if event_type == "BOOKMARK" {
                return Err("sent a bookmark among its initial events".to_owned());
            }
            let Some(object) = Object::parse(self.kind, object) else { continue };

            let is_deletion = event_type == "DELETED";
            let is_known =
                if is_deletion { names.remove(&object.name) } else { !names.insert(object.name.clone()) };
            if is_known == (event_type == "ADDED") {
                return Err(format!(
                    "sent the wrong type {event_type} for {} in its initial events",
                    object.name
                ));
            }
            if !is_deletion && !self.has(&object, &selector) {
                return Err(format!("sent {object:?} in its initial events, which was never stored"));
            }
        }
        Ok(())
    }
}

/// Sorts like the key in storage, `NAMESPACE/NAME`. There the second namespace comes first, because `-` sorts
/// before `/`.
fn key(name: &str) -> (bool, &str) {
    (Scope::containing(name) == Scope::First, name)
}

/// Describes the first difference.
fn compare<T: Debug + PartialEq>(received: &[T], expected: &[T]) -> Result<(), String> {
    if received == expected {
        return Ok(());
    }

    let index = received.iter().zip(expected).take_while(|(received, expected)| received == expected).count();
    Err(format!(
        "has {} entries, and storage has {}: the entry {index} is {:?} instead of {:?}",
        received.len(),
        expected.len(),
        received.get(index),
        expected.get(index)
    ))
}
