//! Errors of decoding and their field paths: strict errors, and type errors in Go's words.

use super::{DecodeError, Decoded, Nulls};
use crate::types::{Field, Struct};
use pintle_meta::{Str, Value};
use std::collections::HashSet;
use std::fmt::Write;

/// Strict errors that are reported for one document, as in kube-apiserver.
const STRICT_MAX: usize = 100;

/// Bytes of all strict errors: in a deep document, each one has a long path.
const STRICT_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Step of a field path.
pub(super) enum Step<'a> {
    Field(&'a Struct, &'a Field),
    Index(usize),
    Key(Str),
}

/// Decoder whose error texts are used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ErrorStyle {
    /// Go's JSON decoder: request bodies, JSON patches and merge patches.
    #[default]
    Json,
    /// apimachinery's converter of untyped documents: strategic merge patches. Integers wrap.
    Unstructured,
}

/// Errors found so far.
#[derive(Default)]
pub(super) struct DecodeErrors<'a> {
    pub(super) style: ErrorStyle,
    pub(super) nulls: Nulls,
    /// Go's name of the field that holds the document, if type errors begin their path with it.
    pub(super) outer: Option<&'a str>,
    /// The document is JSON text, so numbers can be read in their original spelling.
    pub(super) is_text: bool,
    path: Vec<Step<'a>>,
    strict: Vec<String>,
    seen: HashSet<String>,
    /// Bytes of all strict errors, including duplicates.
    strict_bytes: usize,
    /// First type error. Decoding continues after it.
    saved: Option<String>,
    /// Error that ended decoding.
    fatal: Option<String>,
}

impl<'a> DecodeErrors<'a> {
    pub(super) fn of_text() -> DecodeErrors<'a> {
        DecodeErrors { is_text: true, ..DecodeErrors::default() }
    }

    pub(super) fn of_document(style: ErrorStyle, nulls: Nulls) -> DecodeErrors<'a> {
        DecodeErrors { style, nulls, ..DecodeErrors::default() }
    }

    pub(super) fn enter(&mut self, step: Step<'a>) {
        self.path.push(step);
    }

    pub(super) fn leave(&mut self) {
        self.path.pop();
    }

    /// The field whose value is being decoded; `None` for items of lists and values of maps.
    pub(super) fn field(&self) -> Option<&'a Field> {
        match self.path.last() {
            Some(Step::Field(_, field)) => Some(field),
            _ => None,
        }
    }

    pub(super) fn unknown(&mut self, key: &str) {
        self.save_strict_error("unknown", key);
    }

    pub(super) fn duplicate(&mut self, key: &str) {
        self.save_strict_error("duplicate", key);
    }

    /// Whether there is a type error. Only the first one is reported.
    pub(super) fn has_saved_error(&self) -> bool {
        self.saved.is_some()
    }

    /// Records a type error, after which Go's decoder continues.
    pub(super) fn save_error(&mut self, text: String) {
        self.saved.get_or_insert(text);
    }

    /// Records an error that ends decoding.
    pub(super) fn abort(&mut self, text: String) {
        self.fatal.get_or_insert(text);
    }

    /// Go's text for a value of the wrong type at the current path.
    pub(super) fn type_error(&self, found: &str, wanted: &str) -> String {
        let fields = self.path.iter().filter_map(|step| match step {
            Step::Field(owner, field) => Some((owner, field)),
            _ => None,
        });

        let mut path = String::new();
        let mut innermost = None;
        for (owner, field) in fields {
            if !path.is_empty() {
                path.push('.');
            }
            // Go also names the embedded structs that a field comes from.
            if let Some((embedded, _)) = field.go_name.rsplit_once('.') {
                path.push_str(embedded);
                path.push('.');
            }
            path.push_str(&field.name);
            innermost = Some(owner);
        }

        match innermost {
            Some(owner) => {
                format!(
                    "json: cannot unmarshal {found} into Go struct field {}.{path} of type {wanted}",
                    self.outer.unwrap_or(&owner.go_name)
                )
            }
            None => format!("json: cannot unmarshal {found} into Go value of type {wanted}"),
        }
    }

    pub(super) fn fatal(self) -> Option<DecodeError> {
        self.fatal.map(DecodeError::Type)
    }

    pub(super) fn finish(self, value: Value) -> Result<Decoded, DecodeError> {
        match self.fatal.as_ref().or(self.saved.as_ref()) {
            Some(text) => Err(DecodeError::Type(text.clone())),
            None => Ok(Decoded { value, strict: self.into_strict_errors() }),
        }
    }

    /// Strict errors in upstream's order: apimachinery's converter of unstructured objects visits map keys in random
    /// order and sorts its errors.
    fn into_strict_errors(mut self) -> Vec<String> {
        if self.style == ErrorStyle::Unstructured {
            self.strict.sort();
        }
        self.strict
    }

    fn save_strict_error(&mut self, error_type: &str, key: &str) {
        if self.strict.len() >= STRICT_MAX || self.strict_bytes > STRICT_BYTES_MAX {
            return;
        }

        let error = format!("{error_type} field {}", pintle_meta::field::go_quote(&self.field_path(key)));
        self.strict_bytes += error.len();
        if self.seen.insert(error.clone()) {
            self.strict.push(error);
        }
    }

    /// Path of `key` in the value that is being decoded: `spec.containers[0].key`.
    fn field_path(&self, key: &str) -> String {
        let mut path = String::new();
        for step in &self.path {
            match step {
                Step::Field(_, field) => push_name(&mut path, &field.name),
                Step::Key(name) => push_name(&mut path, name),
                Step::Index(index) => {
                    let _ = write!(path, "[{index}]");
                }
            }
        }

        push_name(&mut path, key);
        path
    }
}

fn push_name(path: &mut String, name: &str) {
    if !path.is_empty() {
        path.push('.');
    }
    path.push_str(name);
}
