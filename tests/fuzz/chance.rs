//! Random objects, schemas and expressions for all fuzz targets, shared with the property tests.

#[path = "../../crates/catalog/tests/properties/documents.rs"]
#[allow(dead_code, reason = "not all targets use everything")]
mod documents;
#[path = "../../crates/catalog/tests/properties/expressions.rs"]
#[allow(dead_code, reason = "not all targets use everything")]
pub(crate) mod expressions;
#[path = "../../crates/catalog/tests/properties/object.rs"]
#[allow(dead_code, reason = "not all targets use everything")]
mod object;
#[path = "../../crates/catalog/tests/properties/schemas.rs"]
#[allow(dead_code, reason = "not all targets use everything")]
pub(crate) mod schemas;

pub(crate) use documents::Choices;
pub(crate) use object::Kind;

use pintle_meta::Value;

/// Generates an object, and returns the remaining input. The first byte is the number of bytes that determine the
/// object.
#[allow(dead_code, reason = "not all targets use everything")]
pub(crate) fn object(bytes: &[u8]) -> Option<(Kind, Value, &[u8])> {
    let (length, rest) = bytes.split_first()?;
    let (chance, rest) = rest.split_at(usize::from(*length).min(rest.len()));
    let mut choices = Choices(chance);
    let kind = Kind::chosen(&mut choices);
    let live = kind.created(kind.document(&mut choices), "creator");
    Some((kind, live, rest))
}
