//! Schemas and objects that would take long, or need much memory, without limits.

use super::{compile, errors, json, schema};
use crate::structural::{Scope, Structural, prune, set_defaults};
use pintle_meta::Value;
use pintle_meta::value::STACK_SIZE;
use pintle_testkit::{json_text, quoted};

#[test]
fn too_many_checks_stop_validation() {
    let alternatives: Vec<String> = (0..2_000).map(|number| json_text!({"maximum": number})).collect();
    let schema = schema(
        &json_text!("a": {"type": "array", "items": {"type": "integer", "oneOf": [alternatives.join(",")]}}),
    );
    let list: Value = (0..50_000).map(|_| Value::Int(9_999)).collect();

    let messages = errors(&schema, &Value::from([("a", list)]), None, Scope::Object);
    assert_eq!(messages.len(), 1);
    assert!(messages[0].starts_with("<nil>: Internal error: validation stopped after"), "{messages:?}");
}

#[test]
fn defaults_of_many_objects_are_rejected() {
    let long = "x".repeat(1_000);
    let schema = schema(&json_text!("a": {
        "type": "array",
        "items": {"type": "object", "properties": {"b": {"type": "string", "default": quoted!("{long}")}}}
    }));
    let list = |length| Value::from([("a", (0..length).map(|_| Value::map()).collect::<Value>())]);
    let mut few = list(10);
    let mut many = list(100_000);

    assert!(set_defaults(&schema, &mut few).is_ok());
    assert!(set_defaults(&schema, &mut many).is_err());
    assert_eq!(many, list(100_000));

    let messages = errors(&schema, &many, None, Scope::Object);
    assert_eq!(messages.len(), 1);
    assert!(messages[0].contains("default values would make the object larger"), "{messages:?}");
}

#[test]
fn defaults_that_double_on_each_level_meet_the_limit() {
    let doubling = |levels: usize| {
        let innermost = r#""z":{"type":"string","default":"x"}"#.to_owned();
        schema(&(0..levels).fold(innermost, |inner, _| {
            json_text!(
                "a": {"type": "array", "default": [{}, {}], "items": {"type": "object", "properties": {..inner}}}
            )
        }))
    };

    let mut object = Value::map();
    set_defaults(&doubling(2), &mut object).unwrap();
    assert_eq!(object, json(r#"{"a":[{"a":[{"z":"x"},{"z":"x"}]},{"a":[{"z":"x"},{"z":"x"}]}]}"#));

    for levels in [30, 64, 70] {
        assert!(set_defaults(&doubling(levels), &mut Value::map()).is_err(), "{levels}");
        assert!(set_defaults(&doubling(levels), &mut json(r#"{"a":[]}"#)).is_ok(), "{levels}");
    }
}

#[test]
fn names_of_defaults_count_for_their_size() {
    let name = "k".repeat(100_000);
    let schema = schema(&json_text!("a": {
        "type": "array",
        "items": {"type": "object", "properties": {(quoted!("{name}")): {"type": "integer", "default": 1}}}
    }));
    let mut object = Value::from([("a", (0..1_000).map(|_| Value::map()).collect::<Value>())]);
    assert!(set_defaults(&schema, &mut object).is_err());
}

#[test]
fn patterns_and_required_names_count_as_checks() {
    let required = vec![r#""b""#; 10_000].join(",");
    let items = vec![r#"{"b":1}"#; 5_000].join(",");
    let pattern = "a{1000}".repeat(3_000);
    let texts = vec![r#""""#; 100_000].join(",");

    for (items_schema, items) in [
        (json_text!({"type": "object", "required": [required]}), items),
        (json_text!({"type": "string", "pattern": quoted!("|{pattern}")}), texts),
    ] {
        let schema = schema(&json_text!("a": {"type": "array", "items": items_schema}));
        let messages = errors(&schema, &json(&json_text!({"a": [items]})), None, Scope::Object);
        assert!(messages[0].starts_with("<nil>: Internal error: validation stopped after"), "{messages:?}");
    }
}

#[test]
fn value_that_is_too_long_to_show_is_still_invalid() {
    let schema = schema(r#""a":{"type":"string","pattern":"^a$"}"#);
    let object = Value::from([("a", "\x7f".repeat(2_500_000).into())]);
    assert_eq!(errors(&schema, &object, None, Scope::Object).len(), 1);
}

#[test]
fn unknown_members_of_deep_objects_have_limited_paths() {
    let schema = schema(r#""m":{"type":"object","x-kubernetes-preserve-unknown-fields":true}"#);
    let mut object = Value::map();
    let key = "k".repeat(100_000);
    for number in 0..1_000 {
        *object.entry_at(&[&format!("{key}{number}")]).unwrap() = Value::Int(1);
    }

    let mut unknown = Vec::new();
    prune(&schema, &mut object, Some(&mut unknown));
    assert_eq!((object, unknown.len()), (Value::map(), 84));
}

/// An invalid value at each level, none of which has changed: each level is compared with its old value once.
#[test]
fn deep_updates_take_linear_time() {
    let work = || {
        let mut schema = r#"{"type":"object","maxProperties":0}"#.to_owned();
        let mut object = "{}".to_owned();
        for _ in 0..900 {
            schema = json_text!({"type": "object", "maxProperties": 1, "properties": {"a": schema}});
            object = json_text!({"a": object, "b": 1});
        }

        let schema = Structural::compile(&json(&schema)).unwrap();
        let messages = errors(&schema, &json(&object), Some(&json(&object)), Scope::Object);
        assert_eq!(messages.len(), 900);
    };
    std::thread::Builder::new().stack_size(STACK_SIZE).spawn(work).unwrap().join().unwrap();
}

#[test]
fn deep_schemas_are_rejected() {
    let work = || {
        let deep = (0..2_000).fold("{}".to_owned(), |inner, _| json_text!({"not": inner}));
        let error = Structural::compile(&json(&deep)).unwrap_err();
        assert_eq!(error, "OpenAPIV3Schema is nested more than 1000 levels deep");
    };
    std::thread::Builder::new().stack_size(STACK_SIZE).spawn(work).unwrap().join().unwrap();
}

#[test]
fn patterns_are_shared() {
    let schema = compile(
        r#"{"type":"object","properties":{"a":{"type":"string","pattern":"^a"},"b":{"type":"string","pattern":"^a"}}}"#,
    );
    let pattern = |name: &str| {
        let constraints = schema.property(name).and_then(|schema| schema.constraints.as_ref()).unwrap();
        std::sync::Arc::as_ptr(constraints.pattern.as_ref().unwrap())
    };

    assert_eq!(pattern("a"), pattern("b"));
}
