//! Types of expressions.

use pintle_meta::Str;
use std::fmt::{self, Debug, Write as _};
use std::sync::Arc;

/// Type of an expression or a value.
#[derive(Clone, Debug, PartialEq)]
pub enum Type {
    /// Known only when the expression is evaluated.
    Dyn,
    /// Like [`Type::Dyn`], but it cannot be the range of a loop.
    Any,
    /// Type of an expression with an error. It fits everywhere, so that one error is not reported twice.
    Error,
    /// `null`
    Null,
    /// `true` or `false`
    Bool,
    /// 64 bits, signed.
    Int,
    /// 64 bits, unsigned.
    Uint,
    /// 64-bit floating point number.
    Double,
    /// Unicode text.
    String,
    /// Any bytes.
    Bytes,
    /// Length of time.
    Duration,
    /// Point in time.
    Timestamp,
    /// List of items of one type.
    List(Arc<Type>),
    /// Map from keys to values.
    Map(Arc<Type>, Arc<Type>),
    /// Type of a type, if that is known.
    Type(Option<Arc<Type>>),
    /// Type variable: in the signature of a function, or one that the checker has not determined yet.
    Variable(Str),
    /// Type with a name and parameters that only its functions can use, such as `optional_type(int)`.
    Abstract(Str, Arc<[Type]>),
    /// Object with fields.
    Object(ObjectType),
    /// Type of a field that may also be null, such as protobuf's wrappers.
    Nullable(Arc<Type>),
}

/// Type of objects: a name, and fields that are looked up when an expression uses them.
#[derive(Clone)]
pub struct ObjectType {
    /// Name, which is unique.
    pub name: Str,
    /// Fields.
    pub fields: Arc<dyn Fields>,
}

/// Fields of an object type.
pub trait Fields: Send + Sync {
    /// Type of the field with this name, as expressions write it.
    fn field(&self, name: &str) -> Option<Type>;
}

/// Object type that only its functions can read.
#[derive(Debug)]
pub(crate) struct NoFields;

impl Fields for NoFields {
    fn field(&self, _name: &str) -> Option<Type> {
        None
    }
}

/// Name of the type of optional values.
pub(crate) const OPTIONAL: &str = "optional_type";

impl Type {
    /// List of items of a type.
    pub fn list(item: Type) -> Type {
        Type::List(Arc::new(item))
    }

    /// Map from keys of one type to values of another.
    pub fn map(key: Type, value: Type) -> Type {
        Type::Map(Arc::new(key), Arc::new(value))
    }

    /// Optional value of a type.
    pub fn optional(value: Type) -> Type {
        Type::Abstract(OPTIONAL.into(), [value].into())
    }

    /// Object type without fields.
    pub fn opaque(name: &str) -> Type {
        Type::Object(ObjectType { name: name.into(), fields: Arc::new(NoFields) })
    }

    pub(crate) fn variable(name: &str) -> Type {
        Type::Variable(name.into())
    }

    /// Type of the value, if this is an optional one.
    pub(crate) fn as_optional(&self) -> Option<&Type> {
        match self {
            Type::Abstract(name, parameters) if name == OPTIONAL => parameters.first(),
            _ => None,
        }
    }

    pub(crate) fn is_dyn(&self) -> bool {
        matches!(self, Type::Dyn | Type::Any)
    }

    pub(crate) fn is_dyn_or_error(&self) -> bool {
        self.is_dyn() || matches!(self, Type::Error)
    }

    /// Name at run time, without parameters.
    pub(crate) fn name(&self) -> &str {
        match self {
            Type::Dyn => "dyn",
            Type::Any => "any",
            Type::Error => "!error!",
            Type::Null => "null_type",
            Type::Bool => "bool",
            Type::Int => "int",
            Type::Uint => "uint",
            Type::Double => "double",
            Type::String => "string",
            Type::Bytes => "bytes",
            Type::Duration => "google.protobuf.Duration",
            Type::Timestamp => "google.protobuf.Timestamp",
            Type::List(_) => "list",
            Type::Map(..) => "map",
            Type::Type(_) => "type",
            Type::Variable(name) | Type::Abstract(name, _) => name,
            Type::Object(object) => &object.name,
            Type::Nullable(inner) => inner.name(),
        }
    }

    /// Whether the types are equal, if a wrapper such as `google.protobuf.BoolValue` counts as the type of its value.
    ///
    /// Upstream: types.Type.IsExactType
    pub fn is_same(&self, other: &Type) -> bool {
        match (self, other) {
            (Type::Nullable(inner), other) | (other, Type::Nullable(inner)) => inner.is_same(other),
            (Type::List(item), Type::List(other)) => item.is_same(other),
            (Type::Map(key, value), Type::Map(other_key, other_value)) => {
                key.is_same(other_key) && value.is_same(other_value)
            }
            _ => self == other,
        }
    }
}

/// In the form of errors: `map(string, list(int))`.
impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Type::Null => f.write_str("null"),
            Type::Duration => f.write_str("duration"),
            Type::Timestamp => f.write_str("timestamp"),
            Type::List(item) => write!(f, "list({item})"),
            Type::Map(key, value) => write!(f, "map({key}, {value})"),
            Type::Type(Some(inner)) => write!(f, "type({inner})"),
            Type::Nullable(inner) => write!(f, "wrapper({inner})"),
            Type::Abstract(name, parameters) if !parameters.is_empty() => {
                write!(f, "{name}(")?;
                for (index, parameter) in parameters.iter().enumerate() {
                    if index > 0 {
                        f.write_str(", ")?;
                    }
                    write!(f, "{parameter}")?;
                }
                f.write_char(')')
            }
            other => f.write_str(other.name()),
        }
    }
}

impl PartialEq for ObjectType {
    fn eq(&self, other: &ObjectType) -> bool {
        self.name == other.name
    }
}

impl Debug for ObjectType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ObjectType").field(&self.name).finish()
    }
}
