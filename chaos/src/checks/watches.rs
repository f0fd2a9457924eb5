//! Checks of a watch: it has the events of the history, except for gaps that a compaction explains.

use super::{FinalState, Revisions};
use crate::observations::{WatchEvent, Watched};

pub(super) fn check(watch: &Watched, history: &Revisions, end: &FinalState, violations: &mut Vec<String>) {
    check_gaps(watch, end, violations);
    check_events(watch, history, violations);
    if watch.prev {
        check_previous_versions(watch, history, end, violations);
    }
}

/// A watch is canceled only if the revision that it needs is compacted. A complete one has no gap up to the end.
fn check_gaps(watch: &Watched, end: &FinalState, violations: &mut Vec<String>) {
    let Watched { range, covered, .. } = watch;
    for pair in covered.windows(2) {
        let (next, oldest) = (pair[0].1 + 1, pair[1].0);
        if next >= oldest {
            violations.push(format!(
                "a watch of {range:?} was canceled at {next}, although {oldest} was available"
            ));
        }
    }

    if watch.is_complete && (covered.len() != 1 || watch.reached() < end.revision) {
        violations
            .push(format!("a complete watch covers {covered:?}, but the storage is at {}", end.revision));
    }
}

/// A watch delivers exactly the events of the revisions that it covers, once and in order.
fn check_events(watch: &Watched, history: &Revisions, violations: &mut Vec<String>) {
    let mut expected: Vec<&WatchEvent> = Vec::new();
    // A watch that has delivered nothing covers a reversed range.
    for &(from, to) in watch.covered.iter().filter(|(from, to)| from <= to) {
        expected.extend(history.events(from..=to).filter(|event| watch.range.contains(&event.key)));
    }

    // Previous versions may be missing, so they are not compared here.
    let events: Vec<&WatchEvent> = watch.events.iter().map(|(_, event)| event).collect();
    let is_same =
        |a: &WatchEvent, b: &WatchEvent| a.key == b.key && a.revision == b.revision && a.version == b.version;
    let matching =
        events.iter().zip(&expected).take_while(|(event, expected)| is_same(event, expected)).count();

    if matching < events.len().max(expected.len()) {
        violations.push(format!(
            "a watch of {:?} delivered {:?} instead of {:?} (covered {:?})",
            watch.range,
            events.get(matching),
            expected.get(matching),
            watch.covered
        ));
    }
}

/// Each event has the version that it has replaced, unless that may have been compacted.
fn check_previous_versions(
    watch: &Watched,
    history: &Revisions,
    end: &FinalState,
    violations: &mut Vec<String>,
) {
    for (_, event) in &watch.events {
        let replayed = history.events_at(event.revision).iter().find(|replayed| replayed.key == event.key);
        let before = replayed.and_then(|replayed| replayed.prev.as_ref());
        let may_be_compacted = event.prev.is_none() && event.revision <= end.compacted;

        if event.prev.as_ref() != before && !may_be_compacted {
            let violation = format!("{event:?} replaced {before:?}, which differs from its previous version");
            violations.push(violation);
        }
    }
}
