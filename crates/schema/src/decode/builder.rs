//! Structs of the decoders for regular documents. They are marked as checked, so later passes skip them.

use super::normal::{assemble_set, assemble_sorted};
use crate::form::is_lost_in_storage;
use crate::types::{Checks, Field, Struct, Type};
use pintle_meta::Value;

/// Fields for which a builder has room at first: those on the way to the deepest struct of a Pod.
const FIELDS_MIN: usize = 48;

/// Fields of the structs that a decoder has begun and not finished, by their index.
pub(crate) struct StructBuilder(Vec<(u16, Value)>);

/// Position of a struct's first field in the builder.
pub(crate) struct Begun(usize);

impl StructBuilder {
    pub(crate) fn new() -> StructBuilder {
        StructBuilder(Vec::with_capacity(FIELDS_MIN))
    }

    pub(crate) fn begin(&self) -> Begun {
        Begun(self.0.len())
    }

    /// Sets the field at `index` of the innermost struct to a canonical value. `None` if a later pass would
    /// change it.
    #[inline]
    pub(crate) fn set(&mut self, index: usize, field: &Field, value: Value) -> Option<()> {
        let is_zero_special = matches!(field.ty, Type::Special(_)) && !field.pointer;
        if value.is_null() && !is_zero_special || is_lost_in_storage(field, &value) {
            return None;
        }

        self.set_in_part(u16::try_from(index).ok()?, value);
        Some(())
    }

    /// Sets a field of a struct that [`StructBuilder::finish_part`] finishes.
    #[inline]
    pub(crate) fn set_in_part(&mut self, index: u16, value: Value) {
        self.0.push((index, value));
    }

    /// The innermost struct with only the fields that were set. It is not marked.
    pub(crate) fn finish_part(&mut self, ty: &Struct, Begun(first): Begun) -> Value {
        assemble_set(ty, self.0.drain(first..).collect())
    }

    /// The innermost struct in canonical form. No field may have been set twice.
    pub(crate) fn finish(&mut self, ty: &Struct, Begun(first): Begun) -> Value {
        self.0[first..].sort_unstable_by_key(|(index, _)| *index);

        let map = assemble_sorted(ty, self.0.drain(first..));
        ty.note_passed(&map, Checks::DECODED);
        Value::Map(map)
    }
}
