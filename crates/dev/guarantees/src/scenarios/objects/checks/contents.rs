//! An object arrives whole, in each encoding, and in the API version that was asked for.

use crate::scenarios::objects::object::Object;
use crate::scenarios::objects::timeline::{Change, Timeline};
use crate::violation::Guarantee::IntactObjects;
use crate::violation::Violation;

pub(super) fn check(timeline: &Timeline<'_>) -> Vec<Violation> {
    let received = &timeline.operations.received;
    let mut violations = Vec::new();

    for call in &received.undecodable {
        let message = "A successful response or an event could not be decoded.".to_owned();
        violations.push(Violation::new(IntactObjects, message, [call.id]));
    }
    for (call, version) in &received.other_versions {
        let message = format!("A request to {} got an object in the API version {version}.", call.path());
        violations.push(Violation::new(IntactObjects, message, [call.id]));
    }

    let repeated = timeline.collisions.iter().map(|[_, second]| second);
    let changes = timeline.changes.values().chain(repeated);
    violations.extend(changes.filter_map(|change| check_padding(timeline, change)));
    violations
}

fn check_padding(timeline: &Timeline<'_>, change: &Change<'_>) -> Option<Violation> {
    let Object { name, version, padding, write: token, .. } = change.object;
    let write = timeline.operations.writes.get(token)?;
    let written = write.padding.as_ref().filter(|written| *written != padding)?;

    let message = format!(
        "{name} at resourceVersion {version} has the padding {padding:?}, but the write {token} had {written:?}."
    );
    Some(Violation::new(IntactObjects, message, [write.call.id, change.seen.call]))
}
