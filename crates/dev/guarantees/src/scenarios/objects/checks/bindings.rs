//! A Pod gets its node once, from its create or from a binding, and keeps it.
//!
//! The response to a binding has no object, so the checks of other writes can't see that one was lost.

use crate::scenarios::objects::object::{Object, text};
use crate::scenarios::objects::operations::{Verb, Write};
use crate::scenarios::objects::timeline::{Change, Timeline};
use crate::violation::Guarantee::LinearizableWrites;
use crate::violation::Violation;
use std::collections::BTreeMap;

pub(super) fn check(timeline: &Timeline<'_>) -> Vec<Violation> {
    let mut violations = check_acknowledged(timeline);

    violations.extend(timeline.changes.values().filter_map(|change| check_change(timeline, change)));
    violations
}

/// Each request that begins after an acknowledged binding finds the Pod on that node.
fn check_acknowledged(timeline: &Timeline<'_>) -> Vec<Violation> {
    let operations = timeline.operations;
    let mut bindings: BTreeMap<String, &Write<'_>> = BTreeMap::new();
    let mut violations = Vec::new();

    for write in operations.writes.values() {
        if write.verb == Verb::Bind
            && write.call.is_acknowledged()
            && let Some(other) = bindings.insert(text(&write.call.request()["metadata"]["uid"]), write)
        {
            let message = format!("Two bindings of the same Pod {} were acknowledged.", write.name);
            violations.push(Violation::new(LinearizableWrites, message, [other.call.id, write.call.id]));
        }
    }

    let gets = operations.gets.iter().map(|get| (get.call, &get.object));
    let writes = operations.writes.values().filter_map(|write| Some((write.call, write.result.as_ref()?)));

    for (call, pod) in gets.chain(writes) {
        let Some(binding) = bindings.get(&pod.uid) else { continue };

        if binding.call.ended < call.begun && binding.node.as_ref() != Some(&pod.node) {
            let message = format!("{} had the node {:?} after its binding to another.", pod.name, pod.node);
            violations.push(Violation::new(LinearizableWrites, message, [binding.call.id, call.id]));
        }
    }
    violations
}

fn check_change(timeline: &Timeline<'_>, change: &Change<'_>) -> Option<Violation> {
    let Object { name, version, uid, node, color, padding, write: token, .. } = change.object;
    let previous = timeline.previous(change.object).filter(|previous| previous.object.uid == *uid)?;
    let write = timeline.operations.writes.get(token)?;

    let is_binding = write.verb == Verb::Bind && previous.object.write != *token;
    let was_bound = !previous.object.node.is_empty();
    let has_moved = *node != previous.object.node;

    let fault = if was_bound && (has_moved || is_binding) {
        "was bound again, or lost its node"
    } else if timeline.may_have_gap(name, change.seen.at) {
        return None;
    } else if has_moved && !is_binding {
        "got a node without a binding"
    } else if is_binding && (*color != previous.object.color || *padding != previous.object.padding) {
        "was bound in an outdated version"
    } else {
        return None;
    };

    let message =
        format!("{name} {fault} between resourceVersion {} and {version}.", previous.object.version);
    Some(Violation::new(LinearizableWrites, message, [previous.seen.call, write.call.id, change.seen.call]))
}
