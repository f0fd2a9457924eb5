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
mod evidence;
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
use crate::violation::{Evidence, Violation};
use operations::Operations;
use timeline::Timeline;

pub(crate) use kind::Kind;
pub(super) use load::run;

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

    evidence::count(&Timeline::of(&operations), &recording.options)
}
