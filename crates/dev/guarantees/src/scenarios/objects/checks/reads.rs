//! A get, a 404 and a 409 tell the truth about some moment of their call.

use crate::history::Call;
use crate::scenarios::objects::operations::{Get, Verb, Write, may_be_applied, name_in};
use crate::scenarios::objects::timeline::{Ends, Timeline, Witness};
use crate::violation::Guarantee::LinearizableWrites;
use crate::violation::Violation;
use std::collections::BTreeMap;

pub(super) fn check<'a>(timeline: &Timeline<'a>, ends: &mut Ends<'a>) -> Vec<Violation> {
    let operations = timeline.operations;
    let mut violations = Vec::new();

    violations.extend(operations.gets.iter().filter_map(|get| check_get(timeline, get)));
    violations.extend(operations.not_found.iter().filter_map(|call| check_not_found(timeline, ends, call)));
    violations.extend(check_conflicts(timeline));
    violations.extend(check_already_exists(timeline, ends));
    violations
}

fn check_get(timeline: &Timeline<'_>, get: &Get<'_>) -> Option<Violation> {
    let newer = timeline.later(&get.object).iter().find(|change| change.seen.at < get.call.begun)?;

    let message = format!(
        "A read of {} returned resourceVersion {}, although its change at {} had been seen before.",
        get.object.name, get.object.version, newer.object.version
    );
    Some(Violation::new(LinearizableWrites, message, [newer.seen.call, get.call.id]))
}

/// An object that was seen before a 404 must not be found after it. If it never is, the 404 shows its end.
fn check_not_found<'a>(timeline: &Timeline<'a>, ends: &mut Ends<'a>, call: &Call) -> Option<Violation> {
    let name = name_in(call);
    let latest = timeline.changes_of(name).iter().rfind(|change| change.seen.at < call.begun)?;
    let uid = latest.object.uid.as_str();

    let Some(later) = timeline.lives[uid].exists_after.filter(|later| later.at > call.ended) else {
        ends.add(uid, Witness::end_of(call));
        return None;
    };
    let message =
        format!("{name} was not found, although it existed with the UID {uid} before and after the request.");
    Some(Violation::new(LinearizableWrites, message, [latest.seen.call, call.id, later.call]))
}

/// A version that has caused a conflict is not current later.
fn check_conflicts(timeline: &Timeline<'_>) -> Vec<Violation> {
    let operations = timeline.operations;
    let mut current_after: BTreeMap<u64, Witness> = BTreeMap::new();
    let mut conflicts = Vec::new();

    let gets = operations.gets.iter().map(|get| (Some(get.object.version), get.call));
    let writes = operations.writes.values().map(|write| (write.precondition, write.call));
    let deletes = operations.deletes.iter().map(|delete| (delete.required_version, delete.call));

    for (version, call) in gets.chain(writes).chain(deletes) {
        let Some(version) = version else { continue };
        let witness = Witness::start_of(call);

        if call.is_acknowledged() {
            let latest = current_after.entry(version).or_insert(witness);
            *latest = witness.max(*latest);
        } else if call.code() == Some(409) {
            conflicts.push((version, call));
        }
    }

    let check = |(version, call): (u64, &Call)| {
        let later = current_after.get(&version).filter(|later| later.at > call.ended)?;
        let name = name_in(call);
        let message = format!(
            "A write to {name} got a conflict, although its resourceVersion {version} was still current afterwards."
        );

        Some(Violation::new(LinearizableWrites, message, [call.id, later.call]))
    };
    conflicts.into_iter().filter_map(check).collect()
}

/// `AlreadyExists` needs an earlier create or apply whose object was not known to be gone.
fn check_already_exists(timeline: &Timeline<'_>, ends: &Ends<'_>) -> Vec<Violation> {
    let mut creators: BTreeMap<&str, Vec<(&str, &Write<'_>)>> = BTreeMap::new();
    let mut rejected = Vec::new();

    for (token, write) in &timeline.operations.writes {
        if !matches!(write.verb, Verb::Create | Verb::Apply) || write.name.is_empty() {
            continue;
        }
        if may_be_applied(write.call) {
            creators.entry(&write.name).or_default().push((token, write));
        } else if write.call.code() == Some(409) && write.call.response()["reason"] == "AlreadyExists" {
            rejected.push(write);
        }
    }

    let check = |create: &Write<'_>| {
        let mut last_end = None;

        for (token, creator) in creators.get(create.name.as_str()).into_iter().flatten() {
            if creator.call.begun < create.call.ended {
                let uid = timeline.by_token.get(token)?.object.uid.as_str();
                let end = ends.moments.get(uid).filter(|end| end.at < create.call.begun)?;
                last_end = last_end.max(Some(*end));
            }
        }

        let message = format!(
            "A create of {} was rejected with AlreadyExists, although no such object existed.",
            create.name
        );
        let calls = last_end.map(|end| end.call).into_iter().chain([create.call.id]);
        Some(Violation::new(LinearizableWrites, message, calls))
    };
    rejected.into_iter().filter_map(check).collect()
}
