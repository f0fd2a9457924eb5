//! Decoder with a serde seed for each type. `None` is JSON null, which leaves a Go value unchanged.

use super::errors::{DecodeErrors, ErrorStyle, Step};
use super::normal::{Slots, assemble, nil_item};
use super::raw;
use super::special;
use crate::types::{Field, IntType, ListMarker, ListType, MapType, Special, Struct, Type};
use pintle_meta::value::{DEPTH_MAX, float_text};
use pintle_meta::{List, Map, Str, Value};
use serde::de::{
    Deserialize, DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor,
};
use serde_json::value::RawValue;
use smallvec::SmallVec;
use std::fmt;
use std::sync::LazyLock;

/// Lowest float above the range of int64.
const I64_END: f64 = 9_223_372_036_854_775_808.0;

/// Decoder of the root struct.
pub(super) struct StructSeed<'a, 'c> {
    ty: &'a Struct,
    original: Option<&'c Value>,
    errors: &'c mut DecodeErrors<'a>,
}

impl<'a, 'c> StructSeed<'a, 'c> {
    pub(super) fn root(
        ty: &'a Struct,
        original: Option<&'c Value>,
        errors: &'c mut DecodeErrors<'a>,
    ) -> Self {
        StructSeed { ty, original, errors }
    }
}

impl<'de> DeserializeSeed<'de> for StructSeed<'_, '_> {
    type Value = Option<Value>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Option<Value>, D::Error> {
        let go_type = self.ty.go_type.as_str();
        deserializer.deserialize_any(Walk {
            expected: Expected::Struct(self.ty),
            go_type,
            previous: None,
            original: self.original,
            errors: self.errors,
        })
    }
}

/// Value of the wrong type.
#[derive(Clone, Copy)]
enum Found {
    Bool,
    Int(i64),
    Float(f64),
    String,
    Array,
    Object,
}

impl Found {
    /// Name of the type in errors of Go's JSON decoder. If an integer is expected, numbers are shown.
    fn json_kind(self, is_integer: bool) -> String {
        match self {
            Found::Int(value) if is_integer => format!("number {value}"),
            Found::Float(value) if is_integer => format!("number {}", float_text(value)),
            Found::Int(_) | Found::Float(_) => "number".to_owned(),
            Found::Bool => "bool".to_owned(),
            Found::String => "string".to_owned(),
            Found::Array => "array".to_owned(),
            Found::Object => "object".to_owned(),
        }
    }

    /// Name of the type in Go's reflection.
    fn go_kind(self) -> &'static str {
        match self {
            Found::Bool => "bool",
            Found::Int(_) => "int64",
            Found::Float(_) => "float64",
            Found::String => "string",
            Found::Array => "slice",
            Found::Object => "map",
        }
    }
}

/// Text of apimachinery's runtime.UnstructuredConverter.
fn unstructured_type_error(expected: Expected<'_>, go_type: &str, found: Found) -> String {
    let kind = found.go_kind();
    match expected {
        Expected::Struct(_) | Expected::Type(Type::Struct(_)) => {
            format!("cannot restore struct from: {kind}")
        }
        Expected::Type(Type::Map(_)) => format!("cannot restore map from {kind}"),
        Expected::Type(Type::List(_) | Type::Bytes) => format!("cannot restore slice from {kind}"),
        // Go's reflection converts an integer to a string, and a float to an integer.
        Expected::Type(Type::String) if matches!(found, Found::Int(_)) => {
            format!("cannot convert {kind} to {go_type}")
        }
        Expected::Type(Type::Int(_)) if matches!(found, Found::Float(_)) => {
            format!("cannot convert {kind} to {go_type}")
        }
        Expected::Type(Type::Bool) => "unrecognized type: bool".to_owned(),
        Expected::Type(Type::String) => "unrecognized type: string".to_owned(),
        Expected::Type(Type::Int(int)) => format!("unrecognized type: {}", int.go_kind()),
        Expected::Type(_) => format!("unrecognized type: {go_type}"),
    }
}

/// Expected type.
#[derive(Clone, Copy)]
enum Expected<'a> {
    Type(&'a Type),
    Struct(&'a Struct),
}

/// Decoder of a value.
struct Walk<'a, 'c> {
    expected: Expected<'a>,
    go_type: &'a str,
    /// Value of an earlier duplicate of the field, into which Go decodes.
    previous: Option<Value>,
    /// The value itself, unless the document is text. Serde can't pass on the bytes that it keeps.
    original: Option<&'c Value>,
    errors: &'c mut DecodeErrors<'a>,
}

impl<'de> DeserializeSeed<'de> for Walk<'_, '_> {
    type Value = Option<Value>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Option<Value>, D::Error> {
        if let Some(original) = self.original
            && self.takes_unchanged(original)
        {
            return Ok(Some(original.clone()));
        }

        if let Expected::Type(Type::Int(int)) = self.expected
            && self.errors.is_text
        {
            let json = <&RawValue>::deserialize(deserializer)?;
            return Ok(self.integer(*int, json.get()));
        }
        if !self.errors.is_text {
            return deserializer.deserialize_any(self);
        }

        // These types need the JSON text of the value, which a visitor does not get.
        match self.special() {
            Some(Special::IntOrString) => {
                let json = <&RawValue>::deserialize(deserializer)?;
                let value = raw::parse(json.get().as_bytes()).map_err(D::Error::custom)?;
                self.unmarshal(Special::IntOrString, value)
            }
            Some(Special::Quantity) => {
                let json = <&RawValue>::deserialize(deserializer)?;
                self.abort_on_error(special::quantity_in(json.get()))
            }
            Some(Special::RawExtension) => {
                let json = <&RawValue>::deserialize(deserializer)?;
                let value = raw::parse(json.get().as_bytes()).map_err(D::Error::custom)?;
                if value.is_null() { Ok(None) } else { Ok(Some(value)) }
            }
            _ => deserializer.deserialize_any(self),
        }
    }
}

impl<'a> Walk<'a, '_> {
    fn special(&self) -> Option<Special> {
        match self.expected {
            Expected::Type(Type::Special(special)) => Some(*special),
            _ => None,
        }
    }

    /// Whether `original` is a canonical value of a type without fields.
    fn takes_unchanged(&self, original: &Value) -> bool {
        match self.expected {
            Expected::Type(Type::String) => original.as_str().is_some(),
            Expected::Type(Type::Special(special)) => special::is_canonical(*special, original),
            _ => false,
        }
    }

    /// Decodes an integer from JSON text. Go's error has the number as the client spelled it: `3.0`, `1e2`.
    fn integer(self, int: IntType, json: &str) -> Option<Value> {
        if let Ok(number) = json.parse()
            && int.fits(number)
        {
            return Some(Value::Int(number));
        }

        match json.as_bytes().first() {
            Some(b'n') => None,
            Some(b't' | b'f') => self.mismatch(Found::Bool),
            Some(b'"') => self.mismatch(Found::String),
            Some(b'[') => self.mismatch(Found::Array),
            Some(b'{') => self.mismatch(Found::Object),
            _ => {
                if !self.errors.has_saved_error() {
                    let text = self.errors.type_error(&format!("number {json}"), self.go_type);
                    self.errors.save_error(text);
                }
                None
            }
        }
    }

    /// Records a type error; the value is skipped.
    fn mismatch(self, found: Found) -> Option<Value> {
        if self.errors.has_saved_error() {
            return None;
        }

        let text = match self.errors.style {
            ErrorStyle::Json => {
                let is_integer = matches!(self.expected, Expected::Type(Type::Int(_)));
                self.errors.type_error(&found.json_kind(is_integer), self.go_type)
            }
            ErrorStyle::Unstructured => unstructured_type_error(self.expected, self.go_type, found),
        };
        self.errors.save_error(text);
        None
    }

    /// Decodes a value of a type that unmarshals itself.
    fn unmarshal<E: Error>(self, special: Special, value: Value) -> Result<Option<Value>, E> {
        if self.errors.field().is_some_and(|field| special::is_explicit_zero_time(field, &value)) {
            return Ok(Some(value));
        }

        let value = match value {
            // Go's converter of unstructured objects prints the value and decodes it again, and floats without
            // fraction print as integers.
            Value::Float(number)
                if self.errors.style == ErrorStyle::Unstructured && number.fract() == 0.0 =>
            {
                float_text(number).parse().map_or(value, Value::Int)
            }
            value => value,
        };
        self.abort_on_error(special::unmarshal(special, value))
    }

    /// Result of a type that unmarshals itself. An error ends decoding.
    fn abort_on_error<E: Error>(
        self,
        result: Result<Option<Value>, special::UnmarshalError>,
    ) -> Result<Option<Value>, E> {
        let text = match result {
            Ok(value) => return Ok(value),
            Err(special::UnmarshalError::Type { found, wanted }) => match self.errors.style {
                ErrorStyle::Json => self.errors.type_error(&found, wanted),
                // The converter passes only the value to the type.
                ErrorStyle::Unstructured => {
                    format!("json: cannot unmarshal {found} into Go value of type {wanted}")
                }
            },
            Err(special::UnmarshalError::Text(text)) => text,
        };

        self.errors.abort(text);
        Err(E::custom("rejected by its type"))
    }

    fn number<E: Error>(self, number: Value) -> Result<Option<Value>, E> {
        if let Some(special) = self.special() {
            return self.unmarshal(special, number);
        }

        let wraps = self.errors.style == ErrorStyle::Unstructured;
        match (self.expected, &number) {
            (Expected::Type(Type::Int(int)), Value::Int(value)) if int.fits(*value) => Ok(Some(number)),
            (Expected::Type(Type::Int(int)), Value::Int(value)) if wraps => {
                Ok(Some(Value::Int(int.wrap(*value))))
            }
            (Expected::Type(Type::Int(int)), Value::Float(value)) if wraps && value.fract() == 0.0 => {
                // Go converts floats outside the range of int64 to the lowest integer.
                let whole = if value.abs() < I64_END { *value as i64 } else { i64::MIN };
                Ok(Some(Value::Int(int.wrap(whole))))
            }
            (Expected::Type(Type::Int(_)), Value::Float(value))
                if *value == 0.0 && value.is_sign_negative() =>
            {
                Ok(Some(Value::Int(0)))
            }
            (Expected::Type(Type::Float), Value::Int(value)) => Ok(Some(Value::Float(*value as f64))),
            (Expected::Type(Type::Float), _) => Ok(Some(number)),
            (_, Value::Int(value)) => Ok(self.mismatch(Found::Int(*value))),
            (_, Value::Float(value)) => Ok(self.mismatch(Found::Float(*value))),
            _ => Ok(self.mismatch(Found::Int(0))),
        }
    }
}

impl<'de, 'a> Visitor<'de> for Walk<'a, '_> {
    type Value = Option<Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.go_type)
    }

    fn visit_unit<E: Error>(self) -> Result<Option<Value>, E> {
        match self.special() {
            Some(special) if self.errors.nulls.is_value_of(special) => Ok(Some(Value::Null)),
            Some(special) => self.unmarshal(special, Value::Null),
            None => Ok(None),
        }
    }

    fn visit_bool<E: Error>(self, flag: bool) -> Result<Option<Value>, E> {
        match self.expected {
            Expected::Type(Type::Bool) => Ok(Some(Value::Bool(flag))),
            Expected::Type(Type::Special(special)) => self.unmarshal(*special, Value::Bool(flag)),
            _ => Ok(self.mismatch(Found::Bool)),
        }
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<Option<Value>, E> {
        self.number(Value::Int(number))
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Option<Value>, E> {
        self.number(i64::try_from(number).map_or(Value::Float(number as f64), Value::Int))
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<Option<Value>, E> {
        self.number(Value::Float(number))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Option<Value>, E> {
        match self.expected {
            Expected::Type(Type::String) => Ok(Some(Value::from(text))),
            Expected::Type(Type::Bytes) => match special::bytes(text) {
                Ok(value) => Ok(Some(value)),
                Err(error) => {
                    let prefix = match self.errors.style {
                        ErrorStyle::Json => "",
                        ErrorStyle::Unstructured => "error decoding from json: ",
                    };
                    self.errors.save_error(format!("{prefix}{error}"));
                    Ok(None)
                }
            },
            Expected::Type(Type::Special(special)) => self.unmarshal(*special, Value::from(text)),
            _ => Ok(self.mismatch(Found::String)),
        }
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Option<Value>, A::Error> {
        match self.expected {
            Expected::Type(Type::List(list)) => self.list(list, seq),
            Expected::Type(Type::Bytes) => {
                let numbers = self.list(&BYTE_LIST, seq)?.unwrap_or_default();
                let numbers = numbers.items_at(&[]).iter().filter_map(Value::as_int);
                let bytes: Vec<u8> = numbers.filter_map(|number| u8::try_from(number).ok()).collect();
                Ok(Some(special::encoded(&bytes)))
            }
            Expected::Type(Type::Special(special)) => {
                let mut list = List::new();
                while let Some(item) = seq.next_element::<Value>()? {
                    list.push(item);
                }
                self.unmarshal(*special, Value::List(list))
            }
            _ => {
                while seq.next_element::<IgnoredAny>()?.is_some() {}
                Ok(self.mismatch(Found::Array))
            }
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Option<Value>, A::Error> {
        match self.expected {
            Expected::Struct(ty) => self.structure(ty, access),
            Expected::Type(Type::Struct(ty)) => self.structure(ty, access),
            Expected::Type(Type::Map(map)) => self.map(map, access),
            Expected::Type(Type::Special(special)) => {
                let mut entries: Vec<(Str, Value)> = Vec::new();
                while let Some(entry) = access.next_entry()? {
                    entries.push(entry);
                }
                self.unmarshal(*special, Value::Map(Map::from_entries(entries, |_| {})))
            }
            _ => {
                while access.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
                Ok(self.mismatch(Found::Object))
            }
        }
    }
}

impl<'a> Walk<'a, '_> {
    fn structure<'de, A: MapAccess<'de>>(
        self,
        ty: &'a Struct,
        mut access: A,
    ) -> Result<Option<Value>, A::Error> {
        let mut slots = previous_slots(ty, self.previous.as_ref());
        let mut seen: SmallVec<[u64; 2]> = SmallVec::from_elem(0, ty.fields().len() / 64 + 1);

        while let Some(key) = access.next_key_seed(FieldKey(ty))? {
            let (index, field) = match key {
                Key::Field(index, field) => (index, field),
                Key::Unknown(name) => {
                    self.errors.unknown(&name);
                    access.next_value::<IgnoredAny>()?;
                    continue;
                }
            };

            let is_duplicate = seen[index / 64] & (1 << (index % 64)) != 0;
            seen[index / 64] |= 1 << (index % 64);
            if is_duplicate {
                self.errors.duplicate(&field.name);
            }

            let previous =
                if is_duplicate || self.previous.is_some() { take_slot(&mut slots, index) } else { None };
            self.errors.enter(Step::Field(ty, field));
            let walk = Walk {
                expected: Expected::Type(&field.ty),
                go_type: &field.go_type,
                previous: previous.clone(),
                original: self.original.and_then(|original| original.get(&field.name)),
                errors: &mut *self.errors,
            };
            let value = access.next_value_seed(walk)?;
            self.errors.leave();

            // Null clears values that can be nil, and leaves others unchanged.
            let value = if is_nillable(field) { value } else { value.or(previous) };
            if let Some(value) = value {
                slots.push((u16::try_from(index).unwrap_or(u16::MAX), value));
            }
        }

        Ok(Some(assemble(ty, slots)))
    }

    fn list<'de, A: SeqAccess<'de>>(self, ty: &'a ListType, mut seq: A) -> Result<Option<Value>, A::Error> {
        let go_type = item_go_type(self.go_type, &ty.item);
        let mut list = List::with_capacity(seq.size_hint().unwrap_or(0).min(DEPTH_MAX));

        loop {
            self.errors.enter(Step::Index(list.len()));
            let expected = Expected::Type(&ty.item);
            let original = self.original.and_then(|original| original.items_at(&[]).get(list.len()));
            let walk = Walk { expected, go_type, previous: None, original, errors: &mut *self.errors };
            let item = seq.next_element_seed(walk)?;
            self.errors.leave();

            match item {
                Some(item) => list.push(item.unwrap_or_else(|| nil_item(ty.pointer_items, &ty.item))),
                None => return Ok(Some(Value::List(list))),
            }
        }
    }

    fn map<'de, A: MapAccess<'de>>(self, ty: &'a MapType, mut access: A) -> Result<Option<Value>, A::Error> {
        let go_type = item_go_type(self.go_type, &ty.value);
        let previous = self.previous.as_ref().and_then(Value::as_map).into_iter().flat_map(Map::iter);
        let mut entries: Vec<(Str, Value)> =
            previous.map(|(key, value)| (key.clone(), value.clone())).collect();

        let mut seen = std::collections::HashSet::new();
        while let Some(key) = access.next_key::<Str>()? {
            if !seen.insert(key.clone()) {
                self.errors.duplicate(&key);
            }

            self.errors.enter(Step::Key(key.clone()));
            let expected = Expected::Type(&ty.value);
            let original = self.original.and_then(|original| original.get(&key));
            let walk = Walk { expected, go_type, previous: None, original, errors: &mut *self.errors };
            let value = access.next_value_seed(walk)?;
            self.errors.leave();
            entries.push((key, value.unwrap_or_else(|| nil_item(false, &ty.value))));
        }

        let mut map = Map::from_entries(entries, |_| {});
        map.sort();
        if let Some(Value::Map(original)) = self.original {
            map = map.with_key_bytes_of(original);
        }
        Ok(Some(Value::Map(map)))
    }
}

/// Fields of an earlier duplicate, which stay unless the later one has them too.
fn previous_slots(ty: &Struct, previous: Option<&Value>) -> Slots {
    let members = previous.and_then(Value::as_map).into_iter().flat_map(Map::iter);
    let slots = members.filter_map(|(name, value)| {
        let (index, _) = ty.field(name)?;
        Some((u16::try_from(index).ok()?, value.clone()))
    });
    slots.collect()
}

fn take_slot(slots: &mut Slots, index: usize) -> Option<Value> {
    let position = slots.iter().position(|(slot, _)| usize::from(*slot) == index)?;
    Some(slots.swap_remove(position).1)
}

fn is_nillable(field: &Field) -> bool {
    field.pointer || matches!(field.ty, Type::List(_) | Type::Map(_) | Type::Bytes)
}

/// Go type of the items of a list or the values of a map.
fn item_go_type<'a>(container: &'a str, item: &'a Type) -> &'a str {
    if let Some(rest) = container.strip_prefix("[]") {
        return rest.trim_start_matches('*');
    }
    if let Some((_, rest)) = container.strip_prefix("map[").and_then(|rest| rest.split_once(']')) {
        return rest.trim_start_matches('*');
    }
    match item {
        Type::Struct(ty) => &ty.go_type,
        Type::Special(Special::Quantity) => "resource.Quantity",
        Type::Special(Special::IntOrString) => "intstr.IntOrString",
        Type::Bool => "bool",
        Type::Int(IntType::I64) => "int64",
        Type::Int(_) => "int32",
        Type::Float => "float64",
        _ => "string",
    }
}

/// Go also decodes `[]byte` from a list of numbers.
static BYTE_LIST: LazyLock<ListType> = LazyLock::new(|| ListType {
    item: Type::Int(IntType::U8),
    pointer_items: false,
    list_marker: ListMarker::default(),
    boxed: false,
});

/// Field lookup without a copy of the key.
struct FieldKey<'a>(&'a Struct);

enum Key<'a> {
    Field(usize, &'a Field),
    Unknown(String),
}

impl<'de, 'a> DeserializeSeed<'de> for FieldKey<'a> {
    type Value = Key<'a>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Key<'a>, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<'a> Visitor<'_> for FieldKey<'a> {
    type Value = Key<'a>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a field name")
    }

    fn visit_str<E: Error>(self, name: &str) -> Result<Key<'a>, E> {
        Ok(match self.0.field(name) {
            Some((index, field)) => Key::Field(index, field),
            None => Key::Unknown(name.to_owned()),
        })
    }
}
