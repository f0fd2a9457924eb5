//! Errors of updates: those in unchanged values are dropped.

use super::{check_update, errors, json, schema};
use crate::structural::Scope;

#[test]
fn unchanged_values_may_be_invalid() {
    let only_x = r#""a":{"type":"string","enum":["x"]},"b":{"type":"integer"}"#;
    check_update(only_x, r#"{"a":"y","b":1}"#, r#"{"a":"y","b":2}"#, &[]);
    check_update(
        only_x,
        r#"{"a":"y"}"#,
        r#"{"a":"z"}"#,
        &[r#"a: Unsupported value: "z": supported values: "x""#],
    );
    check_update(only_x, "{}", r#"{"a":"y"}"#, &[r#"a: Unsupported value: "y": supported values: "x""#]);
}

#[test]
fn error_of_an_object_belongs_to_the_object() {
    let needs_y = r#""a":{"type":"object","properties":{"x":{"type":"string"},"y":{"type":"string"}},"required":["y"]},
        "b":{"type":"string"}"#;
    check_update(needs_y, r#"{"a":{"x":"1"}}"#, r#"{"a":{"x":"1"},"b":"2"}"#, &[]);
    check_update(needs_y, r#"{"a":{"x":"1"}}"#, r#"{"a":{"x":"2"}}"#, &["a.y: Required value"]);
}

#[test]
fn items_are_found_by_their_keys() {
    let list = r#""a":{"type":"array","x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["n"],
        "items":{"type":"object","properties":{"n":{"type":"string"},"v":{"type":"integer","maximum":5}}}}"#;
    check_update(
        list,
        r#"{"a":[{"n":"p","v":9},{"n":"q","v":9}]}"#,
        r#"{"a":[{"n":"q","v":9},{"n":"p","v":9},{"n":"r","v":9}]}"#,
        &["a[2].v: Invalid value: 9: a[2].v in body should be less than or equal to 5"],
    );
}

#[test]
fn atomic_lists_are_one_value() {
    let list = r#""a":{"type":"array","items":{"type":"integer","maximum":5}}"#;
    check_update(list, r#"{"a":[9,1]}"#, r#"{"a":[9,1]}"#, &[]);
    check_update(
        list,
        r#"{"a":[9,1]}"#,
        r#"{"a":[9,2]}"#,
        &["a[0]: Invalid value: 9: a[0] in body should be less than or equal to 5"],
    );
}

#[test]
fn errors_inside_alternatives_belong_to_the_whole_value() {
    let only_1 = r#""a":{"type":"object","properties":{"x":{"type":"string"},"y":{"type":"string"}},
        "allOf":[{"properties":{"x":{"enum":["1"]}}}]}"#;
    check_update(only_1, r#"{"a":{"x":"2"}}"#, r#"{"a":{"x":"2"}}"#, &[]);
    check_update(
        only_1,
        r#"{"a":{"x":"2","y":"1"}}"#,
        r#"{"a":{"x":"2","y":"2"}}"#,
        &[
            r#"a.x: Unsupported value: "2": supported values: "1""#,
            r#"<nil>: Invalid value: "": "a" must validate all the schemas (allOf). None validated"#,
        ],
    );
}

#[test]
fn preserved_members_count_as_changed() {
    check_update(
        r#""a":{"type":"object","x-kubernetes-preserve-unknown-fields":true,"properties":{"x":{"type":"string"}},
            "required":["y"]}"#,
        r#"{"a":{"x":"2","z":1}}"#,
        r#"{"a":{"x":"2","z":1}}"#,
        &["a.y: Required value"],
    );
}

#[test]
fn type_of_the_object_always_counts_as_changed() {
    check_update(
        r#""kind":{"type":"string","enum":["x"]}"#,
        r#"{"kind":"y"}"#,
        r#"{"kind":"y","b":1}"#,
        &[r#"kind: Unsupported value: "y": supported values: "x""#],
    );
}

#[test]
fn duplicates_stay_allowed_where_an_object_has_some() {
    let set = r#""a":{"type":"array","items":{"type":"string"},"x-kubernetes-list-type":"set"}"#;
    check_update(set, r#"{"a":["x","x"]}"#, r#"{"a":["x","x","y","y"]}"#, &[]);
    check_update(set, r#"{"a":["x"]}"#, r#"{"a":["x","x"]}"#, &[r#"a[1]: Duplicate value: "x""#]);
}

/// A CRD became stricter, and a controller writes the status of an old object.
#[test]
fn status_update_only_validates_changes_of_status() {
    let schema = schema(
        r#""spec":{"type":"object","properties":{"a":{"type":"integer"}},"required":["b"]},
            "status":{"type":"object","properties":{"p":{"type":"string","enum":["x"]},"q":{"type":"integer"}}}"#,
    );
    let status_errors =
        |old: &str, object: &str| errors(&schema, &json(object), Some(&json(old)), Scope::Status);
    let old = r#"{"spec":{"a":"no"},"status":{"p":"y"}}"#;

    assert_eq!(status_errors(old, r#"{"spec":{"a":"no"},"status":{"p":"y","q":1}}"#), [""; 0]);
    assert_eq!(
        status_errors(old, r#"{"spec":{"a":"no"},"status":{"p":"y","q":"s"}}"#),
        [r#"status.q: Invalid value: "string": q in body must be of type integer: "string""#]
    );
    assert_eq!(status_errors(old, "{}"), [""; 0]);
}
