//! A watch delivers each change that it selects once, in order, and with the right type.
//!
//! Each watch is checked alone, from its resourceVersion to its last event or bookmark. The client resumes
//! from there, so a list and the watches after it rebuild the state if each of them is right.

use crate::history::CallId;
use crate::scenarios::objects::object::Object;
use crate::scenarios::objects::operations::{Event, EventType, Verb, Watch};
use crate::scenarios::objects::selector::Selector;
use crate::scenarios::objects::timeline::{Change, Ends, Life, Timeline, VersionWitness};
use crate::violation::{Guarantee, Violation};
use std::ops::Bound::{Excluded, Included};

/// A deletion that no event has shown. It lies after `life.exists_at`, and not after `gone_at`.
struct UnseenDeletion<'a> {
    life: &'a Life<'a>,
    gone_at: VersionWitness,
}

pub(super) fn check(timeline: &Timeline<'_>, ends: &Ends<'_>) -> Vec<Violation> {
    let mut unseen = Vec::new();
    for (uid, gone_at) in &ends.versions {
        let life = &timeline.lives[uid];
        if !life.last.is_deletion && life.exists_at.version < gone_at.version {
            unseen.push(UnseenDeletion { life, gone_at: *gone_at });
        }
    }
    unseen.sort_by_key(|deletion| deletion.life.exists_at);

    timeline
        .operations
        .watches
        .iter()
        .filter_map(|watch| check_watch(timeline, &unseen, watch).err())
        .collect()
}

pub(super) fn report(watch: &Watch<'_>, fault: &str, others: &[CallId]) -> Violation {
    let message = format!("A watch from resourceVersion {} {fault}.", watch.start);

    Violation::new(Guarantee::CompleteWatches, message, others.iter().copied().chain([watch.call.id]))
}

fn check_watch(
    timeline: &Timeline<'_>,
    unseen: &[UnseenDeletion<'_>],
    watch: &Watch<'_>,
) -> Result<(), Violation> {
    let mut position = watch.start;

    for event in &watch.events {
        check_order(watch, position, event)?;
        check_skipped(timeline, watch, position, event)?;
        if let Some((event_type, object)) = &event.change {
            check_event(timeline, watch, *event_type, object)?;
        }
        position = event.version;
    }

    check_unseen_deletions(unseen, watch, position)
}

/// `position` is the resourceVersion that the watch had reached before the event.
pub(super) fn check_order(watch: &Watch<'_>, position: u64, event: &Event) -> Result<(), Violation> {
    let is_repeated = event.version == position && event.change.is_some();
    if event.version < position || is_repeated {
        return Err(report(watch, &format!("was at {position}, and then sent {}", describe(event)), &[]));
    }
    Ok(())
}

fn describe(event: &Event) -> String {
    match &event.change {
        Some((event_type, object)) => format!("{} {} at {}", event_type.name(), object.name, event.version),
        None => format!("a bookmark at {}", event.version),
    }
}

fn check_skipped(
    timeline: &Timeline<'_>,
    watch: &Watch<'_>,
    position: u64,
    event: &Event,
) -> Result<(), Violation> {
    let end = if event.change.is_some() { Excluded(event.version) } else { Included(event.version) };

    for (version, change) in timeline.changes.range((Excluded(position), end)) {
        if !allowed_events(timeline, &watch.selector, change).contains(&None) {
            let name = &change.object.name;
            let fault = format!(
                "skipped the change of {name} at {version}: after {position} it sent {}",
                describe(event)
            );
            return Err(report(watch, &fault, &[change.seen.call]));
        }
    }
    Ok(())
}

fn check_event(
    timeline: &Timeline<'_>,
    watch: &Watch<'_>,
    event_type: EventType,
    object: &Object,
) -> Result<(), Violation> {
    let sent = || format!("sent {} {} at {}", event_type.name(), object.name, object.version);

    if !watch.selector.matches(object) {
        return Err(report(watch, &format!("{}, which its selectors don't match", sent()), &[]));
    }
    // Only a DELETED event of a watch that selects by content can be missing from the timeline.
    let Some(change) = timeline.changes.get(&object.version) else { return Ok(()) };

    let allowed = allowed_events(timeline, &watch.selector, change);
    if change.object.name == object.name && allowed.contains(&Some(event_type)) {
        return Ok(());
    }
    let previous = timeline.previous(change.object).unwrap_or(change);
    let fault = format!("{}, which is not the event for that change", sent());
    Err(report(watch, &fault, &[previous.seen.call, change.seen.call]))
}

/// The events that a watch may send for a change. `None` stands for no event.
fn allowed_events(
    timeline: &Timeline<'_>,
    selector: &Selector,
    change: &Change<'_>,
) -> &'static [Option<EventType>] {
    let is_selected = !change.is_deletion && selector.matches(change.object);

    match (was_selected(timeline, selector, change), is_selected) {
        (Some(false), false) => &[None],
        (Some(false), true) => &[Some(EventType::Added)],
        (Some(true), true) => &[Some(EventType::Modified)],
        (Some(true), false) => &[Some(EventType::Deleted)],
        (None, true) => &[Some(EventType::Added), Some(EventType::Modified)],
        (None, false) => &[None, Some(EventType::Deleted)],
    }
}

/// Whether the selector matched the object just before the change, if that is known.
fn was_selected(timeline: &Timeline<'_>, selector: &Selector, change: &Change<'_>) -> Option<bool> {
    let object = change.object;
    if change.is_deletion || timeline.is_rewrite(object) {
        return Some(selector.matches(object));
    }

    // The server has marked the version with this token, unless the token is new.
    if object.is_ending {
        return if timeline.is_unseen(&object.write) { None } else { Some(selector.matches(object)) };
    }

    let write = timeline.operations.writes.get(&object.write);
    if !selector.matches_name(&object.name) || write.is_some_and(|write| write.verb == Verb::Create) {
        return Some(false);
    }

    let previous = timeline.previous(object).filter(|previous| previous.object.uid == object.uid);
    if previous.is_some() && !selector.depends_on_content() {
        return Some(true);
    }
    if timeline.may_have_gap(&object.name, change.seen.at) {
        return None;
    }
    Some(previous.is_some_and(|previous| selector.matches(previous.object)))
}

/// Finds a deletion that all watches have lost.
fn check_unseen_deletions(
    unseen: &[UnseenDeletion<'_>],
    watch: &Watch<'_>,
    end: u64,
) -> Result<(), Violation> {
    if watch.selector.depends_on_content() {
        return Ok(());
    }
    let first = unseen.partition_point(|deletion| deletion.life.exists_at.version < watch.start);

    for UnseenDeletion { life, gone_at } in
        unseen[first..].iter().take_while(|deletion| deletion.life.exists_at.version < end)
    {
        let name = &life.first.object.name;

        if gone_at.version <= end && watch.selector.matches_name(name) {
            let fault = format!(
                "reached {end} without the deletion of {name}, which existed at {} and was gone at {}",
                life.exists_at.version, gone_at.version
            );
            return Err(report(watch, &fault, &[life.exists_at.call, gone_at.call]));
        }
    }
    Ok(())
}
