//! Values in the format of kube-apiserver's errors: Go's JSON of the internal types, which have no JSON tags. So all
//! fields are shown by their Go names, and nil as null.

use crate::types::{Field, Special, Struct, Type};
use pintle_meta::{Map, Str, Value};

/// Types of apimachinery have JSON tags, so they keep their JSON names.
const MACHINERY: &str = "io.k8s.apimachinery.";

/// Type of a value.
#[derive(Clone, Copy, Debug)]
pub(super) enum Shape<'a> {
    /// Struct.
    Struct(&'a Struct),
    /// Any other type.
    Other(&'a Type),
}

impl<'a> Shape<'a> {
    pub(super) fn of(ty: &'a Type) -> Shape<'a> {
        match ty {
            Type::Struct(ty) => Shape::Struct(ty),
            other => Shape::Other(other),
        }
    }

    /// Type of a field, or of the values of a map.
    pub(super) fn member(self, name: &str) -> Option<Shape<'a>> {
        match self {
            Shape::Struct(ty) => ty.field(name).map(|(_, field)| Shape::of(&field.ty)),
            Shape::Other(Type::Map(map)) => Some(Shape::of(&map.value)),
            Shape::Other(_) => None,
        }
    }

    /// Value of a field that is not set; `None` if the field does not exist.
    pub(super) fn absent(self, name: &str) -> Option<Value> {
        match self {
            Shape::Struct(ty) => ty.field(name).map(|(_, field)| go_field(ty, field, &Map::new())),
            Shape::Other(_) => None,
        }
    }

    /// Type of the items of a list.
    pub(super) fn item(self) -> Option<Shape<'a>> {
        match self {
            Shape::Other(Type::List(list)) => Some(Shape::of(&list.item)),
            _ => None,
        }
    }
}

/// `value` as Go prints it.
pub(super) fn in_go(value: &Value, shape: Shape<'_>) -> Value {
    match (shape, value) {
        (Shape::Struct(ty), Value::Map(members))
            if !ty.openapi_name.starts_with(MACHINERY) && !ty.is_open() =>
        {
            go_struct(ty, members)
        }
        (Shape::Other(Type::List(list)), Value::List(items)) => {
            items.iter().map(|item| in_go(item, Shape::of(&list.item))).collect()
        }
        (Shape::Other(Type::Map(map)), Value::Map(members)) => {
            let member = |(key, value): (&Str, &Value)| (key.clone(), in_go(value, Shape::of(&map.value)));
            let mut members: Map = members.iter().map(member).collect();
            members.sort();
            Value::Map(members)
        }
        _ => value.clone(),
    }
}

fn go_struct(ty: &Struct, members: &Map) -> Value {
    let name = |field: &Field| Str::from(field.go_name.rsplit('.').next().unwrap_or_default());
    let is_embedded = |field: &Field| matches!(field.go_name.as_str(), "ObjectMeta" | "ListMeta");

    // Metadata is embedded and has JSON tags, so its fields are shown inline.
    let embedded = ty.fields().iter().filter(|field| is_embedded(field));
    let metadata = embedded.filter_map(|field| members.get(&field.name)?.as_map());
    let mut shown: Map =
        metadata.flat_map(|map| map.iter().map(|(key, value)| (key.clone(), value.clone()))).collect();
    // Those tags omit an empty list, such as `ownerReferences`.
    shown.retain(|_, value| !matches!(value, Value::List(items) if items.is_empty()));

    let is_own = |field: &&Field| !field.go_name.starts_with("TypeMeta.") && !is_embedded(field);
    let Some(printed) = ty.printed_as() else {
        let own_fields = ty.fields().iter().filter(is_own);
        shown.extend(own_fields.map(|field| (name(field), go_field(ty, field, members))));
        return Value::Map(shown);
    };

    let entry = |(printed_name, internal_only): &(Str, Option<Value>)| {
        let value = match internal_only {
            // Only the internal type has the field; callers may have set it.
            Some(default) => members.get(printed_name).unwrap_or(default).clone(),
            None => {
                let field = ty.fields().iter().find(|field| name(field) == *printed_name);
                field.map(|field| go_field(ty, field, members)).unwrap_or_default()
            }
        };
        (printed_name.clone(), value)
    };
    shown.extend(printed.iter().map(entry));
    Value::Map(shown)
}

/// Field of `owner`.
fn go_field(owner: &Struct, field: &Field, members: &Map) -> Value {
    match members.get(&field.name) {
        Some(value) if !value.is_null() && is_schema_or_other(&field.ty) => {
            schema_or_other(owner, &field.ty, value)
        }
        Some(Value::Map(entries)) if matches!(&field.ty, Type::Map(map) if is_schema_or_other(&map.value)) => {
            let ty = Type::Special(Special::SchemaOrStrings);
            let mut shown: Map = entries
                .iter()
                .map(|(key, value)| (key.clone(), schema_or_other(owner, &ty, value)))
                .collect();
            shown.sort();
            Value::Map(shown)
        }
        Some(value) if !value.is_null() => in_go(value, Shape::of(&field.ty)),
        _ if field.pointer => Value::Null,
        _ => zero(&field.ty),
    }
}

fn is_schema_or_other(ty: &Type) -> bool {
    matches!(ty, Type::Special(Special::SchemaOrArray | Special::SchemaOrBool | Special::SchemaOrStrings))
}

/// Value that is a schema like the one that contains it, or a list of schemas or strings, or a boolean.
fn schema_or_other(schema: &Struct, ty: &Type, value: &Value) -> Value {
    let single = match value {
        Value::Map(_) => in_go(value, Shape::Struct(schema)),
        _ => Value::Null,
    };

    match ty {
        Type::Special(Special::SchemaOrBool) => {
            let allows = *value != Value::Bool(false);
            Value::from([("Allows", Value::Bool(allows)), ("Schema", single)])
        }
        _ => {
            let list = match value.as_list() {
                Some(items) => items.iter().map(|item| in_go(item, Shape::Struct(schema))).collect(),
                None => Value::Null,
            };
            let name =
                if matches!(ty, Type::Special(Special::SchemaOrArray)) { "JSONSchemas" } else { "Property" };
            Value::from([("Schema", single), (name, list)])
        }
    }
}

/// Zero value of a Go type that is not a pointer.
fn zero(ty: &Type) -> Value {
    match ty {
        Type::Bool => Value::Bool(false),
        Type::Int(_) | Type::Float => Value::Int(0),
        Type::String => Value::from(""),
        Type::Special(Special::Quantity) => Value::from("0"),
        Type::Special(Special::Duration) => Value::from("0s"),
        Type::Special(Special::IntOrString) => Value::Int(0),
        Type::Struct(ty) if !ty.openapi_name.starts_with(MACHINERY) => go_struct(ty, &Map::new()),
        Type::Struct(ty) => crate::decode::zero(ty),
        Type::Bytes | Type::Special(_) | Type::List(_) | Type::Map(_) => Value::Null,
    }
}
