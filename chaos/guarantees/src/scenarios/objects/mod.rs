//! Writes, reads, lists and watches of a few ConfigMaps.
//!
//! ```text
//! load --> recording --> operations --> timeline of the changes that anybody has seen --> checks
//! ```
//!
//! Each write stores a token of its own, so each version of an object names the request that made it.
//! resourceVersions give the order, so no check searches for one. No single watch is trusted, and the
//! timeline may have gaps.
//!
//! Limits:
//! - resourceVersions are compared as numbers, so a restore of the storage is reported as lost writes.
//! - Nothing else may write to the ConfigMaps. An annotation by a controller looks like a write that was
//!   applied twice. So does an empty patch that stores the object again, as after a change of the encryption
//!   key.
//! - A repeat that changes nothing can't be seen, such as a merge patch twice in a row.
//! - These lost events are not reported: a bookmark, an event of a foreign object, and the last event before
//!   the server ends a watch, which the next watch delivers.

mod checks;
mod draft;
mod load;
mod object;
mod operations;
#[cfg(test)]
mod tests;
mod timeline;

use crate::history::Recording;
use crate::violation::{Evidence, Guarantee, Violation};
use operations::Operations;
use timeline::Timeline;

pub(super) use load::run;

pub(super) fn check(recording: &Recording) -> Vec<Violation> {
    let operations = Operations::of(recording);

    checks::all(&Timeline::of(&operations))
}

pub(super) fn evidence(recording: &Recording) -> Vec<Evidence> {
    let operations = Operations::of(recording);
    let stored = operations.writes.values().filter(|write| write.result.is_some()).count();
    let sent =
        operations.writes.values().filter(|write| write.call.code().is_some() || write.call.is_unknown());
    let lists = operations.lists.iter().filter(|list| list.is_complete && !list.items.is_empty());
    let events =
        operations.watches.iter().flat_map(|watch| &watch.events).filter(|event| event.change.is_some());

    // If nothing was ever stored, rejected writes prove nothing.
    let sent = if stored == 0 { 0 } else { sent.count() };

    vec![
        Evidence {
            guarantee: Guarantee::LinearizableWrites,
            count: stored + operations.gets.len(),
            unit: "acknowledged writes and gets",
        },
        Evidence { guarantee: Guarantee::WritesApplyOnce, count: sent, unit: "writes" },
        Evidence { guarantee: Guarantee::ConsistentLists, count: lists.count(), unit: "lists" },
        Evidence { guarantee: Guarantee::CompleteWatches, count: events.count(), unit: "events" },
    ]
}
