//! Validation of metadata updates, in the order of kube-apiserver's errors.

use super::managed_fields::managed_fields_errors;
use super::validate::{labels_and_annotations, owner_reference_errors};
use crate::validation::ErrorList;
use pintle_meta::field::go_quote;
use pintle_meta::{FieldError, KubernetesVersion, Object, Value};
use std::collections::{BTreeSet, HashSet};

/// Immutable fields.
const IMMUTABLE: [&str; 6] =
    ["name", "namespace", "uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds"];

/// Metadata of `object` as an update of `old`.
///
/// Upstream: apimachinery/api.ValidateObjectMetaUpdate, apimachinery/api.ValidateObjectMetaAccessorUpdate
pub fn validate_update(object: &Value, old: &Value, version: KubernetesVersion) -> Vec<FieldError> {
    let metadata = &object["metadata"];
    let mut errors = ErrorList::new();
    errors.extend(change_errors(object, old));
    labels_and_annotations(metadata, &mut errors);
    errors.extend(owner_reference_errors(metadata, version));
    errors.extend(managed_fields_errors(metadata, version));
    errors.into_vec()
}

/// Errors that only an update can have.
pub(super) fn change_errors(object: &Value, old: &Value) -> Vec<FieldError> {
    let metadata = &object["metadata"];
    let old_metadata = &old["metadata"];
    let mut errors = Vec::new();

    if !old_metadata.text_at(&["deletionTimestamp"]).is_empty() {
        errors.extend(validate_no_new_finalizers(object, old));
    }

    if metadata.text_at(&["resourceVersion"]).is_empty() {
        let detail = "must be specified for an update";
        errors.push(FieldError::invalid("metadata.resourceVersion", &Value::from(""), detail));
    }

    let generation = metadata["generation"].as_int().unwrap_or_default();
    if generation < old_metadata["generation"].as_int().unwrap_or_default() {
        let shown = Value::Int(generation);
        errors.push(FieldError::invalid("metadata.generation", &shown, "must not be decremented"));
    }

    for key in IMMUTABLE {
        let value = &metadata[key];
        if *value != old_metadata[key] {
            errors.push(FieldError::invalid(format!("metadata.{key}"), value, "field is immutable"));
        }
    }
    errors
}

/// An object that is being deleted accepts no new finalizers.
///
/// Upstream: apimachinery/api.ValidateNoNewFinalizers
fn validate_no_new_finalizers(object: &Value, old: &Value) -> Option<FieldError> {
    let old_finalizers: HashSet<&str> = old.finalizers().collect();
    let added: BTreeSet<&str> = object.finalizers().filter(|name| !old_finalizers.contains(name)).collect();
    let added: Vec<String> = added.into_iter().map(go_quote).collect();
    if added.is_empty() {
        return None;
    }

    let detail = format!(
        "no new finalizers can be added if the object is being deleted, found new finalizers []string{{{}}}",
        added.join(", ")
    );
    Some(FieldError::forbidden("metadata.finalizers", detail))
}
