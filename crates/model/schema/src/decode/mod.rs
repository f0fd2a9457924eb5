//! Decoding of documents to canonical form, which is what Go prints after decoding, in one pass that is driven by the
//! type.
//!
//! Unknown and duplicate fields are collected. After a type error decoding continues, as in Go, so that the first error
//! is the one that kube-apiserver reports.

mod conform;
mod errors;
mod mark;
mod normal;
mod open;
pub mod raw;
mod regular;
pub(crate) mod special;
mod walk;

pub(crate) use normal::zero_of;
pub(crate) use normal::{Slots, assemble, assemble_set, printed};
pub use normal::{set_field, zero};
pub use open::{in_name_order, stored};
pub(crate) use open::{remove_malformed, sorted};
pub(crate) use regular::StructBuilder;

use crate::types::{Special, Struct};
use conform::ValueSource;
use errors::{DecodeErrors, ErrorStyle};
use pintle_meta::value::{ParseError, check_depth, parse, replace_invalid_text, syntax_error};
use pintle_meta::{Str, Value};
use serde::de::DeserializeSeed;
use walk::StructSeed;

/// Document in canonical form, and its strict errors.
#[derive(Debug)]
pub struct Decoded {
    /// The document.
    pub value: Value,
    /// `unknown field "spec.foo"`, `duplicate field "data.k"`: unique, in the order of the document, at most 100.
    pub strict: Vec<String>,
}

/// Decoding error with Go's text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// Invalid JSON.
    #[error("{0}")]
    Syntax(String),
    /// Value of the wrong type, or one that its type rejects.
    #[error("{0}")]
    Type(String),
}

/// Meaning of null.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Nulls {
    /// Missing value, as in requests.
    #[default]
    Nil,
    /// For times Go's zero time, as the server prints it.
    ZeroTime,
}

impl Nulls {
    /// Whether null is a value of this type, and not a missing one.
    fn is_value_of(self, special: Special) -> bool {
        self == Nulls::ZeroTime && matches!(special, Special::Time | Special::MicroTime)
    }
}

/// Decodes JSON to the canonical form of `ty`.
///
/// # Errors
/// [`DecodeError`] with the text of kube-apiserver's decoder.
pub fn json(bytes: &[u8], ty: &Struct) -> Result<Decoded, DecodeError> {
    if !ty.is_open()
        && let Some(value) = regular::decode(bytes, ty)
    {
        return Ok(Decoded { value, strict: Vec::new() });
    }

    check_depth(bytes).map_err(|error: ParseError| DecodeError::Syntax(error.to_string()))?;
    if ty.is_open() {
        return open::json(bytes, ty);
    }

    // Invalid UTF-8 is rare, so it is only searched for after an error.
    decode_text(bytes, ty).or_else(|error| match replace_invalid_text(bytes) {
        Some(readable) => decode_text(&readable, ty),
        None => Err(error),
    })
}

fn decode_text(bytes: &[u8], ty: &Struct) -> Result<Decoded, DecodeError> {
    let mut errors = DecodeErrors::of_text();
    let mut deserializer = serde_json::Deserializer::from_slice(bytes);
    deserializer.disable_recursion_limit();

    let seed = StructSeed::root(ty, None, &mut errors);
    let outcome = seed.deserialize(&mut deserializer).and_then(|value| deserializer.end().map(|()| value));

    match outcome {
        Ok(value) => errors.finish(value.unwrap_or_else(|| zero(ty))),
        Err(error) => Err(syntax_or_fatal_error(bytes, errors, &error)),
    }
}

/// Canonical form of `ty` for an edited document.
///
/// # Errors
/// [`DecodeError::Type`], as if the document was JSON.
pub fn value(document: Value, ty: &Struct) -> Result<Decoded, DecodeError> {
    if ty.is_open() {
        return open::value(document, ty);
    }
    walk_value(document, ty, ErrorStyle::Json, Nulls::Nil, None)
}

/// [`value`] for a document that was canonical before the server edited it: null for a pointer to a zero time stays.
///
/// # Errors
/// [`DecodeError::Type`] if the edit broke a type.
pub fn changed(document: Value, ty: &Struct) -> Result<Decoded, DecodeError> {
    walk_value(document, ty, ErrorStyle::Json, Nulls::ZeroTime, None)
}

/// [`value`] by the rules and with the texts of apimachinery's converter of unstructured objects, which strategic merge
/// patches use: integers that do not fit wrap around.
///
/// # Errors
/// [`DecodeError::Type`].
pub fn unstructured(document: Value, ty: &Struct) -> Result<Decoded, DecodeError> {
    walk_value(document, ty, ErrorStyle::Unstructured, Nulls::Nil, None)
}

/// [`value`] for a part of a document. `outer` is Go's name of its field, such as `Struct.path.to.field`.
///
/// # Errors
/// [`DecodeError::Type`], whose path begins with `outer`.
pub fn nested(part: Value, ty: &Struct, outer: &str) -> Result<Decoded, DecodeError> {
    walk_value(part, ty, ErrorStyle::Json, Nulls::Nil, Some(outer))
}

fn walk_value(
    document: Value,
    ty: &Struct,
    style: ErrorStyle,
    nulls: Nulls,
    outer: Option<&str>,
) -> Result<Decoded, DecodeError> {
    if ty.is_open() {
        return open::object(document, ty, nulls);
    }

    if let Some(value) = conform::conform(ty, &document, nulls) {
        return Ok(Decoded { value, strict: Vec::new() });
    }

    let mut errors = DecodeErrors::of_document(style, nulls);
    errors.outer = outer;
    let outcome =
        StructSeed::root(ty, Some(&document), &mut errors).deserialize(ValueSource(document.clone()));
    match outcome {
        Ok(value) => errors.finish(value.unwrap_or_else(|| zero(ty))),
        Err(error) => Err(errors.fatal().unwrap_or_else(|| DecodeError::Type(error.to_string()))),
    }
}

/// `apiVersion` and `kind`, as kube-apiserver reads them first: names in any case, the last one wins.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct TypeMeta {
    /// `apiVersion`, or "".
    pub api_version: Str,
    /// `kind`, or "".
    pub kind: Str,
}

/// Reads `apiVersion` and `kind` of a JSON document, and checks the syntax of the rest.
///
/// # Errors
/// [`DecodeError`] with Go's text.
pub fn type_meta(bytes: &[u8]) -> Result<TypeMeta, DecodeError> {
    check_depth(bytes).map_err(|error: ParseError| DecodeError::Syntax(error.to_string()))?;

    if let Some(text) = syntax_error(bytes) {
        return Err(DecodeError::Syntax(text));
    }

    // The type decides about numbers that are too large.
    let document = parse(bytes)
        .or_else(|error| raw::parse(bytes).map_err(|_| error))
        .map_err(|error| DecodeError::Syntax(error.to_string()))?;
    type_meta_of(&document)
}

/// Reads `apiVersion` and `kind` of a parsed document.
///
/// # Errors
/// [`DecodeError::Type`] with Go's text if they are not strings or the document is not an object.
pub fn type_meta_of(document: &Value) -> Result<TypeMeta, DecodeError> {
    const GO_TYPE: &str = r#"struct { APIVersion string "json:\"apiVersion,omitempty\""; Kind string "json:\"kind,omitempty\"" }"#;

    let mut type_meta = TypeMeta::default();

    let map = match document {
        Value::Null => return Ok(type_meta),
        Value::Map(map) => map,
        other => {
            let text =
                format!("json: cannot unmarshal {} into Go value of type {GO_TYPE}", other.json_kind());
            return Err(DecodeError::Type(text));
        }
    };

    for (key, value) in map.iter() {
        let (name, field) = match key.as_str() {
            key if key.eq_ignore_ascii_case("apiVersion") => ("apiVersion", &mut type_meta.api_version),
            key if key.eq_ignore_ascii_case("kind") => ("kind", &mut type_meta.kind),
            _ => continue,
        };

        match value {
            Value::Null => {}
            Value::String(text) => *field = text.clone(),
            other => {
                let kind = other.json_kind();
                let text =
                    format!("json: cannot unmarshal {kind} into Go struct field .{name} of type string");
                return Err(DecodeError::Type(text));
            }
        }
    }
    Ok(type_meta)
}

/// Go checks the syntax of the whole document before the types, so a syntax error has priority.
fn syntax_or_fatal_error(bytes: &[u8], errors: DecodeErrors<'_>, error: &serde_json::Error) -> DecodeError {
    if let Some(text) = syntax_error(bytes) {
        return DecodeError::Syntax(text);
    }
    errors.fatal().unwrap_or_else(|| DecodeError::Syntax(error.to_string()))
}
