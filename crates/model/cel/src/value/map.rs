//! Maps, and objects with fields.

use super::declared::unescape;
use super::{DeclaredKind, DeclaredType, ParsedBytes, Val};
use crate::eval::EvalError;
use pintle_meta::{Str, value};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Map: a part of an object, or made by an expression.
#[derive(Clone, Debug)]
pub enum Map<'a> {
    /// JSON map with its declared type, if it has one.
    Json {
        /// Members.
        map: &'a value::Map,
        /// Type of the map or object.
        ty: Option<&'a DeclaredType>,
        /// Counts the texts that are parsed when members are read.
        parsed: Option<&'a ParsedBytes>,
    },
    /// Values.
    Entries {
        /// Entries.
        entries: Arc<BTreeMap<Key, Val<'a>>>,
        /// Levels of lists and maps, this one included.
        depth: u32,
        /// Name of the type, if it was written as an object: `Object{...}`.
        object_type: Option<&'a Str>,
    },
    /// Values or their errors, which only an expression that reads them gets.
    Results {
        /// Entries.
        entries: Arc<BTreeMap<Str, Result<Val<'a>, EvalError>>>,
        /// Levels of lists and maps, this one included.
        depth: u32,
    },
}

/// Key of a map. Numbers are equal if their values are.
#[derive(Clone, Debug)]
pub enum Key {
    /// `true` or `false`
    Bool(bool),
    /// Signed number.
    Int(i64),
    /// Unsigned number.
    Uint(u64),
    /// Text.
    String(Str),
}

impl<'a> Map<'a> {
    /// Map with these entries.
    pub(crate) fn new(entries: BTreeMap<Key, Val<'a>>) -> Map<'a> {
        Map::of_type(entries, None)
    }

    /// Object with these fields, or a map if it has no type.
    pub(crate) fn of_type(entries: BTreeMap<Key, Val<'a>>, object_type: Option<&'a Str>) -> Map<'a> {
        let depth = entries.values().map(Val::depth).max().unwrap_or_default() + 1;
        Map::Entries { entries: Arc::new(entries), depth, object_type }
    }

    /// Map of values or their errors.
    pub fn of_results(entries: BTreeMap<Str, Result<Val<'a>, EvalError>>) -> Map<'a> {
        let depth = entries.values().flatten().map(Val::depth).max().unwrap_or_default() + 1;
        Map::Results { entries: Arc::new(entries), depth }
    }

    /// Number of entries.
    pub fn len(&self) -> usize {
        match self {
            Map::Json { map, .. } => map.len(),
            Map::Entries { entries, .. } => entries.len(),
            Map::Results { entries, .. } => entries.len(),
        }
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Value of a key or field. Undeclared fields do not exist, and fields that are null are missing.
    ///
    /// # Errors
    /// If the value is an error, or does not have its declared type.
    pub fn get(&self, key: &Key) -> Result<Option<Val<'a>>, EvalError> {
        match (self, key) {
            (Map::Entries { entries, .. }, key) => Ok(entries.get(key).cloned()),
            (_, Key::String(name)) => self.get_str(name),
            (Map::Json { ty: Some(ty), .. }, _) if !matches!(ty.kind, DeclaredKind::Untyped) => {
                Err(EvalError::NoOverload)
            }
            (Map::Json { .. } | Map::Results { .. }, _) => Ok(None),
        }
    }

    /// [`Map::get`] by the name in JSON.
    pub(super) fn member(&self, key: &Key) -> Result<Option<Val<'a>>, EvalError> {
        match (self, key) {
            (
                Map::Json { ty: Some(DeclaredType { kind: DeclaredKind::Object(object), .. }), .. },
                Key::String(name),
            ) => object.name_of(name).map_or(Ok(None), |name| self.get_str(name)),
            _ => self.get(key),
        }
    }

    /// The same map without a declared type.
    pub(super) fn as_json(&self) -> Map<'a> {
        match self {
            Map::Json { map, .. } => Map::Json { map, ty: None, parsed: None },
            other => other.clone(),
        }
    }

    /// [`Map::get`] for text.
    pub(crate) fn get_str(&self, name: &Str) -> Result<Option<Val<'a>>, EvalError> {
        match self {
            Map::Entries { entries, .. } => Ok(entries.get(&Key::String(name.clone())).cloned()),
            Map::Results { entries, .. } => entries.get(name).cloned().transpose(),
            Map::Json { map, ty, parsed } => get_json(map, *ty, *parsed, name),
        }
    }

    /// All keys.
    pub fn keys(&self) -> impl Iterator<Item = Key> + '_ {
        // Each variant has its own type of iterator. Chaining all three, of which two are empty, avoids a box.
        let (members, entries, results) = match self {
            Map::Json { map, ty, .. } => (Some((*map, *ty)), None, None),
            Map::Entries { entries, .. } => (None, Some(entries.keys().cloned()), None),
            Map::Results { entries, .. } => (None, None, Some(entries.keys().cloned().map(Key::String))),
        };

        let members = members.into_iter().flat_map(|(map, ty)| {
            map.keys().filter_map(move |name| match ty.map(|ty| &ty.kind) {
                Some(DeclaredKind::Object(object)) => object.name_of(name).cloned().map(Key::String),
                _ => Some(Key::String(name.clone())),
            })
        });
        members.chain(entries.into_iter().flatten()).chain(results.into_iter().flatten())
    }
}

fn get_json<'a>(
    map: &'a value::Map,
    ty: Option<&'a DeclaredType>,
    parsed: Option<&'a ParsedBytes>,
    name: &Str,
) -> Result<Option<Val<'a>>, EvalError> {
    let Some(ty) = ty else { return Ok(map.get(name).map(Val::from_json)) };
    match &ty.kind {
        DeclaredKind::Object(object) => {
            let Some(field) = object.field(name) else { return Ok(None) };
            let value = map.get(&field.json_name).filter(|value| !value.is_null());
            value.map(|value| field.ty.read(value, parsed)).transpose()
        }
        DeclaredKind::Map(value_type) => {
            map.get(name).map(|value| value_type.read(value, parsed)).transpose()
        }
        DeclaredKind::Untyped => {
            let name = unescape(name).unwrap_or(Cow::Borrowed(name));
            map.get(&name).map(|value| ty.read(value, parsed)).transpose()
        }
        _ => Ok(map.get(name).map(Val::from_json)),
    }
}

impl Key {
    /// The value as a key, if it can be one. Whole floating point numbers can.
    pub fn of(value: &Val<'_>) -> Option<Key> {
        match value {
            Val::Bool(flag) => Some(Key::Bool(*flag)),
            Val::Int(number) => Some(Key::Int(*number)),
            Val::Uint(number) => Some(Key::Uint(*number)),
            Val::String(text) => Some(Key::String(text.clone())),
            Val::Double(number) if number.fract() == 0.0 && *number >= -9.2e18 && *number <= 9.2e18 => {
                Some(Key::Int(*number as i64))
            }
            _ => None,
        }
    }

    fn rank(&self) -> u8 {
        match self {
            Key::Bool(_) => 0,
            Key::Int(_) | Key::Uint(_) => 1,
            Key::String(_) => 2,
        }
    }

    fn number(&self) -> i128 {
        match self {
            Key::Bool(flag) => (*flag).into(),
            Key::Int(number) => (*number).into(),
            Key::Uint(number) => (*number).into(),
            Key::String(_) => 0,
        }
    }
}

impl<'a> From<Key> for Val<'a> {
    fn from(key: Key) -> Val<'a> {
        match key {
            Key::Bool(flag) => Val::Bool(flag),
            Key::Int(number) => Val::Int(number),
            Key::Uint(number) => Val::Uint(number),
            Key::String(text) => Val::String(text),
        }
    }
}

impl Ord for Key {
    fn cmp(&self, other: &Key) -> Ordering {
        match (self, other) {
            (Key::String(first), Key::String(second)) => first.cmp(second),
            _ => (self.rank(), self.number()).cmp(&(other.rank(), other.number())),
        }
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Key) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Key) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for Key {}
