//! Types of expressions from structural schemas, with the sizes that costs depend on.

use crate::structural::{Constraints, ListType, SchemaType, Structural};
use pintle_cel::{DeclaredKind, DeclaredObject, DeclaredType, ListKind};
use pintle_meta::{Str, Value};
use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, LazyLock};

/// Bytes of the largest request that the estimates assume.
const REQUEST_MAX: u64 = 3 * 1024 * 1024;
/// Characters of a duration or a time with quotation marks.
const TIME_MAX: u64 = 32;
/// Characters of a date with quotation marks.
const DATE_SIZE: u64 = 12;
/// Characters of the longest name of an object.
const NAME_MAX: i64 = 253;

/// Properties that every resource has in expressions.
static TYPE_AND_NAMES: LazyLock<[(Str, Structural); 3]> = LazyLock::new(|| {
    let text = || Structural::of_type(SchemaType::String);
    let mut metadata = Structural::of_type(SchemaType::Object);
    metadata.properties = vec![("generateName".into(), Arc::new(text())), ("name".into(), Arc::new(text()))];
    [("apiVersion".into(), text()), ("kind".into(), text()), ("metadata".into(), metadata)]
});

/// Type of the values of a schema. `None` if expressions cannot use them. The root of a custom resource and of embedded
/// objects has a kind, an apiVersion, and names in its metadata, whatever the schema says.
///
/// Upstream: common.SchemaDeclType
pub fn declared_type(schema: &Structural, is_resource_root: bool) -> Option<DeclaredType> {
    if is_resource_root != schema.embedded_resource {
        return new_type(schema, is_resource_root);
    }
    // Each level of a schema can have rules, which need the types of all levels below.
    schema.declared_type.get_or_init(|| new_type(schema, is_resource_root)).clone()
}

fn new_type(schema: &Structural, is_resource_root: bool) -> Option<DeclaredType> {
    let constraints = schema.constraints.as_deref();
    let max = |limit: fn(&Constraints) -> Option<i64>| {
        constraints.and_then(limit).map(|limit| u64::try_from(limit).unwrap_or(0))
    };
    let max_length = max(|constraints| constraints.max_length);

    let (kind, max_elements, min_size) = if schema.int_or_string {
        (DeclaredKind::IntOrString, max_length.map_or(REQUEST_MAX - 2, |length| length.saturating_mul(4)), 1)
    } else {
        match schema.ty? {
            SchemaType::Array => {
                let items = schema.items.as_deref()?;
                let item = declared_type(items, items.embedded_resource)?;
                // As many of the smallest items as fit between the brackets, each with a comma.
                let estimate = (REQUEST_MAX - 2) / item.min_size.saturating_add(1);
                let list = match schema.list_type {
                    ListType::Atomic => ListKind::Atomic,
                    ListType::Set => ListKind::Set,
                    ListType::Map => ListKind::Map(schema.list_map_keys.clone()),
                };
                let max_items = max(|constraints| constraints.max_items).unwrap_or(estimate);
                (DeclaredKind::List(Arc::new(item), list), max_items, 2)
            }
            SchemaType::Object => match schema.values() {
                Some(values) => {
                    let value = declared_type(values, values.embedded_resource)?;
                    // An entry also has a key of two bytes, its quotes, a colon and a comma.
                    let estimate = (REQUEST_MAX - 2) / value.min_size.saturating_add(6);
                    let max_properties = max(|constraints| constraints.max_properties).unwrap_or(estimate);
                    (DeclaredKind::Map(Arc::new(value)), max_properties, 2)
                }
                None => object_type(schema, is_resource_root),
            },
            SchemaType::String => string_type(constraints, max_length),
            SchemaType::Boolean => (DeclaredKind::Bool, 0, 4),
            SchemaType::Integer => (DeclaredKind::Int, 0, 1),
            SchemaType::Number => (DeclaredKind::Double, 0, 1),
        }
    };
    Some(DeclaredType { kind, max_elements, min_size, nullable: schema.nullable })
}

fn object_type(schema: &Structural, is_resource_root: bool) -> (DeclaredKind, u64, u64) {
    let required = schema.constraints.iter().flat_map(|constraints| &constraints.required);
    let required: HashSet<&Str> = required.collect();
    let adds_names = is_resource_root && !declares_type_and_names(schema);
    let bounded = if adds_names && schema.has_bounded_names { Some(bounded_metadata(schema)) } else { None };

    let mut properties: BTreeMap<&Str, &Structural> =
        schema.properties.iter().map(|(name, property)| (name, &**property)).collect();
    if adds_names {
        properties.extend(TYPE_AND_NAMES.iter().chain(&bounded).map(|(name, property)| (name, property)));
    }

    // The smallest object is `{}`. Each required member adds its name, two quotes, a colon and a comma.
    let mut min_size: u64 = 2;
    let mut fields: Vec<(Str, DeclaredType)> = Vec::with_capacity(properties.len());
    for (field, property) in properties {
        let Some(ty) = declared_type(property, property.embedded_resource) else {
            continue;
        };
        // The server adds defaults, so clients need not send them.
        if required.contains(field) && property.default.is_null() {
            min_size =
                min_size.saturating_add(field.len() as u64).saturating_add(ty.min_size).saturating_add(4);
        }
        fields.push((field.clone(), ty));
    }

    (DeclaredKind::Object(Arc::new(DeclaredObject::unnamed(fields))), 0, min_size)
}

/// The property `metadata` of a resource, with names no longer than the server or the schema allows.
///
/// Upstream: model.cappedLengthStringType
fn bounded_metadata(schema: &Structural) -> (Str, Structural) {
    let bounded = |name: &str, max: i64| {
        let declared = schema.property("metadata").and_then(|metadata| metadata.property(name));
        let declared_max = declared.and_then(|declared| declared.constraints.as_ref()?.max_length);
        let max_length = Some(declared_max.map_or(max, |declared| declared.min(max)));

        let mut text = Structural::of_type(SchemaType::String);
        text.constraints = Some(Box::new(Constraints { max_length, ..Constraints::default() }));
        (Str::from(name), Arc::new(text))
    };

    let mut metadata = Structural::of_type(SchemaType::Object);
    // A generated name has a suffix.
    metadata.properties = vec![bounded("generateName", NAME_MAX - 1), bounded("name", NAME_MAX)];
    ("metadata".into(), metadata)
}

/// Whether a schema declares all of [`TYPE_AND_NAMES`]. Only then do its own limits and fields of them count.
///
/// Upstream: model.WithTypeAndObjectMeta
fn declares_type_and_names(schema: &Structural) -> bool {
    let is_text = |schema: &Structural, name: &str| {
        schema.property(name).is_some_and(|property| property.ty == Some(SchemaType::String))
    };
    let has_names = schema.property("metadata").is_some_and(|metadata| {
        metadata.ty == Some(SchemaType::Object)
            && is_text(metadata, "name")
            && is_text(metadata, "generateName")
    });
    has_names && is_text(schema, "apiVersion") && is_text(schema, "kind")
}

fn string_type(constraints: Option<&Constraints>, max_length: Option<u64>) -> (DeclaredKind, u64, u64) {
    let format = constraints.map_or("", |constraints| constraints.format.as_str());
    match format {
        "byte" => (DeclaredKind::Bytes, max_length.unwrap_or(REQUEST_MAX - 2), 2),
        "duration" => (DeclaredKind::Duration, TIME_MAX, 3),
        "date" => (DeclaredKind::Date, DATE_SIZE, DATE_SIZE),
        "date-time" => (DeclaredKind::Timestamp, TIME_MAX, 21),
        _ => {
            let allowed = constraints.map_or(&[][..], |constraints| &constraints.allowed);
            let longest = allowed.iter().filter_map(Value::as_str).map(|text| text.len() as u64).max();
            let size = match max_length {
                // A character has up to four bytes.
                Some(length) => length.saturating_mul(4),
                None if allowed.is_empty() => REQUEST_MAX - 2,
                None => longest.unwrap_or(0),
            };
            (DeclaredKind::String, size, 2)
        }
    }
}
