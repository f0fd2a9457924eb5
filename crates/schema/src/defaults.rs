//! Defaults of types, applied to an object in canonical form. Defaults that depend on other fields follow in
//! `Strategy::set_defaults`.

use crate::decode::set_field;
use crate::types::{Checks, Field, Struct, Type};
use pintle_meta::quantity::{Quantity, Scale};
use pintle_meta::{Map, Value};
use smallvec::SmallVec;

/// Sets the defaults of all fields below `document` that are not set, or have Go's zero value and are not pointers.
/// Values without missing defaults stay shared in memory.
pub fn apply(ty: &Struct, document: &mut Value) {
    if let Value::Map(map) = document
        && let Some(made) = structure(ty, map)
    {
        *document = Value::Map(made);
    }
}

/// Struct with its defaults; `None` if none is missing.
fn structure(ty: &Struct, map: &Map) -> Option<Map> {
    if ty.has_passed(map, Checks::DEFAULTED) {
        return None;
    }

    let mut changes: SmallVec<[(&Field, Value); 8]> = SmallVec::new();
    for field in ty.defaulted() {
        if let Some(value) = member(field, map.get(&field.name)) {
            changes.push((field, value));
        }
    }
    if changes.is_empty() {
        ty.note_passed(map, Checks::DEFAULTED);
        return None;
    }

    let mut made = map.clone();
    made.reserve(changes.len());
    for (field, value) in changes {
        set_field(ty, &mut made, &field.name, value);
    }
    ty.note_passed(&made, Checks::DEFAULTED);
    Some(made)
}

/// Value of the field with its defaults; `None` if none is missing.
#[inline]
pub(crate) fn member(field: &Field, given: Option<&Value>) -> Option<Value> {
    let mut made = missing_default(field, given).cloned();
    if field.thousandths
        && let Some(rounded) = made.as_ref().or(given).and_then(rounded_up)
    {
        made = Some(rounded);
    }
    let whole = made.as_ref().or(given)?;
    below(&field.ty, whole).or(made)
}

fn below(ty: &Type, value: &Value) -> Option<Value> {
    if !ty.leads_to_defaults() {
        return None;
    }
    match (ty, value) {
        (Type::Struct(ty), Value::Map(map)) => structure(ty, map).map(Value::Map),
        (Type::List(list), Value::List(items)) => {
            items.replaced(|item| below(&list.item, item)).map(Value::List)
        }
        (Type::Map(ty), Value::Map(members)) => {
            members.replaced(|_, member| below(&ty.value, member)).map(Value::Map)
        }
        _ => None,
    }
}

/// Default that has to be set.
fn missing_default<'a>(field: &'a Field, given: Option<&Value>) -> Option<&'a Value> {
    let default = field.set_when_unset()?;
    let unset = match given {
        None | Some(Value::Null) => true,
        Some(value) => !field.pointer && value.is_empty(),
    };
    // A zero default changes nothing if the field is not a pointer.
    (unset && (field.pointer || !default.is_empty())).then_some(default)
}

/// Quantities rounded up to thousandths; `None` if all have this precision.
fn rounded_up(quantities: &Value) -> Option<Value> {
    let finer = |text: &str| text.ends_with(['n', 'u']) || text.contains("e-");
    let map = quantities.as_map()?;
    if !map.values().any(|value| value.as_str().is_some_and(finer)) {
        return None;
    }
    let rounded = map.replaced(|_, value| {
        let mut quantity = Quantity::from_value(value).ok()?;
        (!quantity.round_up(Scale::Milli)).then(|| quantity.to_value())
    });
    rounded.map(Value::Map)
}
