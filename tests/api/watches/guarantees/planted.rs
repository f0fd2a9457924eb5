//! Tests of the checks: each accepts correct responses and detects an injected fault.

use super::*;
use crate::watches::history::{Change, State};
use crate::watches::interest::{Interest, Resource};

const BOUNDS: Bounds = Bounds { newest: 20, compacted: 5 };
const POD: &str = "watched/a";

/// `a` is red, becomes green, then red again with other content, and is deleted. `b` stays red.
fn history() -> History {
    let mut history = History::default();
    let red = |serial: &str| State { serial: serial.into(), color: "red".into(), ..State::default() };
    let green = State { color: "green".into(), ..red("2") };
    for (revision, key, state) in [
        (3, POD, Some(red("1"))),
        (5, "watched/b", Some(red("b"))),
        (7, POD, Some(green)),
        (9, POD, Some(red("3"))),
        (10, POD, Some(red("4"))),
        (12, POD, None),
    ] {
        history.push(Change { revision, key: key.into(), state });
    }
    history
}

fn red() -> Interest {
    Interest::of_color(Resource::Pods, "red")
}

fn observed(kind: Kind, revision: u64, serial: &str) -> Frame {
    Frame::Event(ObservedEvent { kind, revision, key: POD.into(), serial: serial.into() })
}

fn bookmark(revision: u64) -> Frame {
    Frame::Bookmark { revision, ends_initial: false }
}

/// Correct watch from revision 5.
fn correct() -> Session {
    let frames = vec![
        bookmark(6),
        observed(Kind::Deleted, 7, "1"),
        observed(Kind::Added, 9, "3"),
        bookmark(9),
        observed(Kind::Modified, 10, "4"),
        observed(Kind::Deleted, 12, "4"),
        bookmark(20),
    ];
    Session { interest: red(), since: Since::Revision(5), frames, end: End::Orderly }
}

#[track_caller]
fn assert_fault(result: Result<(), Fault>, part: &str) {
    let fault = result.unwrap_err();
    assert!(fault.contains(part), "{fault}");
}

#[track_caller]
fn assert_detects(part: &str, change: impl FnOnce(&mut Session)) {
    let mut broken = correct();
    change(&mut broken);
    assert_fault(session(&history(), &broken, BOUNDS), part);
}

#[test]
fn correct_watch_passes() {
    session(&history(), &correct(), BOUNDS).unwrap();
    // Also when it ends early.
    for frames in 0..correct().frames.len() {
        let mut early = correct();
        early.frames.truncate(frames);
        session(&history(), &early, BOUNDS).unwrap();
    }
}

#[test]
fn misordered_duplicate_and_missing_events_are_detected() {
    assert_detects("behind 9", |watch| watch.frames.swap(1, 2));
    assert_detects("behind 10", |watch| watch.frames.insert(5, observed(Kind::Modified, 10, "4")));
    assert_detects("in place of 4", |watch| drop(watch.frames.remove(4)));
    assert_detects("in place of 4", |watch| drop(watch.frames.remove(5)));
    assert_detects("in place of 4", |watch| watch.frames.insert(5, observed(Kind::Modified, 11, "5")));
}

#[test]
fn wrong_selector_transitions_are_detected() {
    // The object stops matching: DELETED with its new state, MODIFIED, and no event are wrong.
    assert_detects("number 0", |watch| watch.frames[1] = observed(Kind::Deleted, 7, "2"));
    assert_detects("number 0", |watch| watch.frames[1] = observed(Kind::Modified, 7, "2"));
    assert_detects("number 0", |watch| drop(watch.frames.remove(1)));
    assert_detects("number 1", |watch| watch.frames[2] = observed(Kind::Modified, 9, "3"));
}

#[test]
fn wrong_bookmarks_are_detected() {
    // An event that an earlier bookmark covers, a decreasing bookmark, and a bookmark of a future revision.
    assert_detects("behind 8", |watch| watch.frames[0] = bookmark(8));
    assert_detects("a bookmark of 8 behind 9", |watch| watch.frames[3] = bookmark(8));
    assert_detects("a bookmark of 21", |watch| watch.frames[6] = bookmark(21));
}

#[test]
fn status_410_without_compaction_is_detected() {
    let gone = Session { since: Since::Revision(4), end: End::Gone, frames: Vec::new(), ..correct() };
    session(&history(), &gone, BOUNDS).unwrap();
    assert_detects("410 after revision", |watch| {
        watch.frames.clear();
        watch.end = End::Gone;
    });
}

#[test]
fn wrong_initial_events_are_detected() {
    let end = |revision| Frame::Bookmark { revision, ends_initial: true };
    let b = Frame::Event(ObservedEvent {
        kind: Kind::Added,
        revision: 5,
        key: "watched/b".into(),
        serial: "b".into(),
    });
    let begun = |frames: &[Frame]| Session { since: Since::Initial, frames: frames.to_vec(), ..correct() };
    let check = |frames: &[Frame]| session(&history(), &begun(frames), BOUNDS);

    check(&[b.clone(), end(12)]).unwrap();
    check(&[b.clone(), observed(Kind::Added, 10, "4"), end(10), observed(Kind::Deleted, 12, "4")]).unwrap();
    let modified = observed(Kind::Modified, 10, "4");
    check(&[observed(Kind::Added, 9, "3"), b.clone(), modified, end(10), observed(Kind::Deleted, 12, "4")])
        .unwrap();

    // Too few, too many, outdated. Events after the bookmark are checked from its revision on.
    assert_fault(check(&[end(12)]), "0 in place of 1");
    assert_fault(check(&[b.clone(), observed(Kind::Added, 10, "4"), end(12)]), "2 in place of 1");
    assert_fault(check(&[b.clone(), observed(Kind::Added, 9, "3"), end(11)]), "number 0");
    assert_fault(check(&[b.clone(), b.clone(), end(12)]), "where it is known");
    assert_fault(
        check(&[b.clone(), observed(Kind::Added, 10, "4"), end(10), bookmark(13)]),
        "0 in place of 1",
    );

    // Interrupted initial events may be incomplete, but each must have been stored.
    check(&[observed(Kind::Added, 9, "3")]).unwrap();
    assert_fault(check(&[observed(Kind::Added, 9, "4")]), "was never stored");
}

#[test]
fn watch_that_skips_revisions_is_detected() {
    let first = correct();
    let mut second = correct();
    second.since = Since::Revision(20);
    resumed(&[first.clone(), second.clone()]).unwrap();
    second.since = Since::Revision(21);
    assert_fault(resumed(&[first, second]), "resumed after 21");
}

#[test]
fn wrong_lists_are_detected() {
    let b = Item { key: "watched/b".into(), revision: 5, serial: "b".into() };
    let a = Item { key: POD.into(), revision: 10, serial: "4".into() };
    let check = |requested, revisions: &[u64], items: &[&Item]| {
        let items = items.iter().map(|item| (*item).clone()).collect();
        let response = ListResult::Items { revisions: revisions.to_vec(), items };
        list(&history(), &Listed { interest: red(), requested, response }, BOUNDS)
    };

    check(RequestedVersion::Any, &[12], &[&b]).unwrap();
    check(RequestedVersion::Newest { acknowledged: 10 }, &[10, 10], &[&a, &b]).unwrap();
    check(RequestedVersion::Exact(11), &[11], &[&a, &b]).unwrap();

    assert_fault(check(RequestedVersion::Any, &[12], &[&a, &b]), "2 in place of 1");
    assert_fault(check(RequestedVersion::Any, &[10], &[&b, &a]), "number 0");
    assert_fault(check(RequestedVersion::Any, &[10, 11], &[&a, &b]), "several revisions");
    assert_fault(
        check(RequestedVersion::Newest { acknowledged: 12 }, &[11], &[&a, &b]),
        "returned the state",
    );
    assert_fault(check(RequestedVersion::NotOlderThan(12), &[11], &[&a, &b]), "returned the state");
    assert_fault(check(RequestedVersion::Exact(10), &[11], &[&a, &b]), "returned the state");
    assert_fault(check(RequestedVersion::Any, &[21], &[&b]), "returned the state");

    let gone = |revision| Listed {
        interest: red(),
        requested: RequestedVersion::Exact(revision),
        response: ListResult::Gone(revision),
    };
    list(&history(), &gone(4), BOUNDS).unwrap();
    list(&history(), &gone(5), BOUNDS).unwrap_err();
}

#[test]
fn lost_writes_are_detected() {
    let write = |revision, serial: &str| Written {
        resource: Resource::Pods,
        key: POD.into(),
        revision,
        serial: serial.into(),
    };
    written(&history(), &write(9, "3")).unwrap();
    written(&history(), &write(9, "4")).unwrap_err();
    written(&history(), &write(8, "3")).unwrap_err();
}
