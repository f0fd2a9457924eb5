//! Guarantees of watches and lists. Each check compares responses with the history in storage.
//!
//! ```text
//! ordered, unique, complete   events between two revisions are those of the history: each once, in order
//! selector transitions        ADDED when an object starts to match, DELETED with its last matching state when it stops
//! bookmark-true               all events up to a bookmark's revision come before it, only later ones after it
//! initial-events-end          the events before this bookmark add up to the state at its revision
//! resumable                   a client's next watch starts where the last one ended; 410 only for compacted revisions
//! lists                       one revision, which satisfies the request, and exactly its state, sorted by key
//! writes                      acknowledged writes are in the history
//! ```

use super::history::{History, Item, Kind, ObservedEvent};
use super::record::{End, Frame, ListResult, Listed, RequestedVersion, Session, Since, Written};
use std::collections::BTreeMap;

/// Description of a violated guarantee.
pub(crate) type Fault = String;

/// Revisions of storage that the checks need.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounds {
    /// Last revision in storage.
    pub(crate) newest: u64,
    /// Highest revision for which a compaction was requested.
    pub(crate) compacted: u64,
}

/// Checks all guarantees of one watch.
pub(crate) fn session(history: &History, session: &Session, bounds: Bounds) -> Result<(), Fault> {
    let (since, frames) = match session.since {
        Since::Revision(revision) => (revision, &session.frames[..]),
        Since::Initial => {
            let (first, rest) = session.frames.split_at(session.initial_events());
            let Some(Frame::Bookmark { revision, .. }) = rest.first() else {
                return check_stored(history, first);
            };
            check_initial_events(history, session, first, *revision)?;
            (*revision, &rest[1..])
        }
    };

    check_order(frames, since, bounds.newest)?;
    let through = session.reached().unwrap_or(since);
    let wanted = history.observed(since, through, &session.interest);
    let observed: Vec<ObservedEvent> = frames.iter().filter_map(Frame::event).cloned().collect();
    compare(&wanted, &observed)
        .map_err(|fault| format!("events after {since} through {through}: {fault}"))?;

    match session.end {
        End::Gone if through >= bounds.compacted => Err(format!(
            "410 after revision {through}, but only revisions before {} are compacted",
            bounds.compacted
        )),
        _ => Ok(()),
    }
}

/// Checks that each watch of a client starts no later than where the previous one ended.
pub(crate) fn resumed(sessions: &[Session]) -> Result<(), Fault> {
    for pair in sessions.windows(2) {
        if let Since::Revision(since) = pair[1].since
            && pair[0].reached().is_some_and(|reached| reached < since)
            && pair[0].end != End::Gone
        {
            return Err(format!(
                "watch resumed after {since}, but the previous one ended at {:?}",
                pair[0].reached()
            ));
        }
    }
    Ok(())
}

/// Checks all guarantees of one list.
pub(crate) fn list(history: &History, listed: &Listed, bounds: Bounds) -> Result<(), Fault> {
    let (revisions, items) = match &listed.response {
        ListResult::Items { revisions, items } => (revisions, items),
        ListResult::Gone(revision) if *revision < bounds.compacted => return Ok(()),
        ListResult::Gone(revision) => {
            return Err(format!(
                "410 for revision {revision}, but only revisions before {} are compacted",
                bounds.compacted
            ));
        }
    };

    let revision = revisions[0];
    if revisions.iter().any(|page| *page != revision) {
        return Err(format!("pages of one list have several revisions: {revisions:?}"));
    }

    let is_as_requested = match listed.requested {
        RequestedVersion::Newest { acknowledged } => revision >= acknowledged,
        RequestedVersion::Any => true,
        RequestedVersion::NotOlderThan(oldest) => revision >= oldest,
        RequestedVersion::Exact(exact) => revision == exact,
    };
    if !is_as_requested || revision > bounds.newest {
        return Err(format!("{:?} returned the state at {revision}", listed.requested));
    }

    compare(&history.at(revision, &listed.interest), items)
        .map_err(|fault| format!("list at {revision}: {fault}"))
}

/// Checks that an acknowledged write is in the history.
pub(crate) fn written(history: &History, written: &Written) -> Result<(), Fault> {
    let Written { key, revision, serial, .. } = written;
    if history.has(key, *revision, serial) {
        Ok(())
    } else {
        Err(format!("acknowledged write is not stored: {written:?}"))
    }
}

/// Checks incomplete initial events: each object must have been stored in this version at some time.
fn check_stored(history: &History, frames: &[Frame]) -> Result<(), Fault> {
    let events = frames.iter().filter_map(Frame::event).filter(|observed| observed.kind != Kind::Deleted);
    for observed in events {
        if !history.has(&observed.key, observed.revision, &observed.serial) {
            return Err(format!("{observed:?} was never stored"));
        }
    }
    Ok(())
}

fn check_initial_events(
    history: &History,
    session: &Session,
    frames: &[Frame],
    revision: u64,
) -> Result<(), Fault> {
    let mut known = BTreeMap::new();
    for frame in frames {
        let Frame::Event(observed) = frame else {
            return Err("bookmark among the initial events".to_owned());
        };
        let is_known = known.contains_key(&observed.key);
        if is_known == (observed.kind == Kind::Added) {
            let state = if is_known { "known" } else { "not known" };
            return Err(format!("{observed:?} among the initial events, where it is {state}"));
        }

        if observed.kind == Kind::Deleted {
            known.remove(&observed.key);
        } else {
            known.insert(observed.key.clone(), (observed.revision, observed.serial.clone()));
        }
    }

    let item = |(key, (revision, serial))| Item { key, revision, serial };
    let folded: Vec<Item> = known.into_iter().map(item).collect();
    compare(&history.at(revision, &session.interest), &folded)
        .map_err(|fault| format!("initial events through {revision}: {fault}"))
}

/// Checks that revisions of events and bookmarks are in order, and that no bookmark exceeds `newest`.
fn check_order(frames: &[Frame], since: u64, newest: u64) -> Result<(), Fault> {
    let mut reached = since;
    for frame in frames {
        match frame {
            Frame::Event(observed) if observed.revision <= reached => {
                return Err(format!("{observed:?} behind {reached}"));
            }
            Frame::Event(observed) => reached = observed.revision,
            Frame::Bookmark { revision, .. } if *revision < reached || *revision > newest => {
                return Err(format!(
                    "a bookmark of {revision} behind {reached}, where {newest} is the newest"
                ));
            }
            Frame::Bookmark { revision, .. } => reached = *revision,
        }
    }
    Ok(())
}

fn compare<T: PartialEq + std::fmt::Debug>(wanted: &[T], got: &[T]) -> Result<(), Fault> {
    let index = wanted.iter().zip(got).take_while(|(wanted, got)| wanted == got).count();
    if index == wanted.len() && index == got.len() {
        return Ok(());
    }

    let wanted_len = wanted.len();
    let got_len = got.len();
    let wanted = wanted.get(index);
    let got = got.get(index);
    Err(format!("{got_len} in place of {wanted_len}; number {index} is {got:?} in place of {wanted:?}"))
}

impl Frame {
    fn event(&self) -> Option<&ObservedEvent> {
        match self {
            Frame::Event(observed) => Some(observed),
            Frame::Bookmark { .. } => None,
        }
    }
}

#[cfg(test)]
mod planted;
