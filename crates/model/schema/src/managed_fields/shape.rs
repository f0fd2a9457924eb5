//! How server-side apply treats a value: atomic, by members or by items. Like structured-merge-diff's schema, which
//! kube-openapi's schemaconv builds from the published types.

use super::PathElement;
use super::element::canonical;
use crate::form::{is_unprinted, without_unprinted_below};
use crate::types::{
    CompiledSchema, Field, ListMarker, ListType, MapMarker, OpenSchema, Special, Struct, Type,
};
use pintle_meta::field::go_quote;
use pintle_meta::{Map, Value};
use std::sync::Arc;

/// Type of a whole object. It holds the compiled schema of a custom one, which has the types of its members.
pub(super) struct Root<'a> {
    ty: &'a Struct,
    pub(super) compiled: Option<Arc<CompiledSchema>>,
}

impl<'a> Root<'a> {
    pub(super) fn of(ty: &'a Struct) -> Root<'a> {
        Root { ty, compiled: ty.open().map(OpenSchema::compiled) }
    }

    pub(super) fn shape(&self) -> Shape<'_> {
        Shape::Struct(self.ty, self.compiled.as_ref().map_or(self.ty, |compiled| &compiled.apply_type))
    }
}

/// Type of a value, and the marker of the field that has it.
#[derive(Clone, Copy, Debug)]
pub(super) struct FieldType<'a> {
    ty: &'a Type,
    map_marker: MapMarker,
}

/// Type of a value for server-side apply.
#[derive(Clone, Copy, Debug)]
pub(super) enum Shape<'a> {
    /// Scalar.
    Scalar(Scalar),
    /// Struct, and the type with all of its members. They differ only for a whole custom object.
    Struct(&'a Struct, &'a Struct),
    /// Map with this type of values.
    Map(&'a Type),
    /// List.
    List(&'a ListType),
    /// Unknown type: the value decides. Lists are atomic.
    Any,
}

/// Expected type of a scalar.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scalar {
    /// A number.
    Number,
    /// Text.
    Text,
    /// A boolean.
    Boolean,
    /// A number, text or a boolean.
    Untyped,
    /// Any value, a list or a map too.
    Anything,
}

/// Unknown type.
static ANY: Type = Type::Special(Special::Json);

impl<'a> FieldType<'a> {
    /// Value of this type.
    pub(super) fn of(ty: &'a Type) -> FieldType<'a> {
        FieldType { ty, map_marker: MapMarker::Unset }
    }

    /// Field of a struct.
    pub(super) fn of_field(field: &'a Field) -> FieldType<'a> {
        FieldType { ty: &field.ty, map_marker: field.map_marker }
    }

    /// Type of the value.
    pub(super) fn shape(self) -> Shape<'a> {
        match self.ty {
            Type::Bool => Shape::Scalar(Scalar::Boolean),
            Type::Int(_) | Type::Float => Shape::Scalar(Scalar::Number),
            Type::String | Type::Bytes => Shape::Scalar(Scalar::Text),
            Type::Special(Special::Duration) => Shape::Scalar(Scalar::Text),
            Type::Special(Special::Time | Special::MicroTime | Special::Quantity) => {
                Shape::Scalar(Scalar::Untyped)
            }
            Type::Special(Special::RawExtension) => Shape::Scalar(Scalar::Anything),
            Type::Special(_) => Shape::Any,
            Type::Struct(ty) => Shape::Struct(ty, ty),
            Type::Map(map) => Shape::Map(&map.value),
            Type::List(list) => Shape::List(list),
        }
    }

    /// The value without the empty members that Go omits, at any depth. `None` if it has none.
    pub(super) fn without_unprinted(self, value: &Value) -> Option<Value> {
        without_unprinted_below(self.ty, value)
    }

    /// Whether the list or map is atomic. The marker of the field has priority over that of the type.
    pub(super) fn is_atomic(self) -> bool {
        match (self.ty, self.map_marker) {
            (Type::List(list), _) => matches!(list.list_marker, ListMarker::Unset | ListMarker::Atomic),
            (Type::Struct(ty), MapMarker::Unset) => ty.atomic,
            (_, map_marker) => map_marker == MapMarker::Atomic,
        }
    }
}

impl<'a> Shape<'a> {
    /// Type and marker of the field `name`; `None` if the type has no such field.
    pub(super) fn member(self, name: &str) -> Option<FieldType<'a>> {
        match self {
            Shape::Struct(_, ty) => {
                let field = ty.field(name).map(|(_, field)| FieldType::of_field(field));
                field.or_else(|| ty.additional.as_ref().map(FieldType::of))
            }
            Shape::Map(value) => Some(FieldType::of(value)),
            Shape::Any => Some(FieldType::of(&ANY)),
            Shape::Scalar(_) | Shape::List(_) => None,
        }
    }

    /// Whether Go would print the member `name` with this value.
    #[inline]
    pub(super) fn is_printed(self, name: &str, value: &Value) -> bool {
        // Most values are not empty and need no look at the type.
        if !value.is_empty() {
            return true;
        }

        let Shape::Struct(ty, _) = self else { return true };
        ty.field(name).is_none_or(|(_, field)| !is_unprinted(field, value))
    }

    /// Whether `name` is a field of the struct.
    pub(super) fn has_field(self, name: &str) -> bool {
        matches!(self, Shape::Struct(_, ty) if ty.field(name).is_some())
    }

    /// Whether `value` can have members. Null has none.
    pub(super) fn has_members(self, value: &Value) -> bool {
        match self {
            Shape::Struct(..) | Shape::Map(_) => true,
            Shape::Any => matches!(value, Value::Map(_) | Value::Null),
            Shape::Scalar(_) | Shape::List(_) => false,
        }
    }
}

/// Reason why a list item has no key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Unkeyed {
    /// An item that is null.
    #[error("associative list with keys may not have a null element")]
    Null,
    /// An item that has no members.
    #[error("associative list with keys may not have non-map elements")]
    NoMap,
    /// A list item without any of its keys.
    #[error(
        "associative list with keys has an element that omits all key fields [{0}] (and doesn't have default values for any key fields)"
    )]
    NoKeys(String),
    /// A map in a set.
    #[error("associative list without keys has an element that's a map type")]
    MapInSet,
    /// A list in a set.
    #[error("not supported: associative list with lists as elements")]
    ListInSet,
    /// Null in a set.
    #[error("associative list without keys has an element that's an explicit null")]
    NullInSet,
}

/// Path element of an item of a keyed list or a set: its key fields, with their defaults. An item without an optional
/// key field differs from one with it.
pub(super) fn item_element(ty: &ListType, item: &Value) -> Result<PathElement, Unkeyed> {
    let ListMarker::Map(keys) = &ty.list_marker else {
        return match item {
            Value::Map(_) => Err(Unkeyed::MapInSet),
            Value::List(_) => Err(Unkeyed::ListInSet),
            Value::Null => Err(Unkeyed::NullInSet),
            scalar => Ok(PathElement::of_value(scalar)),
        };
    };

    let map = match item {
        Value::Map(map) => map,
        Value::Null => return Err(Unkeyed::Null),
        _ => return Err(Unkeyed::NoMap),
    };

    let mut fields = Vec::with_capacity(keys.len());
    for key in keys {
        if let Some(value) = map.get(key).cloned().or_else(|| key_default(&ty.item, key)) {
            fields.push((key.clone(), canonical(value)));
        }
    }
    if fields.is_empty() {
        let quoted: Vec<_> = keys.iter().map(|key| go_quote(key)).collect();
        return Err(Unkeyed::NoKeys(quoted.join(" ")));
    }

    if !fields.is_sorted_by(|(a, _), (b, _)| a <= b) {
        fields.sort_by(|(a, _), (b, _)| a.cmp(b));
    }
    Ok(PathElement::Key(fields))
}

/// Each key of `sorted` once, with its item unless there are several.
pub(super) fn unique_items(
    sorted: Vec<(PathElement, &Value)>,
) -> impl Iterator<Item = (PathElement, Option<&Value>)> {
    let mut items = sorted.into_iter().peekable();
    std::iter::from_fn(move || {
        let (element, item) = items.next()?;
        let mut unique_item = Some(item);
        while items.next_if(|(next, _)| *next == element).is_some() {
            unique_item = None;
        }
        Some((element, unique_item))
    })
}

fn key_default(item: &Type, key: &str) -> Option<Value> {
    let (_, field) = item.as_struct()?.field(key)?;
    field.published_default()
}

/// Members of a map; `None` if the value is null, empty or not a map.
pub(super) fn members(value: Option<&Value>) -> Option<&Map> {
    value.and_then(Value::as_map).filter(|map| !map.is_empty())
}

/// Items of a list; empty if the value is null or not a list.
pub(super) fn items(value: Option<&Value>) -> &[Value] {
    value.and_then(Value::as_list).map_or(&[], |list| list)
}
