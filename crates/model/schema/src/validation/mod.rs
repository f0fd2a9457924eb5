//! Validation of a kind: errors and warnings of creates and updates, in kube-apiserver's order.
//!
//! Rules read a [`FieldValue`]: a value and its field path. The path and the text of the value are only computed for
//! errors, so a valid object costs no more than reading it. This module names no kind.

mod common;
mod difference;
mod field_value;
mod go_value;
pub mod object_meta;

pub use common::{
    non_negative_quantity, positive_quantity, quantity, validate_annotations, validate_condition_reason,
    validate_conditions, validate_immutable_field, validate_label_selector,
    validate_label_selector_requirement, validate_labels, validate_nonnegative_field, validate_object_meta,
    validate_object_meta_update, validate_object_meta_update_with_any_finalizer,
    validate_object_meta_with_any_finalizer, validate_object_meta_with_generated_name,
    validate_positive_field,
};
pub use field_value::FieldValue;

use crate::FeatureGates;
use object_meta::NameCheck;
use pintle_meta::evaluation::Budget;
use pintle_meta::value::{DEPTH_MAX, STORED_DEPTH_MAX};
use pintle_meta::{FieldError, KubernetesVersion, Value, names};
use std::fmt::Debug;
use std::ops::Deref;

/// Levels that lists, tables, watch events, reviews and audit events may add around an object.
const WRAPPERS_MAX: usize = 10;

/// Parameters of a write, except its objects.
#[derive(Clone, Copy, Debug)]
pub struct ValidationContext<'a> {
    /// Subresource: `status`, `scale`; "" for the object itself.
    pub subresource: &'a str,
    /// Current Unix time in seconds.
    pub now_unix_seconds: i64,
    /// Authenticated user.
    pub user: UserInfo<'a>,
    /// Whether privileged containers are allowed.
    pub allow_privileged: bool,
    /// Feature gates of the server.
    pub gates: FeatureGates,
    /// Whether the resource is namespaced.
    pub namespaced: bool,
    /// Name rule of the resource.
    pub name_check: NameCheck,
    /// Budget for the schema and the rules of a CRD. If it runs short, validation stops with an error.
    pub budget: Budget<'a>,
}

/// A create without a user, at Unix time 0.
impl Default for ValidationContext<'_> {
    fn default() -> Self {
        ValidationContext {
            subresource: "",
            now_unix_seconds: 0,
            user: UserInfo::default(),
            allow_privileged: false,
            gates: FeatureGates::default(),
            namespaced: false,
            name_check: names::name_is_dns_subdomain,
            budget: Budget::UNLIMITED,
        }
    }
}

/// Authenticated user, as in authentication.k8s.io/v1 UserInfo.
#[derive(Clone, Copy, Debug, Default)]
pub struct UserInfo<'a> {
    /// User name.
    pub name: &'a str,
    /// Unique id, or "".
    pub uid: &'a str,
    /// Groups, in order.
    pub groups: &'a [String],
    /// Extra attributes of the authenticator.
    pub extra: &'a [(String, Vec<String>)],
}

/// Errors and warnings of a kind. Objects are prepared, in canonical form and in the storage version.
pub trait Validation: Debug + Send + Sync {
    /// Errors of a new object.
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
    }

    /// Errors of an update of `old`, through the subresource in the context.
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        _ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
    }

    /// Reason why the object with this name cannot be deleted.
    fn delete_forbidden(&self, _name: &str) -> Option<&'static str> {
        None
    }

    /// Reason why no objects of the kind can be created.
    fn create_forbidden(&self) -> Option<&'static str> {
        None
    }

    /// Warnings about valid objects. `old` is `None` for a create.
    fn warnings(&self, _object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        Vec::new()
    }

    /// [`Validation::warnings`] of a write through a subresource that returns the whole object.
    fn subresource_warnings(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        _subresource: &str,
    ) -> Vec<String> {
        self.warnings(object, Some(old))
    }
}

/// Validates the metadata only.
#[derive(Debug)]
pub struct MetadataValidation;

impl Validation for MetadataValidation {}

/// Bytes of all errors together, and of all warnings.
const SIZE_MAX: usize = 8 * 1024 * 1024;

/// Errors in the order in which clients get them, and warnings about values that an update may keep. What is beyond the
/// maximal size is dropped, but never the first error: an empty list means that the object is valid. The size of the
/// list is limited: errors show values, so a request of a few megabytes could otherwise get a response of many
/// gigabytes.
#[derive(Clone, Debug)]
pub struct ErrorList {
    all: Vec<FieldError>,
    warnings: Vec<String>,
    size: usize,
    warnings_size: usize,
    is_full: bool,
    version: KubernetesVersion,
}

impl Default for ErrorList {
    fn default() -> ErrorList {
        ErrorList::in_version(KubernetesVersion::DEFAULT)
    }
}

impl ErrorList {
    /// Empty list for the default Kubernetes version.
    pub fn new() -> ErrorList {
        ErrorList::default()
    }

    /// Empty list for the response of a server of this version.
    pub fn in_version(version: KubernetesVersion) -> ErrorList {
        ErrorList {
            all: Vec::new(),
            warnings: Vec::new(),
            size: 0,
            warnings_size: 0,
            is_full: false,
            version,
        }
    }

    /// Version of the server whose errors these are. Validation that has no feature gates follows it.
    pub fn version(&self) -> KubernetesVersion {
        self.version
    }

    /// Adds an error if it fits.
    pub fn push(&mut self, error: FieldError) {
        let size = error_size(&error);
        if self.all.is_empty() || self.size + size <= SIZE_MAX {
            self.size += size;
            self.all.push(error);
        } else {
            self.is_full = true;
        }
    }

    /// Whether an error has been dropped. Validation can stop then. It must, if its errors repeat long paths
    /// or values.
    pub fn is_full(&self) -> bool {
        self.is_full
    }

    /// Adds a warning, which does not make the object invalid.
    pub fn warn(&mut self, text: String) {
        let size = size_of::<String>() + text.len();
        if self.warnings_size + size <= SIZE_MAX {
            self.warnings_size += size;
            self.warnings.push(text);
        }
    }

    /// All warnings.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Removes all errors but the first `len`.
    pub fn truncate(&mut self, len: usize) {
        if len < self.all.len() {
            self.size -= self.all.drain(len..).map(|error| error_size(&error)).sum::<usize>();
            self.is_full = false;
        }
    }

    /// All errors.
    pub fn into_vec(self) -> Vec<FieldError> {
        self.all
    }
}

/// Bytes of an error.
pub(crate) fn error_size(error: &FieldError) -> usize {
    size_of::<FieldError>()
        + error.path.len()
        + error.detail.len()
        + error.shown.as_ref().map_or(0, String::len)
}

/// Takes no more errors from the iterator when the list is full.
impl Extend<FieldError> for ErrorList {
    fn extend<I: IntoIterator<Item = FieldError>>(&mut self, errors: I) {
        for error in errors {
            self.push(error);
            if self.is_full {
                return;
            }
        }
    }
}

impl Deref for ErrorList {
    type Target = [FieldError];

    fn deref(&self) -> &[FieldError] {
        &self.all
    }
}

impl IntoIterator for ErrorList {
    type Item = FieldError;
    type IntoIter = std::vec::IntoIter<FieldError>;

    fn into_iter(self) -> Self::IntoIter {
        self.all.into_iter()
    }
}

/// Depth of a whole object. A stored object that Go cannot decode would fail the lists of all its clients.
///
/// Error of an object, with its defaults and managed fields, that is too deep for a list or an event. If
/// `old` is too deep already, updates stay possible, so that its finalizers can be removed.
pub fn nesting(object: &Value, old: Option<&Value>, errors: &mut ErrorList) {
    let levels = DEPTH_MAX - WRAPPERS_MAX;
    if object.nests_within(levels) {
        return;
    }

    let was_too_deep = old.is_some_and(|old| !old.nests_within(levels));
    if !was_too_deep || !object.nests_within(STORED_DEPTH_MAX - WRAPPERS_MAX) {
        let detail =
            format!("the object, with its managed fields, may not be nested more than {levels} levels deep");
        errors.push(FieldError::forbidden("<nil>", detail));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::Value;

    #[test]
    fn drops_errors_beyond_maximal_size() {
        let long = Value::from("x".repeat(1024 * 1024));
        let mut errors = ErrorList::new();

        errors.extend((0..16).map(|_| FieldError::invalid("a", &long, "")));
        assert_eq!(errors.len(), 7);

        errors.push(FieldError::required("b", ""));
        assert_eq!(errors.len(), 8, "short errors still fit");
    }

    #[test]
    fn invalid_object_always_has_an_error() {
        let mut errors = ErrorList::new();
        errors.push(FieldError::required("a", "x".repeat(SIZE_MAX)));
        assert_eq!(errors.len(), 1, "an error that is larger than the list");

        errors.truncate(0);
        errors.warn("x".repeat(SIZE_MAX - size_of::<String>()));
        errors.push(FieldError::required("a", ""));
        errors.push(FieldError::required("b", ""));
        assert_eq!(errors.len(), 2, "removed errors and warnings take no room from errors");
    }
}
