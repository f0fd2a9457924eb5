//! Structural schemas of custom resources: pruning, defaults, metadata of embedded objects, and validation.
//!
//! ```text
//! openAPIV3Schema --compile--> Structural
//! request, stored object --prune--> --coerce_embedded_metadata--> --set_defaults--> object --validate--> errors
//! ```
//!
//! All functions take time and memory that have a limit, whatever schema and object are. Parts of an object that do not
//! change are not copied. CEL rules are not evaluated here.

mod compile;
mod correlation;
mod defaults;
mod embedded;
mod format;
mod lists;
mod prune;
mod schema;
mod size;
mod validate;

pub use correlation::{Changes, OldItems};
pub use defaults::{TooManyDefaults, set_defaults};
pub use embedded::{MalformedMetadata, coerce_embedded_metadata, validate_embedded_metadata};
pub use format::Format;
pub use lists::validate_lists;
pub(crate) use prune::prune_defaults;
pub use prune::{has_unknown_members, prune};
pub use schema::{AdditionalProperties, Constraints, ListType, SchemaType, Structural};
pub use validate::{Checks, default_errors, validate_values};

use crate::validation::{ErrorList, FieldValue};
use pintle_meta::Value;
use pintle_meta::evaluation::Budget;
use smallvec::SmallVec;
use std::fmt::Write;

/// Part of an object that a write may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The whole object.
    Object,
    /// Only `status`.
    Status,
}

/// Errors of a custom object: values, metadata of embedded objects, and duplicates in sets and maps. `old` is the
/// stored object that an update replaces: errors in values that have not changed are dropped.
///
/// Callers with rules that belong between these steps call [`validate_values`], [`validate_embedded_metadata`] and
/// [`validate_lists`] themselves.
///
/// Upstream: customresource.customResourceStrategy.Validate, customresource.customResourceStrategy.ValidateUpdate
/// Upstream: customresource.statusStrategy.ValidateUpdate
pub fn validate(
    schema: &Structural,
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    scope: Scope,
    errors: &mut ErrorList,
) {
    let old = old.map(FieldValue::value);

    validate_values(
        schema,
        object.value(),
        old,
        scope,
        pintle_meta::KubernetesVersion::NEWEST,
        Budget::UNLIMITED,
        errors,
    );
    if scope == Scope::Object {
        validate_embedded_metadata(schema, object.value(), errors);
    }
    validate_lists(schema, object.value(), old, errors);
}

/// Whether a value is a boolean, a number or a text. Walks never change these, so they can skip the schema lookup.
fn is_scalar(value: &Value) -> bool {
    !matches!(value, Value::Null | Value::List(_) | Value::Map(_))
}

/// Appends a member to the path of an object, which is "" for the root.
pub(crate) fn push_member(path: &mut String, name: &str) {
    if !path.is_empty() {
        path.push('.');
    }
    path.push_str(name);
}

#[cfg(test)]
mod tests;

/// Field path of the value that a walk has reached. It only becomes text for errors.
///
/// Steps from the root of an object.
#[derive(Debug, Default)]
pub(crate) struct PathStack<'a>(SmallVec<[PathStep<'a>; 8]>);

/// One step of a field path.
#[derive(Clone, Copy, Debug)]
pub(crate) enum PathStep<'a> {
    /// `.name`
    Member(&'a str),
    /// `[key]` of a map.
    Key(&'a str),
    /// `[index]` of a list.
    Index(usize),
}

impl<'a> PathStack<'a> {
    pub(crate) fn push(&mut self, step: PathStep<'a>) {
        self.0.push(step);
    }

    pub(crate) fn pop(&mut self) {
        self.0.pop();
    }

    /// `spec.ports[0].name`; "" for the root.
    pub(crate) fn text(&self) -> String {
        let mut text = String::new();
        for step in &self.0 {
            match step {
                PathStep::Member(name) => push_member(&mut text, name),
                PathStep::Key(key) => text.extend(["[", key, "]"]),
                PathStep::Index(index) => {
                    // Writing to a String cannot fail.
                    let _ = write!(text, "[{index}]");
                }
            }
        }
        text
    }
}
