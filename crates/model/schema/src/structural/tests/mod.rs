//! Small schemas and objects; the expected errors are those of kube-apiserver.

mod decoding;
mod limits;
mod updates;
mod values;

use super::{Scope, Structural, validate};
use crate::types::Struct;
use crate::validation::{ErrorList, FieldValue};
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_testkit::json_text;
use std::sync::Arc;

pub(super) fn json(text: &str) -> Value {
    parse(text.as_bytes()).unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// Schema of an object with these properties, in JSON.
pub(super) fn schema(properties: &str) -> Arc<Structural> {
    compile(&json_text!({"type": "object", "properties": {..properties}}))
}

pub(super) fn compile(text: &str) -> Arc<Structural> {
    Structural::compile(&json(text)).unwrap_or_else(|error| panic!("{error}: {text}"))
}

pub(super) fn errors(schema: &Structural, object: &Value, old: Option<&Value>, scope: Scope) -> Vec<String> {
    let ty = Struct::new("Tab", "v1.Tab", "com.example.v1.Tab", false);
    let object = FieldValue::root(object, &ty);
    let old = old.map(|old| FieldValue::root(old, &ty));

    let mut errors = ErrorList::new();
    validate(schema, &object, old.as_ref(), scope, &mut errors);
    errors.iter().map(ToString::to_string).collect()
}

/// Compares the errors of a new object with `expected`.
#[track_caller]
pub(super) fn check(properties: &str, object: &str, expected: &[&str]) {
    assert_eq!(errors(&schema(properties), &json(object), None, Scope::Object), expected, "{object}");
}

/// Compares the errors of an update from `old` to `object` with `expected`.
#[track_caller]
pub(super) fn check_update(properties: &str, old: &str, object: &str, expected: &[&str]) {
    let actual = errors(&schema(properties), &json(object), Some(&json(old)), Scope::Object);
    assert_eq!(actual, expected, "{old} {object}");
}
