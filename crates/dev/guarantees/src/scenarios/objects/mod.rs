//! Writes, reads, lists and watches of one kind: ConfigMaps, Pods or custom resources.
//!
//! ```text
//! load --> recording --> operations --> timeline of the changes that anybody has seen --> checks
//! ```
//!
//! Each write stores a token of its own, so each version of an object names the request that made it.
//! resourceVersions give the order, so no check searches for one. No single watch is trusted, and the
//! timeline may have gaps. A caller who can read storage closes them with `checks/storage.rs`.
//!
//! Limits:
//! - resourceVersions are compared as numbers, so a restore of the storage is reported as lost writes.
//! - Nothing else may write to the objects. An annotation by a controller looks like a write that was
//!   applied twice. So does a rewrite after a change of the encryption key, unless `Options::has_rewrites` is set.
//! - A Pod that is terminating or has failed may change without a write, and any Pod may be deleted.
//! - A repeat that changes nothing can't be seen, such as a merge patch twice in a row.
//! - These lost events are not reported: a bookmark, an event of a foreign object, and the last event before
//!   the server ends a watch, which the next watch delivers.

mod checks;
mod draft;
mod kind;
mod load;
mod object;
mod operations;
mod selector;
#[cfg(test)]
mod tests;
mod timeline;

pub use object::is_resting;

use crate::history::{Recording, StorageHistory};
use crate::options::Options;
use crate::violation::Guarantee::{
    CompleteWatches, ConsistentLists, IntactObjects, LinearizableWrites, NoNeedlessExpiry, WritesApplyOnce,
};
use crate::violation::{Evidence, Guarantee, Violation};
use operations::{List, Operations, Verb, Watch};
use selector::Requirement;
use timeline::Timeline;

pub(crate) use kind::Kind;
pub(super) use load::run;

/// Number of objects above which Pintle serves a label selector from an index.
const MANY: usize = 128;

pub(super) fn check(recording: &Recording, kind: Kind) -> Vec<Violation> {
    let operations = Operations::of(recording, kind);

    checks::all(&Timeline::of(&operations), &recording.options)
}

pub(super) fn check_against_storage(
    recording: &Recording,
    storage: &StorageHistory,
    kind: Kind,
) -> Vec<Violation> {
    let operations = Operations::of(recording, kind);

    checks::storage::check(&Timeline::of(&operations), recording, storage)
}

pub(super) fn evidence(recording: &Recording, kind: Kind) -> Vec<Evidence> {
    let operations = Operations::of(recording, kind);

    count_evidence(&Timeline::of(&operations), &recording.options)
}

type Count = (Guarantee, usize, &'static str);

/// Counts the observations that could have shown a violation.
fn count_evidence(timeline: &Timeline<'_>, options: &Options) -> Vec<Evidence> {
    let operations = timeline.operations;
    let mut counts = Vec::from(of_all_kinds(timeline));

    match operations.kind {
        Kind::ConfigMap => {}
        Kind::Pod => counts.extend(of_pods(timeline)),
        Kind::Custom => counts.push((CompleteWatches, operations.crd_changes, "changes of the CRD")),
    }
    if operations.kind.has_protobuf() {
        counts.push((IntactObjects, operations.received.protobuf_objects, "objects in protobuf"));
    }

    if options.resting_objects > MANY {
        counts.extend(of_many_objects(timeline));
    }
    if options.max_object_bytes > 0 {
        let large = timeline.changes.values().filter(|change| !change.object.padding.is_empty());
        counts.push((IntactObjects, large.count(), "large objects"));
    }
    if let Some(history) = options.watch_history {
        counts.push((NoNeedlessExpiry, checks::recent_reads(timeline, history), "watches and pages"));
    }

    counts.into_iter().map(|(guarantee, count, unit)| Evidence { guarantee, count, unit }).collect()
}

fn of_all_kinds(timeline: &Timeline<'_>) -> [Count; 5] {
    let operations = timeline.operations;
    let [acknowledged_unit, writes_unit, lists_unit, events_unit] = match operations.kind {
        Kind::ConfigMap => ["acknowledged writes and gets", "writes", "lists", "events"],
        Kind::Pod => ["writes and gets of Pods", "writes of Pods", "lists of Pods", "events of Pods"],
        Kind::Custom => [
            "writes and gets of custom resources",
            "writes of custom resources",
            "lists of custom resources",
            "events of custom resources",
        ],
    };

    let stored = operations.writes.values().filter(|write| write.result.is_some()).count();
    let sent =
        operations.writes.values().filter(|write| write.call.code().is_some() || write.call.is_unknown());
    // If nothing was ever stored, rejected writes prove nothing.
    let sent = if stored == 0 { 0 } else { sent.count() };

    [
        (LinearizableWrites, stored + operations.gets.len(), acknowledged_unit),
        (WritesApplyOnce, sent, writes_unit),
        (ConsistentLists, lists(timeline, |_| true), lists_unit),
        (CompleteWatches, events(timeline, |_| true), events_unit),
        (IntactObjects, operations.received.objects, "objects"),
    ]
}

fn of_pods(timeline: &Timeline<'_>) -> [Count; 3] {
    let writes = timeline.operations.writes.values();
    let bindings = writes.filter(|write| write.verb == Verb::Bind && write.call.is_acknowledged());

    [
        (LinearizableWrites, bindings.count(), "bindings"),
        (ConsistentLists, lists(timeline, |list| list.selector.node.is_some()), "lists by node"),
        (CompleteWatches, events(timeline, |watch| watch.selector.node.is_some()), "events by node"),
    ]
}

fn of_many_objects(timeline: &Timeline<'_>) -> [Count; 2] {
    let resting = timeline.lives.values().filter(|life| is_resting(&life.first.object.name));
    let mut created: Vec<u64> = resting.map(|life| life.first.object.version).collect();
    created.sort();

    let is_indexed = |list: &List<'_>| {
        matches!(list.selector.color, Some(Requirement::Is(_) | Requirement::In(_)))
            && created.get(MANY).is_some_and(|version| *version <= list.version)
    };
    [
        (ConsistentLists, lists(timeline, is_indexed), "lists by label among many objects"),
        (ConsistentLists, lists(timeline, |list| list.items.len() > MANY), "lists of many objects"),
    ]
}

fn lists(timeline: &Timeline<'_>, is_counted: impl Fn(&List<'_>) -> bool) -> usize {
    let lists = timeline.operations.lists.iter();

    lists.filter(|list| list.is_complete && !list.items.is_empty() && is_counted(list)).count()
}

fn events(timeline: &Timeline<'_>, is_counted: impl Fn(&Watch<'_>) -> bool) -> usize {
    let watches = timeline.operations.watches.iter().filter(|watch| is_counted(watch));

    watches.flat_map(|watch| &watch.events).filter(|event| event.change.is_some()).count()
}
