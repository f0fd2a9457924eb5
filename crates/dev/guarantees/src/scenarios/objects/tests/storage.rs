//! The comparison with storage. No client has seen the writes here, so the other checks could find few of these faults.

use super::watches::{all_events, red_events};
use super::*;
use crate::history::{StorageHistory, StoredChange};
use crate::scenarios::objects::check_against_storage;
use crate::scenarios::objects::kind::Scope;

fn second_namespace() -> Object {
    Object { name: "round0-1-too".to_owned(), ..at(10).other() }
}

/// The changes of the tests of watches, and then the create of an object in the second namespace.
fn storage() -> StorageHistory {
    let objects = [at(1), at(2), at(3).blue(), at(4).blue(), at(5), at(7).with_uid("b"), second_namespace()];
    let change = |object: Object| StoredChange {
        revision: object.version,
        resource: "configmaps".to_owned(),
        object: Some(object.json()),
        name: object.name,
    };

    let mut changes = Vec::from(objects.map(change));
    changes.insert(5, StoredChange { object: None, ..change(at(6)) });
    StorageHistory { changes, revision: 12, compacted: 3 }
}

impl Script {
    #[track_caller]
    fn matches_storage(&self) {
        let violations = check_against_storage(&self.recording(), &storage(), self.kind);

        assert!(violations.is_empty(), "{violations:#?}");
    }

    #[track_caller]
    fn differs_from_storage(&self, words: &str) {
        let violations = check_against_storage(&self.recording(), &storage(), self.kind);

        assert!(violations.iter().any(|found| found.message.contains(words)), "{words:?}: {violations:#?}");
    }

    fn streaming_list(&self, events: &[Value]) -> &Script {
        self.stream(Request::get(COLLECTION).with_parameter("sendInitialEvents", "true"), events)
    }
}

#[test]
fn each_lost_repeated_or_swapped_event_is_found() {
    for (selector, correct) in [(Selector::default(), all_events()), (red(), red_events())] {
        for index in 0..correct.len() - 1 {
            Script::new()
                .watch(&selector, 1, &correct[..index])
                .watch(&selector, 1, &correct)
                .matches_storage();

            let [mut lost, mut repeated, mut swapped] = [correct.clone(), correct.clone(), correct.clone()];
            lost.remove(index);
            repeated.insert(index, correct[index].clone());
            swapped.swap(index, index + 1);

            Script::new().watch(&selector, 1, &lost).differs_from_storage(&format!("the entry {index}"));
            Script::new().watch(&selector, 1, &repeated).differs_from_storage("and then sent");
            Script::new().watch(&selector, 1, &swapped).differs_from_storage("and then sent");
        }
    }
}

#[test]
fn an_object_leaves_a_selector_with_its_last_matching_content() {
    for wrong in
        [event("DELETED", at(3).blue()), event("DELETED", at(1).again_at(3)), event("MODIFIED", at(3).blue())]
    {
        Script::new().watch(&red(), 2, &[wrong]).differs_from_storage("the entry 0");
    }
    Script::new().watch(&red(), 4, &[event("MODIFIED", at(5))]).differs_from_storage("the entry 0");
}

#[test]
fn a_bookmark_neither_goes_back_nor_passes_storage() {
    Script::new().watch(&red(), 7, &[bookmark(12)]).matches_storage();

    Script::new().watch(&red(), 7, &[bookmark(9), bookmark(8)]).differs_from_storage("was at 9");
    Script::new().watch(&red(), 7, &[bookmark(13)]).differs_from_storage("newer than storage");
}

#[test]
fn only_a_compaction_is_a_reason_for_an_error() {
    let error = |code, reason| [json!({"type": "ERROR", "object": {"code": code, "reason": reason}})];
    let exact =
        |version| Request::get(format!("{COLLECTION}?resourceVersion={version}&resourceVersionMatch=Exact"));

    Script::new()
        .watch(&red(), 2, &error(410, "Expired"))
        .call(exact(2), failure(410, "Expired"))
        .matches_storage();

    Script::new().watch(&red(), 3, &error(410, "Expired")).differs_from_storage("got a 410");
    Script::new().call(exact(3), failure(410, "Expired")).differs_from_storage("got a 410");
    Script::new().watch(&red(), 2, &error(500, "InternalError")).differs_from_storage("ended with the error");
}

#[test]
fn a_watch_ends_after_its_error() {
    let expired = || json!({"type": "ERROR", "object": {"code": 410, "reason": "Expired"}});

    Script::new().watch(&red(), 2, &[expired(), bookmark(2)]).differs_from_storage("did not end");

    let script = Script::new();
    script.stream_until(script.watch_from(2), &[expired()], WatchEnd::Closed);
    script.differs_from_storage("did not end");
}

#[test]
fn initial_events_add_up_to_the_stored_state() {
    let added = || event("ADDED", at(1));
    let modified = || event("MODIFIED", at(2));
    let end = initial_events_end;

    Script::new().streaming_list(&[added(), end(1), modified()]).matches_storage();
    Script::new().streaming_list(&[added(), modified(), end(2)]).streaming_list(&[added()]).matches_storage();

    Script::new().streaming_list(&[end(1)]).differs_from_storage("has 0 entries");
    Script::new().streaming_list(&[added(), end(2)]).differs_from_storage("the entry 0");
    Script::new().streaming_list(&[added(), end(6)]).differs_from_storage("storage has 0");
    Script::new().streaming_list(&[added(), end(1), bookmark(2)]).differs_from_storage("has 0 entries");
    Script::new().streaming_list(&[added(), added()]).differs_from_storage("wrong type");
    Script::new().streaming_list(&[modified()]).differs_from_storage("wrong type");
    Script::new().streaming_list(&[added(), bookmark(1)]).differs_from_storage("a bookmark among");
    Script::new().streaming_list(&[event("ADDED", at(1).blue())]).differs_from_storage("never stored");
}

#[test]
fn a_list_has_the_stored_objects_of_its_namespaces_in_order() {
    let list = |scope, version, items: &[Object]| {
        let script = Script::new();
        script.call(Request::get(endpoint(script.kind).collection_in(scope)), page(version, items, ""));
        script
    };
    let first = || at(7).with_uid("b");

    list(Scope::All, 12, &[second_namespace(), first()]).matches_storage();
    list(Scope::First, 12, &[first()]).matches_storage();
    list(Scope::Second, 12, &[second_namespace()]).matches_storage();

    list(Scope::All, 12, &[first(), second_namespace()]).differs_from_storage("the entry 0");
    list(Scope::All, 12, &[second_namespace()]).differs_from_storage("storage has 2");
    list(Scope::First, 12, &[second_namespace(), first()]).differs_from_storage("storage has 1");
    list(Scope::First, 13, &[first()]).differs_from_storage("newer than storage");
    Script::new().merge(at(2)).list("", 1, &[at(1)]).differs_from_storage("is older");
}

#[test]
fn clients_of_metadata_get_the_same_changes_without_content() {
    let metadata = Selector { is_only_metadata: true, ..Selector::default() };
    let partial = || event("MODIFIED", at(2).only_metadata(Kind::ConfigMap));

    Script::new().merge(at(2)).watch(&metadata, 1, &[partial()]).is_correct().matches_storage();

    Script::new().watch(&metadata, 1, &[event("MODIFIED", at(2))]).differs_from_storage("the entry 0");
    Script::new().watch(&metadata, 1, &[partial(), bookmark(3)]).differs_from_storage("the entry 1");
}

#[test]
fn an_acknowledged_write_is_stored() {
    Script::new().merge(at(2)).matches_storage();

    Script::new().merge(at(2).blue()).differs_from_storage("never stored");
    Script::new().merge(at(8)).differs_from_storage("never stored");
}
