//! Defaults of types, applied to an object in canonical form. Defaults that depend on other fields follow in
//! `Strategy::set_defaults`.

use crate::decode::{printed, set_field};
use crate::types::{Checks, Field, Struct, Type};
use pintle_meta::quantity::{Quantity, Scale};
use pintle_meta::{Map, Value};
use smallvec::SmallVec;

/// Sets the defaults of all fields below `document` that are not set, or have Go's zero value and are not pointers.
/// Values without missing defaults stay shared in memory.
pub fn apply(ty: &Struct, document: &mut Value) {
    if let Value::Map(map) = document
        && let Some(defaulted) = default_struct(ty, map)
    {
        *document = Value::Map(defaulted);
    }
}

/// Fields of `ty` that get a default, or one below them, unless they are set: one bit for each index. `None` if it has
/// too many fields. Computed once.
#[inline]
pub(crate) fn needed_by(ty: &Struct) -> Option<u64> {
    *ty.needed_defaults.get_or_init(|| {
        if ty.fields().len() > u64::BITS as usize {
            return None;
        }

        let mut needed = 0;
        for (index, field) in ty.fields().iter().enumerate() {
            if default_field(field, printed(field, None).as_ref()).is_some() {
                needed |= 1 << index;
            }
        }
        Some(needed)
    })
}

/// Whether a default would replace `value`.
#[inline]
pub(crate) fn is_unset(field: &Field, value: &Value) -> bool {
    value.is_null() || !field.pointer && value.is_empty()
}

/// Whether `value` has quantities that defaulting rounds up.
#[inline]
pub(crate) fn needs_rounding(field: &Field, value: &Value) -> bool {
    field.thousandths && rounded_up(value).is_some()
}

/// Struct with its defaults; `None` if none is missing.
fn default_struct(ty: &Struct, map: &Map) -> Option<Map> {
    if ty.has_passed(map, Checks::DEFAULTED) {
        return None;
    }

    let mut changes: SmallVec<[(&Field, Value); 8]> = SmallVec::new();
    for field in ty.defaulted() {
        if let Some(value) = default_field(field, map.get(&field.name)) {
            changes.push((field, value));
        }
    }
    if changes.is_empty() {
        ty.note_passed(map, Checks::DEFAULTED);
        return None;
    }

    let mut defaulted = map.clone();
    defaulted.reserve(changes.len());
    for (field, value) in changes {
        set_field(ty, &mut defaulted, &field.name, value);
    }
    ty.note_passed(&defaulted, Checks::DEFAULTED);
    Some(defaulted)
}

/// Value of the field with its defaults; `None` if none is missing.
#[inline]
fn default_field(field: &Field, current: Option<&Value>) -> Option<Value> {
    let mut defaulted = missing_default(field, current).cloned();
    if field.thousandths
        && let Some(rounded) = defaulted.as_ref().or(current).and_then(rounded_up)
    {
        defaulted = Some(rounded);
    }

    let value = defaulted.as_ref().or(current)?;
    default_children(&field.ty, value).or(defaulted)
}

fn default_children(ty: &Type, value: &Value) -> Option<Value> {
    if !ty.leads_to_defaults() {
        return None;
    }

    match (ty, value) {
        (Type::Struct(ty), Value::Map(map)) => default_struct(ty, map).map(Value::Map),
        (Type::List(list), Value::List(items)) => {
            items.replaced(|item| default_children(&list.item, item)).map(Value::List)
        }
        (Type::Map(ty), Value::Map(members)) => {
            members.replaced(|_, member| default_children(&ty.value, member)).map(Value::Map)
        }
        _ => None,
    }
}

/// Default that has to be set.
fn missing_default<'a>(field: &'a Field, current: Option<&Value>) -> Option<&'a Value> {
    let default = field.set_when_unset()?;
    if current.is_some_and(|value| !is_unset(field, value)) {
        return None;
    }

    // A zero default changes nothing if the field is not a pointer.
    if field.pointer || !default.is_empty() { Some(default) } else { None }
}

/// Quantities rounded up to thousandths; `None` if all have this precision.
fn rounded_up(quantities: &Value) -> Option<Value> {
    // The text of a canonical quantity shows whether it may need rounding, so most are not parsed.
    let may_be_finer = |text: &str| text.ends_with(['n', 'u']) || text.contains("e-");
    let map = quantities.as_map()?;
    if !map.values().any(|value| value.as_str().is_some_and(may_be_finer)) {
        return None;
    }

    let rounded = map.replaced(|_, value| {
        let mut quantity = Quantity::from_value(value).ok()?;
        let was_exact = quantity.round_up(Scale::Milli);
        if was_exact { None } else { Some(quantity.to_value()) }
    });
    rounded.map(Value::Map)
}
