//! Each version comes from one write that may be applied, and builds on the version before it.

use crate::scenarios::objects::object::Object;
use crate::scenarios::objects::operations::{Verb, Write, may_be_applied};
use crate::scenarios::objects::timeline::{Change, Timeline};
use crate::violation::Guarantee::{CompleteWatches, LinearizableWrites, WritesApplyOnce};
use crate::violation::Violation;

pub(super) fn check(timeline: &Timeline<'_>) -> Vec<Violation> {
    let mut violations = Vec::new();

    for [first, second] in &timeline.collisions {
        let version = first.object.version;
        let message =
            format!("resourceVersion {version} was both {} and {}.", describe(first), describe(second));
        violations.push(Violation::new(LinearizableWrites, message, [first.seen.call, second.seen.call]));
    }

    for (token, write) in &timeline.operations.writes {
        if let Some(result) = write.result.as_ref().filter(|result| result.write != *token) {
            let message =
                format!("The write {token} was acknowledged with the content of the write {}.", result.write);
            violations.push(Violation::new(LinearizableWrites, message, [write.call.id]));
        }
    }

    violations.extend(timeline.changes.values().filter_map(|change| check_change(timeline, change).err()));
    violations
}

fn describe(change: &Change<'_>) -> String {
    let Object { name, write, .. } = change.object;

    if change.is_deletion {
        format!("the deletion of {name} after the write {write}")
    } else {
        format!("the write {write} to {name}")
    }
}

fn check_change(timeline: &Timeline<'_>, change: &Change<'_>) -> Result<(), Violation> {
    let write = check_origin(timeline, change)?;
    if change.is_deletion {
        return check_deleted_content(timeline, change);
    }
    if timeline.is_rewrite(change.object) {
        return Ok(());
    }

    if change.object.is_ending {
        return check_real_time(timeline, change, write);
    }

    check_applied_once(timeline, change, write)?;
    check_real_time(timeline, change, write)?;
    check_predecessor(timeline, change, write)
}

/// Returns the write whose content the object has.
fn check_origin<'a>(timeline: &Timeline<'a>, change: &Change<'_>) -> Result<&'a Write<'a>, Violation> {
    let Object { name, version, color, node, write: token, before, .. } = change.object;
    let writes = &timeline.operations.writes;

    for token in [token, before] {
        if let Some(write) = writes.get(token).filter(|write| !may_be_applied(write.call)) {
            let outcome =
                if write.call.is_write() { write.call.outcome.to_string() } else { "a dry run".to_owned() };
            let message = format!(
                "The write {token} ({outcome}) must not change anything, but {name} has it at resourceVersion {version}."
            );
            let first = timeline.by_token.get(token.as_str()).unwrap_or(change);

            // Later versions inherit the token; one report is enough.
            if first.object.version == *version {
                return Err(Violation::new(WritesApplyOnce, message, [write.call.id, change.seen.call]));
            }
        }
    }

    let write = writes.get(token).filter(|write| {
        (write.name == *name || write.name.is_empty())
            && write.color.as_ref().is_none_or(|written| written == color)
            && write.node.as_ref().is_none_or(|written| written == node)
    });
    write.ok_or_else(|| {
        let message = format!("No request wrote the content that {name} has at resourceVersion {version}.");
        Violation::new(LinearizableWrites, message, [change.seen.call])
    })
}

fn check_deleted_content(timeline: &Timeline<'_>, deletion: &Change<'_>) -> Result<(), Violation> {
    let Object { name, version, write: token, .. } = deletion.object;
    let Some(previous) = timeline.previous(deletion.object) else { return Ok(()) };

    let follows_previous = !previous.is_deletion && previous.object.write == *token;
    if follows_previous || timeline.is_unseen(token) {
        return Ok(());
    }

    let message = format!(
        "The DELETED event of {name} at resourceVersion {version} has the write {token}, but the change before it was {}.",
        describe(previous)
    );
    Err(Violation::new(CompleteWatches, message, [previous.seen.call, deletion.seen.call]))
}

fn check_applied_once(
    timeline: &Timeline<'_>,
    change: &Change<'_>,
    write: &Write<'_>,
) -> Result<(), Violation> {
    let Object { name, version, write: token, before, .. } = change.object;
    let first = &timeline.by_token[token.as_str()];

    let message = if first.object.version != *version {
        format!(
            "The write {token} was applied twice: to {} at resourceVersion {}, and to {name} at {version}.",
            first.object.name, first.object.version
        )
    } else if before == token {
        format!(
            "The write {token} was applied twice: at resourceVersion {version} of {name} it replaced itself."
        )
    } else {
        return Ok(());
    };
    Err(Violation::new(WritesApplyOnce, message, [write.call.id, first.seen.call, change.seen.call]))
}

fn check_real_time(timeline: &Timeline<'_>, change: &Change<'_>, write: &Write<'_>) -> Result<(), Violation> {
    let Object { version, write: token, .. } = change.object;

    match timeline.newest_before(write.call.begun) {
        Some(newest) if newest.object.version >= *version => {
            let message = format!(
                "The write {token} got resourceVersion {version}, although {} had been seen before it was sent.",
                newest.object.version
            );
            Err(Violation::new(
                LinearizableWrites,
                message,
                [newest.seen.call, write.call.id, change.seen.call],
            ))
        }
        _ => Ok(()),
    }
}

fn check_predecessor(
    timeline: &Timeline<'_>,
    change: &Change<'_>,
    write: &Write<'_>,
) -> Result<(), Violation> {
    let Object { name, version, uid, write: token, before, .. } = change.object;
    let Some(previous) = timeline.previous(change.object) else { return Ok(()) };
    let is_new = timeline.lives[uid.as_str()].first.object.version == *version;

    // A JSON patch sets `before` to the token that it finds. Another write keeps it, perhaps from an unseen
    // JSON patch.
    let keeps_before = write.verb != Verb::JsonPatch && *before == previous.object.before;
    let builds_on_previous = keeps_before || *before == previous.object.write || timeline.is_unseen(before);

    let fault = if write.precondition.is_some_and(|required| required != previous.object.version) {
        "ignored its precondition"
    } else if is_new {
        return Ok(());
    } else if previous.is_deletion || previous.object.uid != *uid {
        "brought back a deleted object"
    } else if write.verb == Verb::Create {
        "created an object that existed"
    } else if !builds_on_previous {
        "was applied to an outdated version"
    } else {
        return Ok(());
    };

    let message = format!(
        "The write {token} to {name} at resourceVersion {version} {fault}: the change before it was {} at {}.",
        describe(previous),
        previous.object.version
    );
    Err(Violation::new(LinearizableWrites, message, [previous.seen.call, write.call.id, change.seen.call]))
}
