//! Deletes of objects and collections.

use super::*;
use Guarantee::{ConsistentLists, LinearizableWrites, WritesApplyOnce};

fn delete_collection(selector: &str) -> Request {
    Request::delete(COLLECTION, Value::Null).with_parameter("labelSelector", selector)
}

#[test]
fn a_deleted_object_stays_deleted() {
    Script::new().delete("a").get_nothing().create(at(3).with_uid("b")).is_correct();

    Script::new().delete("a").get(at(1)).violates(LinearizableWrites, "after it was gone");
    Script::new().delete("a").merge(at(3)).violates(LinearizableWrites, "after it was gone");
    Script::new().delete("a").list("", 5, &[at(1)]).violates(ConsistentLists, "after it was gone");
    Script::new().delete("a").delete("a").violates(LinearizableWrites, "Two deletes");
    Script::new()
        .delete("a")
        .create(at(3).with_uid("b"))
        .merge(at(4))
        .violates(LinearizableWrites, "brought back");
}

#[test]
fn preconditions_hold() {
    let deleted = || response(200, json!({"details": {"uid": "a"}}));

    Script::new()
        .merge(at(2))
        .try_delete(json!({"uid": "a", "resourceVersion": "2"}), deleted())
        .is_correct();
    Script::new().try_delete(json!({"uid": "b"}), deleted()).violates(LinearizableWrites, "precondition");
    Script::new()
        .merge(at(2))
        .try_delete(json!({"resourceVersion": "1"}), deleted())
        .violates(LinearizableWrites, "precondition");
}

#[test]
fn an_object_that_nobody_has_deleted() {
    Script::new().get_nothing().violates(LinearizableWrites, "is gone");
    Script::new().list("", 5, &[]).violates(LinearizableWrites, "is gone");
    Script::new().create(at(2).with_uid("b")).violates(LinearizableWrites, "is gone");

    // These unknown deletes are too late, or for another object.
    Script::new().get_nothing().try_delete(Value::Null, lost()).violates(LinearizableWrites, "is gone");
    Script::new()
        .call(delete_collection("round=1,color=red"), lost())
        .get_nothing()
        .violates(LinearizableWrites, "is gone");
    Script::new()
        .try_delete(json!({"uid": "b"}), lost())
        .get(at(1))
        .get_nothing()
        .violates(LinearizableWrites, "is gone");
}

#[test]
fn a_rejected_delete_that_was_applied() {
    let script = Script::new();
    script.try_delete(Value::Null, failure(404, "NotFound"));

    assert_eq!(script.violates(WritesApplyOnce, "is gone").calls, [CallId(0), CallId(1)]);
}

#[test]
fn a_delete_that_is_repeated_onto_a_new_object() {
    let script = Script::new();
    let delete = script.begin(at(1).draft().delete(Value::Null));
    script.create(at(3).with_uid("b")).end(delete, response(200, json!({"details": {"uid": "b"}})));

    script.violates(WritesApplyOnce, "is gone");
}

#[test]
fn each_unknown_delete_explains_one_deletion() {
    let script = Script::new();
    // The first must be left for `b`, although it could have deleted `a`.
    script.try_delete(Value::Null, lost()).try_delete(json!({"uid": "a"}), lost());
    script.get(at(1)).create(at(3).with_uid("b")).create(at(5).with_uid("c")).is_correct();

    script.get_nothing().violates(LinearizableWrites, "UID c is gone");
}

#[test]
fn a_delete_of_a_collection_deletes_what_it_lists() {
    Script::new().call(delete_collection("round<1"), page(1, &[at(1)], "")).get_nothing().is_correct();
    Script::new().call(delete_collection("round<1"), failure(409, "Conflict")).get_nothing().is_correct();

    Script::new()
        .call(delete_collection("round<1"), page(1, &[at(1)], ""))
        .get(at(1))
        .violates(LinearizableWrites, "after it was gone");
    Script::new()
        .call(delete_collection("round<1"), page(2, &[], ""))
        .get_nothing()
        .violates(LinearizableWrites, "is gone");
}

#[test]
fn a_delete_of_a_collection_may_hit_a_new_object_with_a_listed_name() {
    let script = Script::new();
    let delete = script.begin(delete_collection("round=0,color=red"));
    script.delete("a").create(at(3).with_uid("b").blue());

    script.end(delete, page(1, &[at(1)], "")).get_nothing().is_correct();
}
