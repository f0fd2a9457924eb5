//! Canonical form of edited documents. Most values are canonical already and stay shared. If there is an error,
//! [`super::walk`] decodes the whole document and finds its text.
//!
//! Shared parts are compared by their pointers, so an apply without changes is cheap.

use super::Nulls;
use super::mark::MarkBuilder;
use super::normal::{Slots, always_printed, assemble, is_always_printed, is_printed, nil_item, printed};
use super::special;
use crate::types::{Checks, Field, ListType, Struct, Type};
use pintle_meta::{List, Map, Value};
use smallvec::SmallVec;

/// Canonical form of a value.
enum Canonical {
    /// The value itself.
    Same,
    /// Another value.
    Other(Value),
    /// None: null leaves a Go value unchanged.
    Nothing,
}

/// Canonical form of `document`; `None` if its type is not `ty` or it has unknown fields.
pub(super) fn conform(ty: &Struct, document: &Value, nulls: Nulls) -> Option<Value> {
    match structure(ty, document.as_map()?, nulls, &mut MarkBuilder::new(Checks::NONE))? {
        Canonical::Other(made) => Some(made),
        Canonical::Same | Canonical::Nothing => Some(document.clone()),
    }
}

/// `mark` is that of the struct that contains the value.
fn value(ty: &Type, value: &Value, nulls: Nulls, mark: &mut MarkBuilder) -> Option<Canonical> {
    match (ty, value) {
        (Type::Special(special), Value::Null) if nulls.is_value_of(*special) => Some(Canonical::Same),
        (Type::Special(special), value) if special::is_canonical(*special, value) => Some(Canonical::Same),
        (Type::Special(special), value) => match special::unmarshal(*special, value.clone()).ok()? {
            Some(made) if made == *value => Some(Canonical::Same),
            Some(made) => {
                // A zero time becomes null, and a few quantities change again when they are read a second time.
                if !special::is_canonical(*special, &made) {
                    mark.limit_to(Checks::NONE);
                }
                Some(Canonical::Other(made))
            }
            None => Some(Canonical::Nothing),
        },
        (_, Value::Null) => {
            // It may stand for a struct without its defaults, or for bytes that protobuf makes empty.
            mark.exclude(Checks::DEFAULTED | Checks::WITHOUT_EMPTY);
            Some(Canonical::Nothing)
        }
        (Type::Bool, Value::Bool(_))
        | (Type::String, Value::String(_) | Value::Lossy(_))
        | (Type::Float, Value::Float(_)) => Some(Canonical::Same),
        (Type::Float, Value::Int(number)) => Some(Canonical::Other(Value::Float(*number as f64))),
        (Type::Int(int), Value::Int(number)) if int.fits(*number) => Some(Canonical::Same),
        (Type::Bytes, Value::String(text)) => match special::bytes(text).ok()? {
            made if made == *value => Some(Canonical::Same),
            made => Some(Canonical::Other(made)),
        },
        // A JSON patch has copied raw JSON here. Its text must go, because it may say more than its entries.
        (_, Value::Map(map)) if map.raw_json().is_some() => None,
        (Type::Struct(ty), Value::Map(map)) => structure(ty, map, nulls, mark),
        (Type::List(ty), Value::List(items)) => list(ty, items, nulls, mark),
        (Type::Map(ty), Value::Map(members)) => self::map(&ty.value, members, nulls, mark),
        _ => None,
    }
}

fn structure(ty: &Struct, map: &Map, nulls: Nulls, outer_mark: &mut MarkBuilder) -> Option<Canonical> {
    let wanted = match nulls {
        Nulls::Nil => Checks::CANONICAL,
        Nulls::ZeroTime => Checks::CANONICAL_WITH_ZERO_TIMES,
    };
    let passed = ty.passed_by(map);
    if passed.contains(wanted) {
        outer_mark.limit_to(passed);
        return Some(Canonical::Same);
    }

    let mut mark = MarkBuilder::new(wanted);
    let canonical = members(ty, map, nulls, &mut mark)?;

    let checks = mark.finish(ty);
    match &canonical {
        Canonical::Other(made) => ty.note_passed(made.as_map()?, checks),
        Canonical::Same | Canonical::Nothing => ty.note_passed(map, checks),
    }
    outer_mark.limit_to(checks);
    Some(canonical)
}

fn members(ty: &Struct, map: &Map, nulls: Nulls, mark: &mut MarkBuilder) -> Option<Canonical> {
    let mut found: SmallVec<[(usize, Canonical); 16]> = SmallVec::with_capacity(map.len());
    let mut is_same = true;
    let mut next = 0;
    let mut always_printed_count = 0;

    for (name, given) in map.iter() {
        let (at, field) = ty.field(name)?;
        is_same &= at >= next;
        next = at + 1;
        always_printed_count += usize::from(is_always_printed(field));

        let made = if special::is_given_zero_time(field, given) {
            mark.exclude(Checks::WITHOUT_EMPTY);
            Canonical::Same
        } else {
            value(&field.ty, given, nulls, mark)?
        };
        match &made {
            Canonical::Same => mark.add(at, field, given),
            Canonical::Other(other) => mark.add(at, field, other),
            Canonical::Nothing => {}
        }

        is_same &= stays(field, given, &made);
        found.push((at, made));
    }
    if is_same && always_printed_count == always_printed(ty).len() {
        return Some(Canonical::Same);
    }

    let given = map.iter().zip(found);
    let slots: Slots = given
        .filter_map(|((_, given), (at, made))| Some((u16::try_from(at).ok()?, made.or(given)?)))
        .collect();
    Some(Canonical::Other(assemble(ty, slots)))
}

/// Whether Go prints the member as it is.
fn stays(field: &Field, given: &Value, made: &Canonical) -> bool {
    match made {
        Canonical::Same => is_printed(field, given),
        Canonical::Other(_) => false,
        Canonical::Nothing => printed(field, None).is_some_and(|printed| printed.is_null()),
    }
}

fn list(ty: &ListType, items: &List, nulls: Nulls, mark: &mut MarkBuilder) -> Option<Canonical> {
    let mut made: Option<List> = None;
    for (at, given) in items.iter().enumerate() {
        let item = value(&ty.item, given, nulls, mark)?;
        if let Some(other) = item.replacement(|| nil_item(ty.pointer_items, &ty.item)) {
            *made.get_or_insert_with(|| items.clone()).get_mut(at)? = other;
        }
    }
    Some(made.map_or(Canonical::Same, |list| Canonical::Other(Value::List(list))))
}

fn map(ty: &Type, members: &Map, nulls: Nulls, mark: &mut MarkBuilder) -> Option<Canonical> {
    let mut made: Option<Map> = None;
    for (name, given) in members.iter() {
        if let Some(other) = value(ty, given, nulls, mark)?.replacement(|| nil_item(false, ty)) {
            made.get_or_insert_with(|| members.clone()).insert(name.clone(), other);
        }
    }
    if !members.keys().is_sorted() {
        made.get_or_insert_with(|| members.clone()).sort();
    }
    Some(made.map_or(Canonical::Same, |map| Canonical::Other(Value::Map(map))))
}

impl Canonical {
    /// Value for a field of a struct; `given` is the original value.
    fn or(self, given: &Value) -> Option<Value> {
        match self {
            Canonical::Same => Some(given.clone()),
            Canonical::Other(made) => Some(made),
            Canonical::Nothing => None,
        }
    }

    /// Replacement of an item or member, if it changes; `nil` replaces null.
    fn replacement(self, nil: impl FnOnce() -> Value) -> Option<Value> {
        match self {
            Canonical::Same => None,
            Canonical::Other(made) => Some(made),
            Canonical::Nothing => Some(nil()).filter(|nil| !nil.is_null()),
        }
    }
}
