//! Values that expressions read and make.
//!
//! Parts of objects are not copied: they stay JSON, and are read by their declared type when an expression uses them.

mod declared;
mod equality;
mod extension;
mod float;
mod list;
mod map;
mod time;

pub use declared::{DeclaredKind, DeclaredObject, DeclaredType, ListKind, ParsedBytes, escape};
pub(crate) use equality::join;
pub use extension::{
    Attributes, Authorize, Authorizer, Decision, Extension, NamedFormat, ResourceAttributes,
};
pub(crate) use float::{float_text, parse_float};
pub use list::List;
pub use map::{Key, Map};
pub use time::Timestamp;
pub(crate) use time::{NANOS_PER_SECOND, duration_text};

use crate::eval::EvalError;
use crate::types::Type;
use pintle_meta::evaluation::Budget;
use pintle_meta::{Str, Value};
use std::fmt::{self, Debug, Display, Write};
use std::sync::Arc;

/// Levels of lists and maps that an expression can make.
const DEPTH_MAX: u32 = 1_000;
/// Number of values, nested ones included, in the JSON of one value.
const JSON_MAX: usize = 1_000_000;
/// Memory and steps for each of those values, with the patch that is made of it. JSON repeats what lists only share.
const JSON_VALUE_BYTES: usize = 128;
const JSON_VALUE_STEPS: u64 = 64;
/// Bytes of the text of a list or map; the rest is left out.
const DISPLAY_MAX: usize = 16 << 10;

/// Value of an expression. `'a` is the lifetime of the objects that it may refer to.
#[derive(Clone, Debug)]
pub enum Val<'a> {
    /// `null`
    Null,
    /// `true` or `false`
    Bool(bool),
    /// Signed number.
    Int(i64),
    /// Unsigned number.
    Uint(u64),
    /// Floating point number.
    Double(f64),
    /// Text.
    String(Str),
    /// Bytes.
    Bytes(Arc<[u8]>),
    /// Nanoseconds.
    Duration(i64),
    /// Point in time.
    Timestamp(Timestamp),
    /// List.
    List(List<'a>),
    /// Map, or an object with fields.
    Map(Map<'a>),
    /// Type, such as the value of `int`.
    Type(Type),
    /// Value that may be missing.
    Optional(Option<Arc<Val<'a>>>),
    /// Value of a library: a quantity, an address.
    Extension(Arc<Extension>),
}

impl<'a> Val<'a> {
    /// Reads JSON without a declared type.
    pub fn from_json(value: &'a Value) -> Val<'a> {
        match value {
            Value::Null => Val::Null,
            Value::Bool(flag) => Val::Bool(*flag),
            Value::Int(number) => Val::Int(*number),
            Value::Float(number) => Val::Double(*number),
            Value::Number(text) => Val::Double(text.parse().unwrap_or(f64::NAN)),
            Value::String(text) => Val::String(text.clone()),
            Value::Lossy(_) => Val::from_json(value.plain()),
            Value::List(items) => Val::List(List::Json { items, ty: None, parsed: None }),
            Value::Map(map) => Val::Map(Map::Json { map, ty: None, parsed: None }),
        }
    }

    /// Text.
    pub fn string(text: impl Into<Str>) -> Val<'a> {
        Val::String(text.into())
    }

    /// List of values.
    pub fn list(items: Vec<Val<'a>>) -> Val<'a> {
        Val::List(List::new(items))
    }

    /// Map from texts to values.
    pub fn map(entries: impl IntoIterator<Item = (Str, Val<'a>)>) -> Val<'a> {
        Val::Map(Map::new(entries.into_iter().map(|(key, value)| (Key::String(key), value)).collect()))
    }

    /// Optional value that is there.
    pub(crate) fn some(value: Val<'a>) -> Val<'a> {
        Val::Optional(Some(Arc::new(value)))
    }

    pub(crate) fn extension(value: Extension) -> Val<'a> {
        Val::Extension(Arc::new(value))
    }

    /// Levels of lists and maps that an expression made. Parts of objects have none.
    pub(crate) fn depth(&self) -> u32 {
        match self {
            Val::List(List::Items { depth, .. } | List::Sum { depth, .. })
            | Val::Map(Map::Entries { depth, .. } | Map::Results { depth, .. }) => *depth,
            Val::Optional(Some(value)) => value.depth(),
            _ => 0,
        }
    }

    /// Fails if there are too many levels of lists and maps.
    pub(crate) fn check_depth(&self) -> Result<(), EvalError> {
        if self.depth() > DEPTH_MAX {
            return Err(EvalError::new(format!(
                "the value has more than {DEPTH_MAX} levels of lists and maps"
            )));
        }
        Ok(())
    }

    /// The bool, if this is one.
    pub fn as_bool(&self) -> Option<bool> {
        if let Val::Bool(flag) = self { Some(*flag) } else { None }
    }

    /// The text, if this is one.
    pub fn as_str(&self) -> Option<&str> {
        if let Val::String(text) = self { Some(text) } else { None }
    }

    /// Type, without parameters.
    pub fn ty(&self) -> Type {
        match self {
            Val::Null => Type::Null,
            Val::Bool(_) => Type::Bool,
            Val::Int(_) => Type::Int,
            Val::Uint(_) => Type::Uint,
            Val::Double(_) => Type::Double,
            Val::String(_) => Type::String,
            Val::Bytes(_) => Type::Bytes,
            Val::Duration(_) => Type::Duration,
            Val::Timestamp(_) => Type::Timestamp,
            Val::List(_) => Type::list(Type::Dyn),
            Val::Map(_) => Type::map(Type::Dyn, Type::Dyn),
            Val::Type(_) => Type::Type(None),
            Val::Optional(_) => Type::optional(Type::Dyn),
            Val::Extension(value) => value.ty(),
        }
    }

    /// Name of cel-go's type, for errors.
    pub(crate) fn go_type(&self) -> &'static str {
        match self {
            Val::Null => "types.Null",
            Val::Bool(_) => "types.Bool",
            Val::Int(_) => "types.Int",
            Val::Uint(_) => "types.Uint",
            Val::Double(_) => "types.Double",
            Val::String(_) => "types.String",
            Val::Bytes(_) => "types.Bytes",
            Val::Duration(_) => "types.Duration",
            Val::Timestamp(_) => "types.Timestamp",
            Val::List(_) => "*types.baseList",
            Val::Map(_) => "*types.baseMap",
            Val::Type(_) => "*types.Type",
            Val::Optional(_) => "*types.Optional",
            Val::Extension(_) => "ref.Val",
        }
    }

    /// Fails unless this is a bool, a number or a string, as an index must be.
    ///
    /// Upstream: interpreter.newQualifier
    pub(crate) fn check_index(&self) -> Result<(), EvalError> {
        match self {
            Val::Bool(_) | Val::Int(_) | Val::Uint(_) | Val::Double(_) | Val::String(_) => Ok(()),
            other => Err(EvalError::new(format!("invalid qualifier type: {}", other.go_type()))),
        }
    }

    /// Whether a function for this type of argument accepts the value. Of a list, only the first item counts.
    ///
    /// Upstream: types.Type.IsAssignableRuntimeType
    pub(crate) fn fits(&self, ty: &Type) -> bool {
        match (ty, self) {
            (Type::Dyn | Type::Any | Type::Variable(_) | Type::Error, _)
            | (Type::Null, Val::Null)
            | (Type::Bool, Val::Bool(_))
            | (Type::Int, Val::Int(_))
            | (Type::Uint, Val::Uint(_))
            | (Type::Double, Val::Double(_))
            | (Type::String, Val::String(_))
            | (Type::Bytes, Val::Bytes(_))
            | (Type::Duration, Val::Duration(_))
            | (Type::Timestamp, Val::Timestamp(_))
            | (Type::Map(..), Val::Map(_))
            | (Type::Type(_), Val::Type(_)) => true,
            (Type::List(item), Val::List(list)) => match **item {
                Type::Dyn | Type::Variable(_) => true,
                _ => list.get(0).is_ok_and(|first| first.is_none_or(|first| first.fits(item))),
            },
            (Type::Nullable(inner), _) => matches!(self, Val::Null) || self.fits(inner),
            (Type::Abstract(..), Val::Optional(_)) => ty.as_optional().is_some(),
            (Type::Abstract(..) | Type::Object(_), Val::Extension(value)) => value.ty() == *ty,
            _ => false,
        }
    }

    /// Number of characters, bytes or elements; 1 for all other values. Costs depend on it.
    pub(crate) fn size(&self) -> u64 {
        match self {
            Val::String(text) => text.chars().count() as u64,
            Val::Bytes(bytes) => bytes.len() as u64,
            Val::List(list) => list.len() as u64,
            Val::Map(map) => map.len() as u64,
            Val::Optional(Some(value)) => value.size(),
            Val::Extension(value) => value.size(),
            _ => 1,
        }
    }

    /// Length of a text or of bytes in memory, also of optional ones; 0 for all other values.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Val::String(text) => text.len(),
            Val::Bytes(bytes) => bytes.len(),
            Val::Optional(Some(value)) => value.bytes(),
            _ => 0,
        }
    }

    /// Estimates the memory that nothing but this value refers to, without that of the values in it. A string does not
    /// tell whether it is shared, so the call that returns it counts it.
    #[inline]
    pub(crate) fn unshared_bytes(&self) -> usize {
        match self {
            Val::Bytes(bytes) if Arc::strong_count(bytes) == 1 => bytes.len(),
            Val::List(List::Items { items, .. }) if Arc::strong_count(items) == 1 => size_of_val(&items[..]),
            Val::List(List::Sum { items, .. }) if Arc::strong_count(items) == 1 => size_of_val(&items[..]),
            Val::Map(Map::Entries { entries, .. }) if Arc::strong_count(entries) == 1 => {
                // A node of a B-tree has room for eleven entries, and may be half empty.
                (2 * entries.len()).max(11) * size_of::<(Key, Val<'_>)>()
            }
            _ => 0,
        }
    }

    /// Whether the value can contain no other values.
    pub(crate) fn is_scalar(&self) -> bool {
        !matches!(self, Val::List(_) | Val::Map(_) | Val::Optional(Some(_)) | Val::Extension(_))
    }

    /// Whether this is a list or map that is read by the type of a schema.
    pub(crate) fn has_schema(&self) -> bool {
        match self {
            Val::List(List::Json { ty: Some(ty), .. }) | Val::Map(Map::Json { ty: Some(ty), .. }) => {
                !matches!(ty.kind, DeclaredKind::Untyped)
            }
            _ => false,
        }
    }

    /// Whether this is the zero value of its type.
    pub(crate) fn is_zero(&self) -> bool {
        match self {
            Val::Null | Val::Bool(false) | Val::Int(0) | Val::Uint(0) | Val::Duration(0) => true,
            Val::Double(number) => *number == 0.0,
            Val::String(text) => text.is_empty(),
            Val::Bytes(bytes) => bytes.is_empty(),
            Val::Timestamp(time) => time.is_zero(),
            // Lists and maps with a schema have no zero value.
            _ if self.has_schema() => false,
            Val::List(list) => list.is_empty(),
            Val::Map(map) => map.is_empty(),
            _ => false,
        }
    }

    /// Converts the value to JSON, as cel-go does with results.
    ///
    /// # Errors
    /// If JSON has no form for the value, it would be too large, or `budget` runs short.
    pub fn to_json(&self, budget: Budget<'_>) -> Result<Value, EvalError> {
        let mut values_left = JSON_MAX;
        self.to_limited_json(&mut values_left, budget)
    }

    fn to_limited_json(&self, left: &mut usize, budget: Budget<'_>) -> Result<Value, EvalError> {
        *left = left.checked_sub(1).ok_or_else(|| EvalError::new("the result is too large"))?;
        budget.spend(JSON_VALUE_STEPS)?;
        budget.hold(JSON_VALUE_BYTES + if let Val::Bytes(bytes) = self { 2 * bytes.len() } else { 0 })?;

        Ok(match self {
            Val::Null => Value::Null,
            Val::Bool(flag) => Value::Bool(*flag),
            Val::Int(number) => Value::Int(*number),
            Val::Uint(number) => i64::try_from(*number).map_or(Value::Float(*number as f64), Value::Int),
            Val::Double(number) => Value::Float(*number),
            Val::String(text) => Value::String(text.clone()),
            Val::Bytes(bytes) => Value::from(pintle_meta::base64::encode(bytes)),
            Val::Duration(nanos) => Value::from(time::duration_text(*nanos)),
            Val::Timestamp(time) => Value::from(time.to_string()),
            Val::List(list) => {
                list.iter().map(|item| item?.to_limited_json(left, budget)).collect::<Result<Value, _>>()?
            }
            Val::Map(map) => {
                let mut members = pintle_meta::value::Map::new();
                for key in map.keys() {
                    let value = map.get(&key)?.unwrap_or(Val::Null).to_limited_json(left, budget)?;
                    members.insert(Str::from(Val::from(key).to_string()), value);
                }
                Value::Map(members)
            }
            Val::Optional(Some(value)) => value.to_limited_json(left, budget)?,
            Val::Optional(None) => Value::Null,
            Val::Type(_) | Val::Extension(_) => {
                return Err(EvalError::new(format!(
                    "type conversion error from '{}' to JSON",
                    self.ty().name()
                )));
            }
        })
    }
}

/// In the form of errors that quote a value. Long lists and maps are cut off.
impl Display for Val<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Val::Null => f.write_str("null"),
            Val::Bool(flag) => write!(f, "{flag}"),
            Val::Int(number) => write!(f, "{number}"),
            Val::Uint(number) => write!(f, "{number}"),
            Val::Double(number) => f.write_str(&float_text(*number)),
            Val::String(text) => f.write_str(text),
            Val::Bytes(bytes) => write!(f, "{bytes:?}"),
            Val::Duration(nanos) => f.write_str(&time::duration_text(*nanos)),
            Val::Timestamp(time) => write!(f, "{time}"),
            Val::Type(ty) => f.write_str(ty.name()),
            Val::Optional(None) => f.write_str("optional.none()"),
            Val::Extension(value) => write!(f, "{value}"),
            Val::List(_) | Val::Map(_) | Val::Optional(Some(_)) => {
                Shortened { to: f, left: DISPLAY_MAX }.value(self)
            }
        }
    }
}

/// Writes the beginning of a text.
struct Shortened<'a, 'f> {
    to: &'a mut fmt::Formatter<'f>,
    /// Bytes that are left.
    left: usize,
}

impl Write for Shortened<'_, '_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let fitting = &text[..text.floor_char_boundary(self.left)];
        self.left = if fitting.len() < text.len() { 0 } else { self.left - text.len() };
        self.to.write_str(fitting)
    }
}

impl Shortened<'_, '_> {
    fn value(&mut self, value: &Val<'_>) -> fmt::Result {
        match value {
            _ if self.left == 0 => Ok(()),
            Val::Optional(Some(value)) => {
                self.write_str("optional.of(")?;
                self.value(value)?;
                self.write_char(')')
            }
            Val::List(list) => {
                self.write_char('[')?;
                for (index, item) in list.iter().enumerate() {
                    if self.left == 0 {
                        break;
                    }
                    self.write_str(if index == 0 { "" } else { ", " })?;
                    self.value(&item.unwrap_or(Val::Null))?;
                }
                self.write_char(']')
            }
            Val::Map(map) => {
                self.write_char('{')?;
                for (index, key) in map.keys().enumerate() {
                    if self.left == 0 {
                        break;
                    }
                    let value = map.get(&key).ok().flatten().unwrap_or(Val::Null);
                    write!(self, "{}{}: ", if index == 0 { "" } else { ", " }, Val::from(key))?;
                    self.value(&value)?;
                }
                self.write_char('}')
            }
            other => write!(self, "{other}"),
        }
    }
}
