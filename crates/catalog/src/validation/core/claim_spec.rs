//! Spec of a PersistentVolumeClaim or of a claim template.

use pintle_meta::{FieldError, Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, label_selector, positive_quantity};

/// Ways in which storage is used.
const ACCESS_MODES: [&str; 4] = ["ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"];

/// An update may keep what `old` had before it was validated.
///
/// Upstream: core.ValidatePersistentVolumeClaimSpec
pub(in crate::validation) fn claim_spec(
    spec: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    errors: &mut ErrorList,
) {
    let modes = spec.get("accessModes");
    if modes.is_empty() {
        errors.push(modes.required("at least 1 access mode is required"));
    }
    selector(&spec.get("selector"), old, errors);
    access_modes(&modes, errors);
    size(spec, errors);
    class(&spec.get("storageClassName"), errors);
    let mode = spec.get("volumeMode");
    if mode.is_set() && !matches!(mode.text(), "Block" | "Filesystem") {
        errors.push(mode.not_supported(&["Block", "Filesystem"]));
    }
    data_sources(spec, old, errors);
    class(&spec.get("volumeAttributesClassName"), errors);
}

/// Label selector; `old` may have values that are invalid today.
fn selector(selector: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    let before = errors.len();
    label_selector(selector, false, errors);
    let had = |old: &FieldValue<'_>| {
        let mut errors = ErrorList::new();
        label_selector(&old.get("selector"), false, &mut errors);
        !errors.is_empty()
    };
    if errors.len() > before && old.is_some_and(had) {
        errors.truncate(before);
        label_selector(selector, true, errors);
    }
}

/// Known access modes. ReadWriteOncePod excludes others.
pub(in crate::validation) fn access_modes(modes: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut alone = false;
    let mut shared = false;
    for mode in modes.list() {
        match mode.as_str().unwrap_or_default() {
            "ReadWriteOncePod" => alone = true,
            other if ACCESS_MODES.contains(&other) => shared = true,
            _ => errors.push(modes.with_value(mode).not_supported(&ACCESS_MODES)),
        }
    }
    if alone && shared {
        errors.push(modes.forbidden("may not use ReadWriteOncePod with other access modes"));
    }
}

fn size(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let requests = spec.get("resources.requests");
    let resources = spec.get("resources");
    // kube-apiserver reports the path without `requests`.
    let size = requests.key("storage");
    let field = resources.key("storage");
    if size.is_set() {
        positive_quantity(&size.reported_at(&field), errors);
    } else {
        errors.push(field.required(""));
    }
}

fn class(class: &FieldValue<'_>, errors: &mut ErrorList) {
    if !class.text().is_empty() {
        errors.extend(class.each_invalid(names::dns1123_subdomain(class.text())));
    }
}

/// `dataSource` and `dataSourceRef`, which must agree.
fn data_sources(spec: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    let source = spec.get("dataSource");
    let reference = spec.get("dataSourceRef");
    for field in [&source, &reference].into_iter().filter(|field| field.is_set()) {
        data_source(field, old, errors);
    }
    if !source.is_set() || !reference.is_set() {
        return;
    }
    // kube-apiserver shows a field.Path here, which prints as an empty object.
    let differ = |detail: &str| FieldError::invalid(spec.path(), &Value::map(), detail);
    let same = |member: &str| source.get(member).value() == reference.get(member).value();
    if !reference.get("namespace").is_empty() {
        errors.push(differ("may not be specified when dataSourceRef.namespace is specified"));
    } else if !["apiGroup", "kind", "name"].into_iter().all(same) {
        errors.push(differ("must match dataSourceRef"));
    }
}

/// Upstream: core.validateDataSource, core.validateDataSourceRef
fn data_source(source: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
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
    let namespace = source.try_get("namespace");
    if !namespace.text().is_empty() {
        errors.extend(namespace.each_invalid(names::dns1123_label(namespace.text())));
    }
}

/// Whether the old claim has an `apiGroup`, which was not validated at first.
fn has_api_group(spec: &FieldValue<'_>) -> bool {
    spec.get("dataSource.apiGroup").is_set() || spec.get("dataSourceRef.apiGroup").is_set()
}
