//! Random schemas and objects of custom resources, and what holds for all of them.

use crate::documents::Choices;
use crate::object::Kind;
use pintle_meta::evaluation::Budget;
use pintle_meta::{Map, Value};
use pintle_schema::Struct;
use pintle_schema::decode;
use pintle_schema::structural::{Scope, Structural, prune, set_defaults, validate};
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::validation_rules::ValidationRules;

/// Nested schemas and values.
const DEPTH_MAX: usize = 6;
const NAMES: [&str; 6] = ["a", "b", "c", "apiVersion", "metadata", "d-e"];
const RULES: [&str; 8] = [
    "self == oldSelf",
    "has(self.a)",
    "self.size() < 3",
    "self.all(x, x != '')",
    "self.exists(x, x == self[x])",
    "self.b.c > 1",
    "type(self) == int",
    "self.",
];

/// Generates an `openAPIV3Schema`. Many are structural.
pub fn schema(choices: &mut Choices<'_>) -> Value {
    let mut schema = schema_at(choices, 0);
    if let Value::Map(map) = &mut schema
        && choices.below(8) != 0
    {
        map.insert("type", "object");
    }
    schema
}

fn schema_at(choices: &mut Choices<'_>, depth: usize) -> Value {
    let mut schema = Map::new();
    let types = ["object", "object", "array", "string", "integer", "number", "boolean", "", "thing"];
    // Zeros, which follow the last choice, end it.
    let ty =
        if depth == 0 { "object" } else { choices.one_of(&types[if depth < DEPTH_MAX { 0 } else { 3 }..]) };
    if !ty.is_empty() {
        schema.insert("type", ty);
    }

    match ty {
        "object" => {
            let mut properties = Map::new();
            for _ in 0..choices.below(4) {
                properties.insert(choices.one_of(&NAMES), schema_at(choices, depth + 1));
            }
            match choices.below(8) {
                0 => schema.insert("additionalProperties", schema_at(choices, depth + 1)),
                1 => schema.insert("additionalProperties", Value::Bool(choices.below(2) == 0)),
                _ => schema.insert("properties", Value::Map(properties)),
            };
        }
        "array" => {
            schema.insert("items", schema_at(choices, depth + 1));
        }
        _ => {}
    }

    for _ in 0..choices.below(4) {
        let (name, value) = keyword(choices, depth);
        schema.insert(name, value);
    }
    Value::Map(schema)
}

fn keyword(choices: &mut Choices<'_>, depth: usize) -> (&'static str, Value) {
    let alternatives = |choices: &mut Choices<'_>| -> Value {
        (0..choices.below(3)).map(|_| schema_at(choices, DEPTH_MAX.min(depth + 3))).collect()
    };
    match choices.below(20) {
        0 => ("default", object_at(choices, depth + 1)),
        1 => ("nullable", Value::Bool(true)),
        2 => ("enum", (0..choices.below(3)).map(|_| object_at(choices, DEPTH_MAX)).collect()),
        3 => ("required", (0..choices.below(3)).map(|_| Value::from(choices.one_of(&NAMES))).collect()),
        4 => (
            choices.one_of(&["minimum", "maximum", "multipleOf"]),
            choices.one_of(&[Value::Int(2), Value::Float(0.5)]),
        ),
        5 => (
            choices.one_of(&["minLength", "maxLength", "minItems", "maxItems"]),
            Value::Int(choices.below(4) as i64),
        ),
        6 => (choices.one_of(&["minProperties", "maxProperties"]), Value::Int(choices.below(4) as i64)),
        7 => ("pattern", choices.one_of(&["^a+$", "(", r"\d{2}", ""]).into()),
        8 => ("format", choices.one_of(&["date-time", "int32", "uuid", "byte", "ipv4", "other"]).into()),
        9 => ("uniqueItems", Value::Bool(choices.below(2) == 0)),
        10 => (choices.one_of(&["allOf", "anyOf", "oneOf"]), alternatives(choices)),
        11 => ("not", schema_at(choices, DEPTH_MAX.min(depth + 3))),
        12 => ("x-kubernetes-int-or-string", Value::Bool(true)),
        13 => ("x-kubernetes-preserve-unknown-fields", Value::Bool(true)),
        14 => ("x-kubernetes-embedded-resource", Value::Bool(true)),
        15 => ("x-kubernetes-list-type", choices.one_of(&["set", "map", "atomic", "other"]).into()),
        16 => ("x-kubernetes-list-map-keys", [Value::from(choices.one_of(&NAMES))].into_iter().collect()),
        17 => ("x-kubernetes-map-type", choices.one_of(&["atomic", "granular"]).into()),
        _ => {
            let rule = [("rule", Value::from(choices.one_of(&RULES))), ("message", Value::from("no"))];
            ("x-kubernetes-validations", [Value::from(rule)].into_iter().collect())
        }
    }
}

/// Generates an object with the names that schemas use.
pub fn object(choices: &mut Choices<'_>) -> Value {
    let mut object = object_at(choices, 0);
    if !matches!(object, Value::Map(_)) {
        object = Value::from([("a", object)]);
    }
    object
}

fn object_at(choices: &mut Choices<'_>, depth: usize) -> Value {
    match choices.below(if depth < DEPTH_MAX { 10 } else { 6 }) {
        0 => Value::from("a"),
        1 => Value::from(choices.one_of(&["", "aaaa", "2026-01-02T03:04:05Z", "5", "ü"])),
        2 => Value::Int(choices.below(5) as i64),
        3 => Value::Float(0.5),
        4 => Value::Null,
        5 => Value::Bool(choices.below(2) == 0),
        6 => (0..choices.below(4)).map(|_| object_at(choices, depth + 1)).collect(),
        _ => {
            let members =
                (0..choices.below(5)).map(|_| (choices.one_of(&NAMES).into(), object_at(choices, depth + 1)));
            Value::Map(members.collect())
        }
    }
}

/// Uses a schema for an object. A CRD with this schema is rejected, or all of its rules can be evaluated.
pub fn check(schema: &Value, object: &Value) {
    let is_accepted = is_accepted(schema);
    let Ok(schema) = Structural::compile(schema) else {
        assert!(!is_accepted, "a CRD with an unusable schema was accepted");
        return;
    };

    let mut object = object.clone();
    prune(&schema, &mut object, None);
    let mut unknown = Vec::new();
    let pruned = object.clone();
    prune(&schema, &mut object, Some(&mut unknown));
    assert!(unknown.is_empty() && object == pruned);

    if set_defaults(&schema, &mut object).is_err() {
        return;
    }
    let complete = object.clone();
    assert!(set_defaults(&schema, &mut object).is_ok() && object == complete);

    let rules = ValidationRules::compile(&schema);
    let ty = Struct::new("Fuzz", "v1.Fuzz", "com.example.v1.Fuzz", false);
    for (old, scope) in
        [(None, Scope::Object), (Some(&pruned), Scope::Object), (Some(&pruned), Scope::Status)]
    {
        let mut errors = ErrorList::new();
        let old_value = old.map(|old| FieldValue::root(old, &ty));
        validate(&schema, &FieldValue::root(&object, &ty), old_value.as_ref(), scope, &mut errors);
        if let Some(rules) = &rules {
            rules.validate(&object, old, Budget::UNLIMITED, &mut errors);
        }
        assert!(errors.iter().all(|error| !error.path.is_empty()));
        let is_unusable = |error: &str| error.contains("rule compile error");
        assert!(!is_accepted || !errors.iter().any(|error| is_unusable(&error.to_string())), "{errors:?}");
    }
}

/// Whether a CustomResourceDefinition with this schema is valid.
fn is_accepted(schema: &Value) -> bool {
    let kind = Kind::named("customresourcedefinitions");
    let names = Value::from([
        ("plural", "foos".into()),
        ("singular", "foo".into()),
        ("kind", "Foo".into()),
        ("listKind", "FooList".into()),
    ]);
    let version = Value::from([
        ("name", "v1".into()),
        ("served", Value::Bool(true)),
        ("storage", Value::Bool(true)),
        ("schema", Value::from([("openAPIV3Schema", schema.clone())])),
    ]);
    let spec = Value::from([
        ("group", "example.com".into()),
        ("scope", "Namespaced".into()),
        ("names", names),
        ("versions", [version].into_iter().collect()),
    ]);
    let crd = Value::from([
        ("apiVersion", "apiextensions.k8s.io/v1".into()),
        ("kind", "CustomResourceDefinition".into()),
        ("metadata", Value::from([("name", "foos.example.com".into())])),
        ("spec", spec),
    ]);

    let Ok(decoded) = decode::value(crd, kind.schema()) else { return false };
    let crd = kind.created(decoded.value, "writer");
    let (created, _) = kind.rejections(&crd, &crd);

    for error in created.iter() {
        assert!(!error.path.is_empty() && !error.to_string().is_empty());
    }
    created.is_empty()
}
