//! Spec of a PersistentVolumeClaim or of a claim template.

use crate::validation::field_rules::{optional_enum, optional_name};
use crate::validation::selectors;
use pintle_meta::{FieldError, Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, positive_quantity, validate_label_selector};

/// Ways in which storage is used.
const ACCESS_MODES: [&str; 4] = ["ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"];

/// An update may keep what `old` had before it was validated.
///
/// Upstream: core.ValidatePersistentVolumeClaimSpec
pub(in crate::validation) fn validate_persistent_volume_claim_spec(
    spec: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    errors: &mut ErrorList,
) {
    let modes = spec.get("accessModes");
    if modes.is_empty() {
        errors.push(modes.required("at least 1 access mode is required"));
    }

    validate_selector(&spec.get("selector"), old, errors);
    validate_access_modes(&modes, errors);
    validate_storage_request(spec, errors);
    validate_class_name(&spec.get("storageClassName"), errors);

    optional_enum(&spec.get("volumeMode"), &["Block", "Filesystem"], errors);

    validate_data_sources(spec, old, errors);
    validate_class_name(&spec.get("volumeAttributesClassName"), errors);
}

/// Label selector; `old` may have values that are invalid today.
fn validate_selector(selector: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    let error_count = errors.len();
    validate_label_selector(selector, false, errors);

    let was_invalid = |old: &FieldValue<'_>| selectors::is_invalid(&old.get("selector"));
    if errors.len() > error_count && old.is_some_and(was_invalid) {
        errors.truncate(error_count);
        validate_label_selector(selector, true, errors);
    }
}

/// Known access modes. ReadWriteOncePod excludes others.
pub(in crate::validation) fn validate_access_modes(modes: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut has_once_pod = false;
    let mut has_other_mode = false;
    for mode in modes.list() {
        match mode.as_str().unwrap_or_default() {
            "ReadWriteOncePod" => has_once_pod = true,
            other if ACCESS_MODES.contains(&other) => has_other_mode = true,
            _ => errors.push(modes.with_value(mode).not_supported(&ACCESS_MODES)),
        }
    }

    if has_once_pod && has_other_mode {
        errors.push(modes.forbidden("may not use ReadWriteOncePod with other access modes"));
    }
}

fn validate_storage_request(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let requests = spec.get("resources.requests");
    let resources = spec.get("resources");
    // kube-apiserver reports the path without `requests`.
    let size = requests.key("storage");
    let error_path = resources.key("storage");
    if size.is_set() {
        positive_quantity(&size.reported_at(&error_path), errors);
    } else {
        errors.push(error_path.required(""));
    }
}

fn validate_class_name(class: &FieldValue<'_>, errors: &mut ErrorList) {
    optional_name(class, names::dns1123_subdomain, errors);
}

/// `dataSource` and `dataSourceRef`, which must agree.
fn validate_data_sources(spec: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    let source = spec.get("dataSource");
    let source_ref = spec.get("dataSourceRef");
    for field in [&source, &source_ref].into_iter().filter(|field| field.is_set()) {
        validate_data_source(field, old, errors);
    }

    if !source.is_set() || !source_ref.is_set() {
        return;
    }

    // kube-apiserver shows a field.Path here, which prints as an empty object.
    let mismatch = |detail: &str| FieldError::invalid(spec.path(), &Value::map(), detail);
    let is_same = |member: &str| source.get(member).value() == source_ref.get(member).value();
    if !source_ref.get("namespace").is_empty() {
        errors.push(mismatch("may not be specified when dataSourceRef.namespace is specified"));
    } else if !["apiGroup", "kind", "name"].into_iter().all(is_same) {
        errors.push(mismatch("must match dataSourceRef"));
    }
}

/// Upstream: core.validateDataSource, core.validateDataSourceRef
fn validate_data_source(source: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    let kind = source.get("kind");
    let group = source.get("apiGroup");
    for member in [&source.get("name"), &kind] {
        if member.text().is_empty() {
            errors.push(member.required(""));
        }
    }

    if group.text().is_empty() {
        if kind.text() != "PersistentVolumeClaim" {
            let detail = "must be 'PersistentVolumeClaim' when referencing the default apiGroup";
            errors.push(source.with_value(&kind.text().into()).invalid(detail));
        }
    } else if !old.is_some_and(has_api_group) {
        errors.extend(group.each_invalid(names::dns1123_subdomain(group.text())));
    }

    optional_name(&source.try_get("namespace"), names::dns1123_label, errors);
}

/// Whether the old claim has an `apiGroup`, which was not validated at first.
fn has_api_group(spec: &FieldValue<'_>) -> bool {
    spec.get("dataSource.apiGroup").is_set() || spec.get("dataSourceRef.apiGroup").is_set()
}
