//! Encodings, API versions and large objects.

use super::*;
use Guarantee::{IntactObjects, LinearizableWrites};

fn padded(version: u64, padding: &str) -> Object {
    Object { padding: padding.to_owned(), ..at(version) }
}

#[test]
fn a_large_object_has_the_padding_of_its_write() {
    Script::new().patch(padded(2, "a").after(1)).get(padded(2, "a").after(1)).is_correct();

    Script::new()
        .call(padded(2, "a").draft().apply(), stored(&padded(2, "b")))
        .violates(IntactObjects, "has the padding \"b\"");
    Script::new()
        .merge(padded(2, "a"))
        .watch(&red(), 1, &[event("MODIFIED", padded(2, "b"))])
        .violates(IntactObjects, "has the padding \"b\"");
}

#[test]
fn only_a_failure_may_be_undecodable() {
    let garbage = |code| Outcome::Response { code, body: "malformed protobuf".into() };

    Script::new().call(Request::get(COLLECTION), garbage(502)).is_correct();
    Script::new().call(Request::get(COLLECTION), garbage(200)).violates(IntactObjects, "decoded");
    Script::new().watch(&red(), 1, &[Value::Null]).violates(IntactObjects, "decoded");
}

#[test]
fn a_custom_resource_comes_in_the_requested_version() {
    let with_event_in = |api_version: &str| {
        let mut modified = event("MODIFIED", at(2));
        modified["object"]["apiVersion"] = api_version.into();

        let script = Script::of(Kind::Custom);
        script.merge(at(2)).watch(&red(), 1, &[modified]);
        script
    };

    with_event_in("example.com/v1").is_correct();
    with_event_in("example.com/v2").violates(IntactObjects, "example.com/v2");
}

#[test]
fn a_version_that_is_not_served_says_nothing_of_an_object() {
    let with_404 = |details: Value| {
        let script = Script::of(Kind::Custom);
        let get = Request::get(at(1).draft_of(Kind::Custom).path());
        script.call(get, response(404, json!({"details": details}))).get(at(1));
        script
    };

    with_404(json!({})).is_correct();
    with_404(json!({"kind": "widgets"})).violates(LinearizableWrites, "was not found");
}
