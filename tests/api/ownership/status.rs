//! Generates a status for any kind: a value in each simple member, or a fixed status where validation needs
//! more.

use pintle_meta::value::parse;
use pintle_meta::{Map, Value};
use pintle_schema::types::{ListMarker, Special, Struct, Type};

/// Maximum depth of a generated status.
const DEPTH: usize = 3;

/// Valid status of each kind whose validation checks more than types.
const VALID_STATUSES: &[(&str, &str)] = &[
    ("CertificateSigningRequest", r#"{"conditions":[{"type":"Failed","status":"True","reason":"Set"}]}"#),
    ("Job", r#"{"active":3,"ready":2,"startTime":"2026-01-02T03:04:05Z"}"#),
    (
        "Node",
        r#"{"phase":"Running","addresses":[{"type":"Hostname","address":"n"}],"capacity":{"cpu":"5"},"volumesInUse":["v"]}"#,
    ),
    (
        "PersistentVolumeClaim",
        r#"{"phase":"Bound","capacity":{"storage":"5"},"conditions":[{"type":"Resizing","status":"True"}]}"#,
    ),
    (
        "Pod",
        r#"{"phase":"Running","message":"Set","podIP":"10.1.2.3","podIPs":[{"ip":"10.1.2.3"}],"conditions":[{"type":"Ready","status":"True"}]}"#,
    ),
    (
        "ResourceClaim",
        r#"{"allocation":{"nodeSelector":{"nodeSelectorTerms":[{"matchExpressions":[{"key":"a","operator":"Exists"}]}]}}}"#,
    ),
    ("ResourceQuota", r#"{"hard":{"pods":"5"},"used":{"pods":"3"}}"#),
];

/// Status of the type that `schema` has for it; `None` when it has none.
pub(crate) fn sample_status(kind: &str, schema: &Struct) -> Option<Value> {
    if let Some((_, status)) = VALID_STATUSES.iter().find(|(known, _)| *known == kind) {
        return Some(parse(status.as_bytes()).unwrap());
    }
    let (_, field) = schema.field("status")?;
    Some(sample_value(&field.ty, DEPTH)).filter(|status| !status.is_empty())
}

fn sample_value(ty: &Type, depth: usize) -> Value {
    match ty {
        Type::Bool => Value::Bool(true),
        Type::Int(_) => Value::Int(3),
        Type::Float => Value::Float(1.5),
        Type::String => Value::from("Set"),
        Type::Bytes => Value::from("c2V0"),
        Type::Special(Special::Time) => Value::from("2026-01-02T03:04:05Z"),
        Type::Special(Special::MicroTime) => Value::from("2026-01-02T03:04:05.000006Z"),
        Type::Special(Special::Quantity) => Value::from("5"),
        Type::Special(Special::IntOrString) => Value::Int(3),
        Type::Special(_) => Value::Null,
        Type::Map(map) => match sample_value(&map.value, depth.saturating_sub(1)) {
            value if value.is_empty() => Value::Null,
            value => Value::from([("set", value)]),
        },
        Type::List(list) if depth > 0 || matches!(list.list_marker, ListMarker::Set) => {
            match sample_value(&list.item, depth.saturating_sub(1)) {
                item if item.is_empty() => Value::Null,
                item => [item].into_iter().collect(),
            }
        }
        Type::Struct(ty) if depth > 0 => Value::Map(members(ty, depth - 1)),
        Type::List(_) | Type::Struct(_) => Value::Null,
    }
}

fn members(ty: &Struct, depth: usize) -> Map {
    let mut map = Map::new();
    for field in ty.fields() {
        let value = match field.allowed.iter().find(|word| !word.is_empty()) {
            Some(word) if matches!(field.ty, Type::String) => Value::from(word.clone()),
            // `status` of a condition.
            _ if field.name == "status" && matches!(field.ty, Type::String) => Value::from("True"),
            _ => sample_value(&field.ty, depth),
        };
        if !value.is_empty() {
            map.insert(field.name.clone(), value);
        }
    }
    map
}
