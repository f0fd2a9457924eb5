//! The existing object of a fuzz target, chosen by the start of its input.

use pintle_meta::Value;
use pintle_samples::documents::Choices;
use pintle_samples::object::Kind;

/// Generates an object, and returns the remaining input. The first byte is the number of bytes that determine the
/// object.
pub fn object(bytes: &[u8]) -> Option<(Kind, Value, &[u8])> {
    let (length, rest) = bytes.split_first()?;
    let (chance, rest) = rest.split_at(usize::from(*length).min(rest.len()));

    let mut choices = Choices(chance);
    let kind = Kind::chosen(&mut choices);
    let live = kind.created(kind.document(&mut choices), "creator");
    Some((kind, live, rest))
}
