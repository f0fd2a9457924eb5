//! Checks of reads. Each response contains the revision at which it is valid, so its keys must agree with the history
//! at that revision, for each member and consistency level.

use super::revisions::apply;
use super::{FinalState, HighWaterMarks, Revisions};
use crate::history::Call;
use crate::observations::{Keys, ProcessId, Read};
use std::collections::BTreeMap;

pub(super) fn check(
    reads: &[Read],
    calls: &[Call],
    history: &Revisions,
    end: &FinalState,
    violations: &mut Vec<String>,
) {
    check_revisions(reads, end, violations);
    check_keys(reads, history, violations);
    check_not_from_the_future(reads, calls, violations);
    check_monotonic(reads, violations);
}

/// The revision of a read exists. That of a linearizable one is not older than any that was acknowledged before.
fn check_revisions(reads: &[Read], end: &FinalState, violations: &mut Vec<String>) {
    for Read { header, floor, revision, process, .. } in reads {
        if let Some(floor) = floor.filter(|floor| header < floor) {
            violations.push(format!(
                "a read of {process:?} is stale: it returned revision {header}, but {floor} was acknowledged before"
            ));
        }
        if *revision > end.revision {
            violations
                .push(format!("a read of {process:?} returned revision {revision}, which is after the last"));
        }
    }
}

/// A read returns the state at its revision. The reads are sorted, so that one pass over the history serves all.
fn check_keys(reads: &[Read], history: &Revisions, violations: &mut Vec<String>) {
    let mut reads: Vec<&Read> = reads.iter().filter(|read| history.contains(read.revision)).collect();
    reads.sort_by_key(|read| read.revision);
    let mut events = history.events(..).peekable();
    let mut state = Keys::new();

    for read in reads {
        while let Some(event) = events.next_if(|event| event.revision <= read.revision) {
            apply(event, &mut state);
        }

        let expected = state.iter().filter(|(key, _)| read.range.contains(key));
        if !expected.clone().eq(&read.keys) {
            violations.push(format!("{read:?}, but the state was {:?}", Vec::from_iter(expected)));
        }
    }
}

/// No read returns a value before its write has started.
fn check_not_from_the_future(reads: &[Read], calls: &[Call], violations: &mut Vec<String>) {
    let write_starts: BTreeMap<u64, i64> =
        calls.iter().filter_map(|call| Some((call.outcome.revision()?.get(), call.begun))).collect();

    for read in reads {
        let mut starts = read.keys.values().filter_map(|version| write_starts.get(&version.modified));
        if starts.any(|begun| *begun > read.ended) {
            violations.push(format!("{read:?} ended before its value was written"));
        }
    }
}

/// The revision of a process never decreases. Only reads that do not overlap can be compared.
fn check_monotonic(reads: &[Read], violations: &mut Vec<String>) {
    let mut reads_by_process: BTreeMap<ProcessId, Vec<&Read>> = BTreeMap::new();
    for read in reads {
        if let Some(process) = read.process {
            reads_by_process.entry(process).or_default().push(read);
        }
    }

    for reads in reads_by_process.into_values() {
        let returned = HighWaterMarks::new(reads.iter().map(|read| (read.ended, read.header)));

        for read in reads {
            let highest = returned.before(read.begun);
            if read.header < highest {
                violations
                    .push(format!("{read:?} goes back: the same process has returned {highest} before"));
            }
        }
    }
}
