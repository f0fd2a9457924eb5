//! Types of objects as their schemas declare them: how JSON is read, and how large it can get.

use super::{List, Map, Timestamp, Val};
use crate::cost::estimate::{SizeEstimate, SizeOf};
use crate::eval::EvalError;
use crate::reserved::is_reserved;
use crate::types::{Fields, ObjectType, Type};
use pintle_meta::time::Time;
use pintle_meta::{Str, Value, strfmt};
use std::borrow::Cow;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// Bytes of the name of an object type. Names repeat the fields above them, and errors repeat names.
const NAME_MAX: usize = 512;

/// Bytes of texts with a format that were parsed. Each access to a list or map of an object may parse one again, which
/// has no cost in Kubernetes. So the lists and maps refer to this count, and the evaluation turns it into steps.
///
/// It is atomic only because programs, which threads share, contain values.
#[derive(Debug, Default)]
pub struct ParsedBytes(AtomicUsize);

impl ParsedBytes {
    fn add(&self, bytes: usize) {
        self.0.store(self.0.load(Relaxed).saturating_add(bytes), Relaxed);
    }

    /// The bytes since the last call.
    pub(crate) fn take(&self) -> usize {
        let bytes = self.0.load(Relaxed);
        self.0.store(0, Relaxed);
        bytes
    }
}

/// Declared type of a part of an object.
///
/// Upstream: cel.DeclType
#[derive(Clone, Debug)]
pub struct DeclaredType {
    /// How values are read.
    pub kind: DeclaredKind,
    /// Largest number of characters, items or entries.
    pub max_elements: u64,
    /// Least number of bytes of a value in JSON.
    pub min_size: u64,
    /// Whether null is a value.
    pub nullable: bool,
}

/// How values of a declared type are read.
#[derive(Clone, Debug)]
pub enum DeclaredKind {
    /// Number or text (`x-kubernetes-int-or-string`).
    IntOrString,
    /// `true` or `false`
    Bool,
    /// Whole number.
    Int,
    /// Floating point number, also if it is written without a fraction.
    Double,
    /// Text.
    String,
    /// Bytes in base64.
    Bytes,
    /// Duration in Go's form, or in days and weeks.
    Duration,
    /// Date.
    Date,
    /// Date and time.
    Timestamp,
    /// Any value.
    Any,
    /// Any value, as Go reads it without a type: all numbers are floating point. Expressions may escape the names of
    /// fields.
    Untyped,
    /// List of items.
    List(Arc<DeclaredType>, ListKind),
    /// Map from text to values.
    Map(Arc<DeclaredType>),
    /// Object with fields.
    Object(Arc<DeclaredObject>),
}

/// `x-kubernetes-list-type`: how lists are compared and joined.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum ListKind {
    /// In order.
    #[default]
    Atomic,
    /// As sets.
    Set,
    /// As maps with the values of these fields as keys.
    Map(Vec<Str>),
}

/// Object type: fields sorted by their names in expressions.
#[derive(Debug)]
pub struct DeclaredObject {
    /// `None` if the type is named after its path.
    name: Option<Str>,
    fields: Vec<DeclaredField>,
}

/// Field of an object.
#[derive(Debug)]
pub struct DeclaredField {
    /// Name in expressions.
    pub name: Str,
    /// Name in JSON.
    pub json_name: Str,
    /// Type.
    pub ty: DeclaredType,
}

impl DeclaredObject {
    /// Object type with these fields by JSON name. Those whose names expressions cannot write are left out.
    pub fn new(
        name: impl Into<Str>,
        fields: impl IntoIterator<Item = (Str, DeclaredType)>,
    ) -> DeclaredObject {
        DeclaredObject { name: Some(name.into()), ..DeclaredObject::unnamed(fields) }
    }

    /// Object type that is named after its path from a variable, so that all types above it can share it.
    pub fn unnamed(fields: impl IntoIterator<Item = (Str, DeclaredType)>) -> DeclaredObject {
        let field = |(json_name, ty): (Str, DeclaredType)| {
            Some(DeclaredField { name: escape(&json_name)?.into(), json_name, ty })
        };

        let mut fields: Vec<_> = fields.into_iter().filter_map(field).collect();
        fields.sort_by(|first, second| first.name.cmp(&second.name));
        DeclaredObject { name: None, fields }
    }

    /// Field with this name in an expression. Reserved words may stand without their underscores.
    pub fn field(&self, name: &str) -> Option<&DeclaredField> {
        match self.find(name) {
            None if is_reserved(name) => self.find(&format!("__{name}__")),
            found => found,
        }
    }

    /// Name in expressions of a declared field.
    pub(crate) fn name_of(&self, json_name: &str) -> Option<&Str> {
        self.find(&escape(json_name)?).map(|field| &field.name)
    }

    fn find(&self, name: &str) -> Option<&DeclaredField> {
        let index = self.fields.binary_search_by(|field| field.name.as_str().cmp(name)).ok()?;
        Some(&self.fields[index])
    }
}

/// Fields of an object type, with the name that the names of their types begin with.
struct NamedFields {
    name: Str,
    object: Arc<DeclaredObject>,
}

impl Fields for NamedFields {
    fn field(&self, name: &str) -> Option<Type> {
        let field = self.object.field(name)?;
        Some(field.ty.ty_named(format!("{}.{}", self.name, field.name)))
    }
}

/// Name of the type at a path. A hash replaces the end of a long path.
fn type_name(path: &str) -> Str {
    if path.len() <= NAME_MAX {
        return path.into();
    }

    let mut hasher = DefaultHasher::new();
    path.hash(&mut hasher);
    let prefix = &path[..path.floor_char_boundary(NAME_MAX / 2)];
    format!("{prefix}...{:016x}", hasher.finish()).into()
}

/// Type without limits.
impl From<DeclaredKind> for DeclaredType {
    fn from(kind: DeclaredKind) -> DeclaredType {
        DeclaredType { kind, max_elements: u64::MAX, min_size: 0, nullable: true }
    }
}

impl DeclaredType {
    /// Type in expressions.
    pub fn ty(&self) -> Type {
        self.ty_named(String::new())
    }

    /// Type in expressions, in which the names of [unnamed](DeclaredObject::unnamed) objects begin with
    /// `path`.
    ///
    /// Upstream: cel.DeclType.MaybeAssignTypeName
    pub fn ty_named(&self, path: String) -> Type {
        match &self.kind {
            DeclaredKind::IntOrString | DeclaredKind::Any | DeclaredKind::Untyped => Type::Dyn,
            DeclaredKind::Bool => Type::Bool,
            DeclaredKind::Int => Type::Int,
            DeclaredKind::Double => Type::Double,
            DeclaredKind::String => Type::String,
            DeclaredKind::Bytes => Type::Bytes,
            DeclaredKind::Duration => Type::Duration,
            DeclaredKind::Date | DeclaredKind::Timestamp => Type::Timestamp,
            DeclaredKind::List(item, _) => Type::list(item.ty_named(path + ".@idx")),
            DeclaredKind::Map(value) => Type::map(Type::String, value.ty_named(path + ".@elem")),
            DeclaredKind::Object(object) => {
                let name = object.name.clone().unwrap_or_else(|| type_name(&path));
                let fields = Arc::new(NamedFields { name: name.clone(), object: Arc::clone(object) });
                Type::Object(ObjectType { name, fields })
            }
        }
    }

    /// Largest number of elements of the part at a path of field names, `@items`, `@keys` and `@values`. Numbers and
    /// keys have none.
    ///
    /// Upstream: cel.sizeEstimator.EstimateSize
    pub fn max_elements_at(&self, path: &[Str]) -> Option<u64> {
        let Some((part, rest)) = path.split_first() else { return Some(self.max_elements) };
        let inner = match (&self.kind, part.as_str()) {
            (DeclaredKind::List(item, _), "@items" | "@values") => item,
            (DeclaredKind::Map(value), "@items" | "@values") => value,
            (DeclaredKind::Map(_), "@keys") => return rest.is_empty().then_some(0),
            (DeclaredKind::Object(object), name) => &object.find(name)?.ty,
            _ => return None,
        };
        inner.max_elements_at(rest)
    }

    /// Reads JSON of this type. If the type has formats, pass the count of [`Variables::parsed_bytes`](crate::Variables).
    ///
    /// Upstream: common.UnstructuredToVal
    ///
    /// # Errors
    /// If the value has another type.
    pub fn read<'a>(
        &'a self,
        value: &'a Value,
        parsed: Option<&'a ParsedBytes>,
    ) -> Result<Val<'a>, EvalError> {
        if value.is_null() {
            let message = "invalid data, got null for schema with nullable=false";
            return if self.nullable { Ok(Val::Null) } else { Err(EvalError::new(message)) };
        }

        match (&self.kind, value.plain()) {
            (DeclaredKind::Any, _) => Ok(Val::from_json(value)),
            (DeclaredKind::Untyped, _) => Ok(self.read_untyped(value)),
            (DeclaredKind::IntOrString, Value::Int(_) | Value::String(_)) => Ok(Val::from_json(value)),
            (DeclaredKind::Bool, Value::Bool(flag)) => Ok(Val::Bool(*flag)),
            (DeclaredKind::Int, Value::Int(number)) => Ok(Val::Int(*number)),
            (DeclaredKind::Double, Value::Int(number)) => Ok(Val::Double(*number as f64)),
            (DeclaredKind::Double, Value::Float(number)) => Ok(Val::Double(*number)),
            (DeclaredKind::String, Value::String(text)) => Ok(Val::String(text.clone())),
            (DeclaredKind::List(..), Value::List(items)) => {
                Ok(Val::List(List::Json { items, ty: Some(self), parsed }))
            }
            (DeclaredKind::Map(_) | DeclaredKind::Object(_), Value::Map(map)) => {
                Ok(Val::Map(Map::Json { map, ty: Some(self), parsed }))
            }
            (kind, Value::String(text)) => read_text(kind, text, parsed),
            (kind, Value::Bool(_)) => Err(kind.mismatch("bool")),
            (kind, Value::Int(_)) => Err(kind.mismatch("int64")),
            (kind, Value::List(_)) => Err(kind.mismatch("[]interface {}")),
            (kind, Value::Map(_)) => Err(kind.mismatch("map[string]interface {}")),
            (kind, _) => Err(kind.mismatch("float64")),
        }
    }

    fn read_untyped<'a>(&'a self, value: &'a Value) -> Val<'a> {
        match value {
            Value::Int(number) => Val::Double(*number as f64),
            Value::List(items) => Val::List(List::Json { items, ty: Some(self), parsed: None }),
            Value::Map(map) => Val::Map(Map::Json { map, ty: Some(self), parsed: None }),
            other => Val::from_json(other),
        }
    }
}

/// Sizes of the parts of variables that all have this type.
impl SizeOf for DeclaredType {
    fn size_of(&self, path: &[Str]) -> Option<SizeEstimate> {
        self.max_elements_at(path.get(1..)?).map(|max| SizeEstimate { min: 0, max })
    }
}

impl DeclaredKind {
    /// Error of a value that has the type `found` in Go.
    fn mismatch(&self, found: &str) -> EvalError {
        let expected = match self {
            DeclaredKind::IntOrString => "XIntOrString value to be either a string or integer".to_owned(),
            DeclaredKind::List(..) => "an array for the provided schema with type=array".to_owned(),
            DeclaredKind::Map(_) | DeclaredKind::Object(_) => {
                "a map for the provided schema with type=object".to_owned()
            }
            DeclaredKind::Bool => format!("bool, got {found}"),
            DeclaredKind::Int => format!("int, got {found}"),
            DeclaredKind::Double => format!("float, got {found}"),
            _ => format!("string, got {found}"),
        };
        EvalError::new(format!("invalid data, expected {expected}"))
    }
}

pub(super) fn read_text<'a>(
    kind: &DeclaredKind,
    text: &Str,
    parsed: Option<&ParsedBytes>,
) -> Result<Val<'a>, EvalError> {
    if let Some(parsed) = parsed {
        parsed.add(text.len());
    }

    match kind {
        DeclaredKind::Bytes => strfmt::parse_bytes(text)
            .map(|bytes| Val::Bytes(bytes.into()))
            .map_err(|error| EvalError::new(format!("Invalid byte formatted string {text}: {error}"))),
        DeclaredKind::Duration => strfmt::parse_duration(text)
            .map(|duration| Val::Duration(duration.nanos()))
            .map_err(|error| EvalError::new(format!("Invalid duration {text}: {error}"))),
        DeclaredKind::Date => Time::parse_date(text)
            .map(|time| Val::Timestamp(Timestamp::parsed(time, text)))
            .map_err(|error| EvalError::new(format!("Invalid date formatted string {text}: {error}"))),
        DeclaredKind::Timestamp => strfmt::parse_date_time(text)
            .map(|time| Val::Timestamp(Timestamp::parsed(time, text)))
            .map_err(|error| EvalError::new(format!("Invalid date-time formatted string {text}: {error}"))),
        _ => Err(kind.mismatch("string")),
    }
}

/// Name of a field in expressions: `a-b` is `a__dash__b`. `None` if expressions cannot use the field.
///
/// Upstream: cel.Escape
pub fn escape(name: &str) -> Option<String> {
    if name.is_empty() || name.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    if is_reserved(name) {
        return Some(format!("__{name}__"));
    }

    let mut escaped = String::with_capacity(name.len());
    let mut rest = name;
    while let Some(c) = rest.chars().next() {
        let (text, length) = match c {
            '_' if rest.starts_with("__") => ("__underscores__", 2),
            '.' => ("__dot__", 1),
            '-' => ("__dash__", 1),
            '/' => ("__slash__", 1),
            _ if c.is_ascii_alphanumeric() || c == '_' => (&rest[..1], 1),
            _ => return None,
        };
        escaped.push_str(text);
        rest = &rest[length..];
    }
    Some(escaped)
}

/// Inverse of [`escape`]. `None` if `name` has an unknown escape sequence.
///
/// Upstream: cel.Unescape
pub(crate) fn unescape(name: &str) -> Option<Cow<'_, str>> {
    if !name.contains("__") {
        return Some(Cow::Borrowed(name));
    }

    let inner = name.strip_prefix("__").and_then(|rest| rest.strip_suffix("__"));
    if let Some(inner) = inner
        && is_reserved(inner)
    {
        return Some(Cow::Borrowed(inner));
    }

    let mut unescaped = String::with_capacity(name.len());
    let mut rest = name;
    while let Some((before, after)) = rest.split_once("__") {
        let (word, after) = after.split_once("__")?;
        unescaped.push_str(before);
        unescaped.push_str(match word {
            "underscores" => "__",
            "dot" => ".",
            "dash" => "-",
            "slash" => "/",
            _ => return None,
        });
        rest = after;
    }
    unescaped.push_str(rest);
    Some(Cow::Owned(unescaped))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_escaped() {
        for (name, escaped) in [
            ("a-b.c/d", Some("a__dash__b__dot__c__slash__d")),
            ("a__b_c", Some("a__underscores__b_c")),
            ("namespace", Some("__namespace__")),
            ("1a", None),
            ("", None),
            ("a$", None),
        ] {
            assert_eq!(escape(name).as_deref(), escaped, "{name}");
            if let Some(escaped) = escaped {
                assert_eq!(unescape(escaped).as_deref(), Some(name));
            }
        }
        assert_eq!((unescape("a__b"), unescape("a__b__c")), (None, None));
    }

    #[test]
    fn untyped_values_are_read_as_go_does() {
        let json = br#"{"a.b":[{"c/d":7}],"e":null}"#;
        let value = pintle_meta::value::parse(json).unwrap();
        let untyped = DeclaredType::from(DeclaredKind::Untyped);
        let environment =
            crate::Environment::kubernetes().with_variable("claims", Type::map(Type::String, Type::Dyn));

        for text in [
            "type(claims.a__dot__b[0].c__slash__d) == double",
            "claims['a.b'][0]['c/d'] == 7",
            "claims.e == null && !has(claims.a)",
        ] {
            let program = environment.compile(text).unwrap();
            let variables = [("claims", untyped.read(&value, None).unwrap())];
            let mut budget = crate::CALL_COST_MAX;
            assert_eq!(program.evaluate(&variables, &mut budget).unwrap().as_bool(), Some(true), "{text}");
        }
    }
}
