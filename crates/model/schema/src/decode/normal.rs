//! Canonical form: the fields that Go prints, and the values of those that are not set.

use crate::types::{Field, Omit, Special, Struct, Type};
use pintle_meta::{Map, Value};
use smallvec::SmallVec;

/// Entries that can be added to a struct without moving it, such as `kind` and `apiVersion`.
const SPARE_ENTRIES: usize = 2;

/// Decoded fields of a struct: index and value.
pub(crate) type Slots = SmallVec<[(u16, Value); 16]>;

/// JSON of a struct without any field set.
pub fn zero(ty: &Struct) -> Value {
    ty.zero_with(|| assemble(ty, Slots::new()))
}

/// Sets a field at its position in Go's JSON. Fields that `ty` does not have are appended; members of custom objects
/// are sorted by name.
pub fn set_field(ty: &Struct, map: &mut Map, name: &str, value: Value) {
    if let Some(current) = map.get(name) {
        // An unchanged map stays shared.
        if !current.is_identical(&value)
            && let Some(slot) = map.get_mut(name)
        {
            *slot = value;
        }
        return;
    }

    if ty.is_open() {
        let index = map.keys().position(|key| key.as_str() > name).unwrap_or(map.len());
        map.insert_at(index, name.into(), value);
        return;
    }

    let Some((field_index, field)) = ty.field(name) else {
        map.insert(name, value);
        return;
    };

    let is_later = |key: &str| ty.field(key).is_some_and(|(other, _)| other > field_index);
    let index = map.keys().position(|key| is_later(key)).unwrap_or(map.len());
    map.insert_at(index, field.name.clone(), value);
}

/// Canonical struct of `slots`, which can be in any order.
pub(crate) fn assemble(ty: &Struct, mut slots: Slots) -> Value {
    slots.sort_by_key(|(index, _)| *index);
    Value::Map(assemble_sorted(ty, slots.into_iter()))
}

/// [`assemble`] for slots in the order of their indexes.
pub(super) fn assemble_sorted(ty: &Struct, slots: impl ExactSizeIterator<Item = (u16, Value)>) -> Map {
    let fields = ty.fields();
    let mut unset = always_printed(ty);
    if slots.len() == 0 && unset.is_empty() {
        return Map::new();
    }

    let mut map = Map::with_capacity(slots.len() + unset.len().max(SPARE_ENTRIES));
    for (index, value) in slots {
        // Fields before this one that were not set get their zero value.
        while let [(earlier, zero), later @ ..] = unset
            && *earlier <= index
        {
            if *earlier < index {
                map.push(fields[usize::from(*earlier)].name.clone(), zero.clone());
            }
            unset = later;
        }

        let field = &fields[usize::from(index)];
        if is_printed(field, &value) {
            map.push(field.name.clone(), value);
        }
    }

    for (index, zero) in unset {
        map.push(fields[usize::from(*index)].name.clone(), zero.clone());
    }
    map
}

/// Index and JSON of the fields that Go prints even if they are not set.
pub(super) fn always_printed(ty: &Struct) -> &[(u16, Value)] {
    ty.always_printed_with(|| {
        let fields = (0..u16::MAX).zip(ty.fields());
        fields.filter_map(|(index, field)| Some((index, printed(field, None)?))).collect()
    })
}

/// [`assemble`] without fields that are not set.
pub(crate) fn assemble_set(ty: &Struct, mut slots: Slots) -> Value {
    slots.sort_by_key(|(index, _)| *index);
    let mut map = Map::with_capacity(slots.len());
    for (index, value) in slots {
        let field = &ty.fields()[usize::from(index)];
        if let Some(value) = printed(field, Some(value)) {
            map.push(field.name.clone(), value);
        }
    }
    Value::Map(map)
}

/// JSON of a nil or zero value of a type that is not a pointer.
pub(crate) fn zero_of(ty: &Type) -> Value {
    match ty {
        Type::Bool => Value::Bool(false),
        Type::Int(_) | Type::Special(Special::IntOrString) => Value::Int(0),
        Type::Float => Value::Float(0.0),
        Type::String => Value::from(""),
        Type::Special(Special::Quantity) => Value::from("0"),
        Type::Special(Special::Duration) => Value::from("0s"),
        Type::Struct(ty) => zero(ty),
        Type::Bytes | Type::List(_) | Type::Map(_) | Type::Special(_) => Value::Null,
    }
}

/// Value of null in a list or map.
pub(super) fn nil_item(pointer: bool, ty: &Type) -> Value {
    if pointer { Value::Null } else { zero_of(ty) }
}

/// Value that Go prints for a field; `None` if it omits the field.
pub(crate) fn printed(field: &Field, slot: Option<Value>) -> Option<Value> {
    match slot {
        Some(value) if is_printed(field, &value) => Some(value),
        None if is_always_printed(field) => Some(nil_item(field.pointer, &field.ty)),
        _ => None,
    }
}

/// Whether Go prints a field that is set to `value`.
#[inline]
pub(super) fn is_printed(field: &Field, value: &Value) -> bool {
    match (field.pointer, field.omit) {
        (true, _) | (false, Omit::Never | Omit::Nil) => true,
        (false, Omit::Empty) => is_struct(&field.ty) || !value.is_empty(),
        (false, Omit::Zero) => *value != zero_of(&field.ty),
    }
}

/// Whether Go prints a field that is not set.
#[inline]
pub(super) fn is_always_printed(field: &Field) -> bool {
    match field.omit {
        Omit::Never => true,
        Omit::Empty => !field.pointer && is_struct(&field.ty),
        Omit::Zero | Omit::Nil => false,
    }
}

/// Whether the field is a Go struct, which `omitempty` never omits.
fn is_struct(ty: &Type) -> bool {
    matches!(ty, Type::Struct(_) | Type::Special(_))
}
