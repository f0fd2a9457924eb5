//! Lists, their pages and streaming lists.

use super::*;
use Guarantee::ConsistentLists;

/// `at(1)` turns blue at 4. The other object is created at 2.
fn two_objects() -> Script {
    let script = Script::new();
    script.create(at(2).other()).merge(at(4).blue());
    script
}

#[test]
fn lists_of_the_present_and_the_past() {
    let script = two_objects();
    script.list("", 7, &[at(4).blue(), at(2).other()]);
    script.list("labelSelector=color%3Dred", 7, &[at(2).other()]);
    script.list("fieldSelector=metadata.name!%3Dround0-1", 7, &[at(4).blue()]);
    script.list("resourceVersion=3&resourceVersionMatch=Exact", 3, &[at(1), at(2).other()]);
    script.list("resourceVersion=1&resourceVersionMatch=NotOlderThan", 2, &[at(1), at(2).other()]);

    script.list("resourceVersion=0", 1, &[at(1)]).is_correct();
}

#[test]
fn a_list_at_the_wrong_version() {
    let past = [at(1), at(2).other()];

    two_objects().list("", 3, &past).violates(ConsistentLists, "is older");
    two_objects()
        .list("resourceVersion=2&resourceVersionMatch=Exact", 3, &past)
        .violates(ConsistentLists, "exactly");
    two_objects()
        .list("resourceVersion=4&resourceVersionMatch=NotOlderThan", 3, &past)
        .violates(ConsistentLists, "at least");
}

#[test]
fn a_list_with_wrong_items() {
    let present = [at(4).blue(), at(2).other()];

    two_objects().list("", 4, &[at(1), at(2).other()]).violates(ConsistentLists, "without its change");
    two_objects().list("resourceVersion=0", 3, &present).violates(ConsistentLists, "later version");
    two_objects().list("labelSelector=color%3Dred", 4, &present).violates(ConsistentLists, "don't match");
    two_objects()
        .list("", 4, &[at(4).blue(), at(4).blue(), at(2).other()])
        .violates(ConsistentLists, "twice");
    two_objects().list("", 4, &[at(2).other()]).violates(ConsistentLists, "lacks round0-0");
    two_objects().list("", 4, &[at(4).blue()]).get(at(2).other()).violates(ConsistentLists, "lacks round0-1");
}

#[test]
fn an_unseen_write_may_have_changed_the_label() {
    let script = Script::new();
    script.call(at(2).blue().draft().merge_patch(None), lost()).list("labelSelector=color%3Dred", 2, &[]);
    script.merge(at(3)).is_correct();

    Script::new().list("labelSelector=color%3Dred", 2, &[]).merge(at(3)).violates(ConsistentLists, "lacks");
}

#[test]
fn all_pages_are_at_one_version() {
    let with_second_page = |second: Outcome| {
        let script = two_objects();
        script.call(Request::get(COLLECTION), page(4, &[at(4).blue()], "next")).merge(at(5).other());
        script.call(Request::get(COLLECTION).with_parameter("continue", "next"), second);
        script
    };

    with_second_page(page(4, &[at(2).other()], "")).is_correct();
    with_second_page(failure(410, "Expired")).is_correct();

    with_second_page(page(5, &[at(5).other()], "")).violates(ConsistentLists, "has a page at 5");
    with_second_page(page(4, &[at(5).other()], "")).violates(ConsistentLists, "later version");
    with_second_page(page(4, &[], "")).violates(ConsistentLists, "lacks round0-1");
}

#[test]
fn a_streaming_list_is_a_list_and_a_watch() {
    let end = initial_events_end(4);
    let first = event("ADDED", at(4).blue());
    let second = event("ADDED", at(2).other());

    let with_events = |events: &[Value]| {
        let script = two_objects();
        script.stream(Request::get(COLLECTION).with_parameter("sendInitialEvents", "true"), events);
        script.call(Request::get(COLLECTION), lost()).get(at(2).other());
        script
    };

    with_events(std::slice::from_ref(&first)).is_correct();
    with_events(&[first.clone(), second.clone(), end.clone()]).is_correct();
    with_events(&[first.clone(), end.clone()]).violates(ConsistentLists, "lacks round0-1");
    with_events(&[first.clone(), second, end, first]).violates(Guarantee::CompleteWatches, "was at 4");
}
