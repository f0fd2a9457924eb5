//! Watches.

use super::*;
use Guarantee::CompleteWatches;

/// The object leaves the selector `red`, enters it, is deleted at 6, and is created again.
fn changes() -> Script {
    let script = Script::new();
    script.merge(at(2)).merge(at(3).blue()).merge(at(4).blue()).merge(at(5));
    script.delete("a").create(at(7).with_uid("b"));
    script
}

pub(super) fn all_events() -> Vec<Value> {
    vec![
        event("MODIFIED", at(2)),
        event("MODIFIED", at(3).blue()),
        event("MODIFIED", at(4).blue()),
        event("MODIFIED", at(5)),
        event("DELETED", at(5).again_at(6)),
        event("ADDED", at(7).with_uid("b")),
        bookmark(9),
    ]
}

pub(super) fn red_events() -> Vec<Value> {
    vec![
        event("MODIFIED", at(2)),
        event("DELETED", at(2).again_at(3)),
        event("ADDED", at(5)),
        event("DELETED", at(5).again_at(6)),
        event("ADDED", at(7).with_uid("b")),
        bookmark(9),
    ]
}

/// Changes each event but the bookmark in turn. The watch without a selector has no other watch to be
/// compared with.
fn for_each_mutation(words: &str, mutate: impl Fn(&mut Vec<Value>, usize)) {
    for (selector, correct) in [(Selector::default(), all_events()), (red(), red_events())] {
        for index in 0..correct.len() - 1 {
            let script = changes();
            let mut events = correct.clone();
            mutate(&mut events, index);

            if selector.color.is_some() {
                script.watch(&Selector::default(), 1, &all_events());
            }
            script.watch(&selector, 1, &events).violates(CompleteWatches, words);
        }
    }
}

#[test]
fn a_watch_may_start_and_end_anywhere() {
    let events = all_events();
    let error = json!({"type": "ERROR", "object": {"metadata": {}, "code": 410}});
    let foreign = json!({"type": "ADDED", "object": {"metadata": {"name": "kube-root-ca.crt", "resourceVersion": "8"}}});

    let script = changes();
    script.watch(&red(), 1, &red_events()).is_correct();
    script.watch(&Selector::default(), 1, &events[..2]).watch(&Selector::default(), 3, &events[2..]);
    script.watch(&Selector::default(), 2, &[bookmark(2), error]).watch(&Selector::default(), 7, &[foreign]);

    let other_name = Selector { name: Some(Requirement::Is("round0-1".to_owned())), ..Selector::default() };
    script.watch(&other_name, 1, &[bookmark(9)]).is_correct();
}

#[test]
fn each_lost_event_is_found() {
    for_each_mutation("A watch from", |events, index| {
        events.remove(index);
    });
}

#[test]
fn each_repeated_event_is_found() {
    for_each_mutation("and then sent", |events, index| events.insert(index, events[index].clone()));
}

#[test]
fn each_swap_of_events_is_found() {
    for_each_mutation("A watch from", |events, index| events.swap(index, index + 1));
}

#[test]
fn a_bookmark_covers_no_event_that_was_not_sent() {
    changes()
        .watch(&red(), 1, &[bookmark(2)])
        .violates(CompleteWatches, "skipped the change of round0-0 at 2");
    changes().watch(&red(), 3, &[bookmark(2)]).violates(CompleteWatches, "a bookmark at 2");
}

#[test]
fn an_event_of_the_wrong_type_or_content() {
    let all = Selector::default();

    changes().watch(&all, 1, &[event("ADDED", at(2))]).violates(CompleteWatches, "not the event");
    changes().watch(&red(), 4, &[event("MODIFIED", at(5))]).violates(CompleteWatches, "not the event");
    changes()
        .watch(&red(), 1, &[event("DELETED", at(1).again_at(2))])
        .violates(CompleteWatches, "not the event");
    changes().watch(&red(), 2, &[event("MODIFIED", at(3).blue())]).violates(CompleteWatches, "don't match");
    changes()
        .watch(&all, 5, &[event("DELETED", at(2).again_at(6))])
        .violates(CompleteWatches, "The DELETED event");
}

#[test]
fn an_unseen_write_may_have_left_the_selector() {
    let script = Script::new();
    script.call(at(2).blue().draft().merge_patch(None), lost()).merge(at(3).blue()).merge(at(4));

    script.watch(&red(), 1, &[event("DELETED", at(1).again_at(2)), event("ADDED", at(4))]).is_correct();
}

#[test]
fn a_deletion_that_all_watches_have_lost() {
    let script = Script::new();
    script.delete("a").list("", 3, &[]).watch(&Selector::default(), 1, &[bookmark(2)]).is_correct();

    script.watch(&Selector::default(), 1, &[bookmark(3)]).violates(CompleteWatches, "without the deletion");
}
