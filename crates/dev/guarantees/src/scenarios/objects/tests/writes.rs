//! Writes, gets and their errors.

use super::*;
use Guarantee::{LinearizableWrites, WritesApplyOnce};

#[test]
fn each_kind_of_write_builds_on_the_last() {
    let script = Script::new();
    script.patch(at(2).after(1)).merge(at(3).after(1).blue());
    script.call(at(4).draft().update(&at(3).after(1)), stored(&at(4).after(1)));
    script.call(at(5).draft().apply(), stored(&at(5).after(1)));

    script.patch(at(6).after(5)).get(at(6).after(5)).is_correct();
}

#[test]
fn an_unknown_write_is_applied_never_or_late_or_unseen() {
    for outcome in [lost(), failure(504, "Timeout")] {
        let script = Script::new();
        script.call(at(3).draft().json_patch(), outcome).get(at(1)).merge(at(2)).is_correct();

        script.patch(at(4).after(3)).is_correct();
        script.list("resourceVersion=3&resourceVersionMatch=Exact", 3, &[at(3).after(2)]).is_correct();
    }
}

#[test]
fn a_write_that_is_applied_twice() {
    let script = Script::new();
    script.merge(at(2)).merge(at(3)).get(at(2).again_at(4));
    assert_eq!(script.violates(WritesApplyOnce, "twice").calls, [CallId(1), CallId(3)]);

    Script::new().patch(at(2).after(2).again_at(3)).violates(WritesApplyOnce, "replaced itself");

    let script = Script::new();
    let second = Object { name: "round0-x".to_owned(), ..at(2).with_uid("x").again_at(3) };
    script.call(at(2).draft().create_with_generated_name(""), lost()).get(at(2).other()).is_correct();
    script.get(second).violates(WritesApplyOnce, "twice");
}

#[test]
fn a_rewrite_is_correct_only_where_it_is_expected() {
    let violations_with_rewrites = |script: &Script| {
        let mut recording = script.recording();
        recording.options.has_rewrites = true;
        crate::scenarios::objects::check(&recording, Kind::ConfigMap)
    };

    let script = Script::new();
    script.watch(&red(), 1, &[event("MODIFIED", at(1).again_at(2))]).violates(WritesApplyOnce, "twice");
    assert!(violations_with_rewrites(&script).is_empty());

    // This rewrite undoes a write.
    script.merge(at(3)).get(at(1).again_at(4));
    assert!(violations_with_rewrites(&script).iter().any(|violation| violation.message.contains("twice")));
}

#[test]
fn a_write_that_must_not_be_applied() {
    for outcome in [failure(409, "Conflict"), failure(429, ""), Outcome::NotSent(String::new())] {
        let write = at(2).draft().merge_patch(None);

        Script::new()
            .call(write.clone(), outcome.clone())
            .get(at(2))
            .violates(WritesApplyOnce, "must not change");
        Script::new().call(write, outcome).patch(at(3).after(2)).violates(WritesApplyOnce, "must not change");
    }

    let script = Script::new();
    script
        .call(at(2).draft().json_patch().with_parameter("dryRun", "All"), stored(&at(2).again_at(1)))
        .is_correct();
    script.get(at(2).after(1)).violates(WritesApplyOnce, "dry run");
}

#[test]
fn content_that_was_not_written() {
    Script::new().get(at(2)).violates(LinearizableWrites, "No request wrote");
    Script::new().get(at(1).blue()).violates(LinearizableWrites, "was both");
    Script::new().create(at(2).other().again_at(1)).violates(LinearizableWrites, "was both");
    Script::new()
        .call(at(2).draft().apply(), stored(&at(1)))
        .violates(LinearizableWrites, "acknowledged with");
}

#[test]
fn only_concurrent_writes_are_ordered_either_way() {
    let script = Script::new();
    let slow = script.begin(at(2).draft().merge_patch(None));
    script.merge(at(3)).end(slow, stored(&at(2))).is_correct();

    Script::new()
        .merge(at(3))
        .create(at(2).other())
        .violates(LinearizableWrites, "had been seen before it was sent");
}

#[test]
fn a_lost_update() {
    let update = at(3).draft().update(&at(1));

    Script::new()
        .merge(at(2))
        .call(update, stored(&at(3)))
        .violates(LinearizableWrites, "ignored its precondition");
    Script::new().merge(at(2)).patch(at(3).after(1)).violates(LinearizableWrites, "outdated");
    Script::new().patch(at(2).after(1)).merge(at(3)).violates(LinearizableWrites, "outdated");
    Script::new().create(at(2)).violates(LinearizableWrites, "that existed");
}

#[test]
fn a_stale_get() {
    let script = Script::new();
    let slow = script.begin(Request::get(at(1).draft().path()));
    script.merge(at(2)).end(slow, stored(&at(1))).is_correct();

    assert_eq!(script.get(at(1)).violates(LinearizableWrites, "A read").calls, [CallId(2), CallId(3)]);
}

#[test]
fn a_wrong_not_found() {
    let of_namespace = response(404, json!({"details": {"kind": "namespaces"}}));
    Script::new().call(at(2).draft().json_patch(), of_namespace).get(at(1)).is_correct();

    Script::new().get_nothing().get(at(1)).violates(LinearizableWrites, "not found");
}

#[test]
fn a_wrong_conflict() {
    let script = Script::new();
    script.merge(at(2)).call(at(8).draft().update(&at(1)), failure(409, "Conflict")).get(at(2)).is_correct();

    script.call(at(9).draft().update(&at(2)), failure(409, "Conflict")).get(at(2));
    script.violates(LinearizableWrites, "got a conflict");
}

#[test]
fn a_wrong_already_exists() {
    let create = |script: &Script| {
        script.call(at(9).draft().create(), failure(409, "AlreadyExists"));
    };

    let script = Script::new();
    create(&script);
    script.is_correct();

    let script = Script::new();
    create(script.call(at(8).draft().apply(), lost()).delete("a"));
    script.is_correct();

    let script = Script::new();
    create(script.delete("a"));
    script.violates(LinearizableWrites, "AlreadyExists");
}
