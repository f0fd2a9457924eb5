//! Checks of all guarantees. The events of the first watch define the history; all other observations must agree
//! with it.
//!
//! ```text
//! revisions  the first watch has no gaps, and ends in the final state     watches  all others deliver the same
//! calls      operations on single keys are linearizable (with `resolve`)  reads    have the state of their revision
//! leases     expire, but not early                                        here     transactions, and rights of users
//! ```

mod calls;
mod leases;
mod reads;
mod resolve;
mod revisions;
#[cfg(test)]
mod tests;
mod watches;

pub use revisions::Revisions;

use crate::keys::{ALL, LEASED};
use crate::observations::{Access, Keys, WatchEvent, Watched, Written, keys_of};
use crate::records::Records;
use pintle_storage::{Error, KeyRange, RangeRequest, Storage};

/// Revision of a new cluster.
pub const FIRST_REVISION: u64 = 1;

/// Final state of the storage.
#[derive(Debug, Default)]
pub struct FinalState {
    /// The last revision.
    pub revision: u64,
    /// No later revision was compacted.
    pub compacted: u64,
    /// All keys at the last revision.
    pub keys: Keys,
}

impl FinalState {
    /// Reads it from a storage that was compacted no further than `compacted`.
    ///
    /// # Errors
    /// Those of the read.
    pub async fn read(storage: &dyn Storage, compacted: u64) -> Result<FinalState, Error> {
        let response = storage.range(RangeRequest::new(KeyRange::prefix(ALL))).await?;
        Ok(FinalState { revision: response.revision.get(), compacted, keys: keys_of(&response) })
    }

    /// Whether a key with a lease is left.
    pub fn has_leased_keys(&self) -> bool {
        self.keys.keys().any(|key| key.starts_with(LEASED.as_bytes()))
    }
}

/// Result of the checks.
#[derive(Debug, Default)]
pub struct Checked {
    /// Violations.
    pub violations: Vec<String>,
    /// The history, according to the first watch.
    pub history: Revisions,
}

/// Checks all guarantees. The storage had no keys at revision `first`, when the clients started.
pub fn check(records: &Records, first: u64, end: &FinalState) -> Checked {
    let watches = records.watches.lock();
    let Some(complete) = watches.first() else {
        return Checked { violations: vec!["there is no watch".to_owned()], ..Checked::default() };
    };
    let calls = records.history.calls();

    let mut violations = records.errors.lock().clone();
    let history = Revisions::replay(complete, first, end, &mut violations);
    for watch in watches.iter() {
        watches::check(watch, &history, end, &mut violations);
    }
    reads::check(&records.reads.lock(), &calls, &history, end, &mut violations);
    leases::check(&records.leases.lock(), complete, end, &mut violations);
    calls::check(&calls, complete, &mut violations);
    violations.extend(records.written.lock().iter().filter_map(|written| check_written(written, &history)));
    violations.extend(records.accesses.lock().iter().filter_map(|access| check_access(access, complete)));

    Checked { violations, history }
}

/// All writes of a transaction have the same revision.
fn check_written(written: &Written, history: &Revisions) -> Option<String> {
    let events = history.events_at(written.revision);
    let is_of_transaction = |event: &WatchEvent| {
        written.keys.contains(&event.key)
            && event.version.as_ref().is_some_and(|version| version.value == written.value)
    };

    let is_delivered = events.len() == written.keys.len() && events.iter().all(is_of_transaction);
    (!is_delivered).then(|| format!("{written:?} was acknowledged, but the watch delivered {events:?}"))
}

/// The verdict matches the right, and a forbidden or denied write is not in the history.
fn check_access(access: &Access, complete: &Watched) -> Option<String> {
    let is_allowed = access.verdict.map(|verdict| verdict.is_ok());
    if access.has_right.zip(is_allowed).is_some_and(|(has_right, is_allowed)| has_right != is_allowed) {
        return Some(format!("{access:?} contradicts an acknowledged change of rights"));
    }

    let value = access.value.as_ref().filter(|_| [access.has_right, is_allowed].contains(&Some(false)))?;
    let events = complete.events.iter().filter(|(_, event)| event.key == access.key);
    let version = events.flat_map(|(_, event)| &event.version).find(|version| version.value == *value)?;
    Some(format!("{access:?} has written {version:?}"))
}

/// The highest revision that any response has had so far, by the logical time of the responses.
struct HighWaterMarks(Vec<(i64, u64)>);

impl HighWaterMarks {
    fn new(responses: impl Iterator<Item = (i64, u64)>) -> HighWaterMarks {
        let mut marks: Vec<_> = responses.collect();
        marks.sort_unstable();

        let mut highest = 0;
        for (_, revision) in &mut marks {
            highest = highest.max(*revision);
            *revision = highest;
        }
        HighWaterMarks(marks)
    }

    /// Zero before the first response.
    fn before(&self, time: i64) -> u64 {
        let earlier = self.0.partition_point(|(ended, _)| *ended < time);
        self.0[..earlier].last().map_or(0, |(_, revision)| *revision)
    }
}
