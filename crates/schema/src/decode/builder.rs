//! Structs of the decoders for regular documents. They are marked as checked, so later passes skip them.

use super::mark::MarkBuilder;
use super::normal::{assemble_set, assemble_sorted};
use crate::form::is_lost_in_storage;
use crate::types::{Checks, Field, Struct, Type};
use pintle_meta::Value;
use std::mem::replace;

/// Fields for which a builder has room at first: those on the way to the deepest struct of a Pod.
const FIELDS_MIN: usize = 48;

/// Structs that a decoder has begun and not finished.
pub(crate) struct StructBuilder {
    /// Fields of all of them, by their index.
    fields: Vec<(u16, Value)>,
    /// Mark of the innermost one.
    mark: MarkBuilder,
}

/// Result of [`StructBuilder::begin`].
pub(crate) struct StructStart {
    /// Position of the struct's first field in the builder.
    first: usize,
    /// Mark of the struct around it.
    outer_mark: MarkBuilder,
}

impl StructBuilder {
    pub(crate) fn new() -> StructBuilder {
        StructBuilder { fields: Vec::with_capacity(FIELDS_MIN), mark: MarkBuilder::new(Checks::CANONICAL) }
    }

    pub(crate) fn begin(&mut self) -> StructStart {
        let outer_mark = replace(&mut self.mark, MarkBuilder::new(Checks::CANONICAL));
        StructStart { first: self.fields.len(), outer_mark }
    }

    /// Sets the field at `index` of the innermost struct to a canonical value. `None` if a later pass would
    /// change it.
    #[inline]
    pub(crate) fn set(&mut self, index: usize, field: &Field, value: Value) -> Option<()> {
        let has_null_as_zero = matches!(field.ty, Type::Special(_)) && !field.pointer;
        let is_nil = value.is_null() && !has_null_as_zero;
        if is_nil || is_lost_in_storage(field, &value) {
            return None;
        }

        self.mark.add(index, field, &value);
        self.set_in_part(u16::try_from(index).ok()?, value);
        Some(())
    }

    /// Sets a field of a struct that [`StructBuilder::finish_part`] finishes.
    #[inline]
    pub(crate) fn set_in_part(&mut self, index: u16, value: Value) {
        self.fields.push((index, value));
    }

    /// The innermost struct with only the fields that were set. It is not marked, and the structs around it must be
    /// parts, too.
    pub(crate) fn finish_part(&mut self, ty: &Struct, start: StructStart) -> Value {
        assemble_set(ty, self.fields.drain(start.first..).collect())
    }

    /// The innermost struct in canonical form. No field may have been set twice.
    pub(crate) fn finish(&mut self, ty: &Struct, start: StructStart) -> Value {
        self.fields[start.first..].sort_unstable_by_key(|(index, _)| *index);
        let map = assemble_sorted(ty, self.fields.drain(start.first..));

        let checks = replace(&mut self.mark, start.outer_mark).finish(ty);
        ty.note_passed(&map, checks);

        // The mark is now that of the enclosing struct, which passes only the checks that this one passes.
        self.mark.limit_to(checks);
        Value::Map(map)
    }
}
