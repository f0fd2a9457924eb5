//! Custom resources: CRDs and their objects, from the first create to the deletion of the CRD.

mod changes;
mod conversion;
mod deletion;
mod documents;
mod life;
mod scale;
mod selectable_fields;
mod servers;
mod start;

use crate::fixtures::{RAW, crd_with_schema, with_raw};
use serde_json::{Value as Json, json};
use std::fmt::Display;

/// CRD of `PLURAL.example.com` with the version v1. A schema that is too deep for `json!` may be text.
fn crd(plural: &str, scope: &str, schema: &(impl Display + ?Sized)) -> String {
    with_raw(&crd_with_schema(plural, scope, &kind(plural), &json!(RAW)), &schema.to_string())
}

/// Kind that [`crd`] gives to a resource: `Foos` for `foos`.
fn kind(plural: &str) -> String {
    format!("{}{}", plural[..1].to_uppercase(), &plural[1..])
}

/// Object of `example.com/v1` with nothing but a name.
fn custom_object(kind: &str, name: &str) -> Json {
    json!({"apiVersion": "example.com/v1", "kind": kind, "metadata": {"name": name}})
}

/// Schema of an object with these properties.
fn object_schema(properties: Json) -> Json {
    json!({"type": "object", "properties": properties})
}
