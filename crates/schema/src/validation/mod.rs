//! Validation of a kind: errors and warnings of creates and updates, in kube-apiserver's order.
//!
//! Rules read a [`FieldValue`]: a value and its field path. The path and the text of the value are only computed for
//! errors, so a valid object costs no more than reading it. This module names no kind.

mod common;
mod conditions;
mod difference;
mod error_list;
mod field_value;
mod go_value;
mod nesting;
pub mod object_meta;
mod quantity;
mod selector;
mod unified_diff;

pub use common::{
    validate_annotations, validate_immutable_field, validate_labels, validate_nonnegative_field,
    validate_object_meta, validate_object_meta_update, validate_object_meta_update_with_any_finalizer,
    validate_object_meta_with_any_finalizer, validate_object_meta_with_generated_name,
    validate_positive_field,
};
pub use conditions::{validate_condition_reason, validate_conditions};
pub use error_list::ErrorList;
pub(crate) use error_list::error_size;
pub use field_value::FieldValue;
pub use nesting::nesting;
pub use quantity::{non_negative_quantity, positive_quantity, quantity};
pub use selector::{validate_label_selector, validate_label_selector_requirement};

use crate::FeatureGates;
use object_meta::NameCheck;
use pintle_meta::names;
use std::fmt::Debug;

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
