//! Spec of a PersistentVolume or of a VolumeAttachment's inline volume.

use super::sources;
use crate::validation::core::claim_spec::validate_access_modes;
use crate::validation::pod::validate_node_selector;
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue, positive_quantity, quantity};

/// Detail of errors for fields that an inline volume does not have.
const NOT_INLINE: &str = "may not be specified in the context of inline volumes";

/// `old` is the spec before an update.
///
/// Upstream: core.ValidatePersistentVolumeSpec
pub(super) fn validate_persistent_volume_spec(
    spec: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    errors: &mut ErrorList,
) {
    validate_required_access_modes(spec, errors);
    validate_capacity(&spec.get("capacity"), errors);

    let policy = spec.get("persistentVolumeReclaimPolicy");
    if !matches!(policy.text(), "" | "Delete" | "Recycle" | "Retain") {
        errors.push(policy.not_supported(&["Delete", "Recycle", "Retain"]));
    }

    validate_volume_node_affinity(&spec.get("nodeAffinity"), old, errors);
    sources::validate_volume_source(spec, errors);

    let class = spec.get("storageClassName");
    if !class.text().is_empty() {
        errors.extend(class.each_invalid(names::dns1123_subdomain(class.text())));
    }

    let volume_mode = spec.get("volumeMode");
    if volume_mode.is_set() && !matches!(volume_mode.text(), "Block" | "Filesystem") {
        errors.push(volume_mode.not_supported(&["Block", "Filesystem"]));
    }

    validate_attributes_class(spec, errors);
}

/// Spec of an inline volume.
///
/// Upstream: core.ValidatePersistentVolumeSpec
pub(in crate::validation) fn validate_inline_volume_spec(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let claim_ref = spec.get("claimRef");
    let capacity = spec.get("capacity");
    let csi = spec.get("csi");

    if claim_ref.is_set() {
        errors.push(claim_ref.forbidden(NOT_INLINE));
    }
    if !capacity.is_empty() {
        errors.push(capacity.forbidden(NOT_INLINE));
    }
    if !csi.is_set() {
        errors.push(csi.required("has to be specified in the context of inline volumes"));
    }

    validate_required_access_modes(spec, errors);

    let policy = spec.get("persistentVolumeReclaimPolicy");
    if !matches!(policy.text(), "" | "Retain") {
        errors.push(policy.forbidden("may only be Retain in the context of inline volumes"));
    }

    if spec.get("nodeAffinity").is_set() {
        errors.push(spec.get("nodeAffinity").forbidden(NOT_INLINE));
    }

    sources::validate_volume_source(spec, errors);
    if !spec.get("storageClassName").is_empty() {
        errors.push(spec.get("storageClassName").forbidden(NOT_INLINE));
    }

    let volume_mode = spec.get("volumeMode");
    if volume_mode.is_set() && volume_mode.text() != "Filesystem" {
        let detail = "may not specify volumeMode other than Filesystem in the context of inline volumes";
        errors.push(volume_mode.forbidden(detail));
    }

    validate_attributes_class(spec, errors);
}

fn validate_required_access_modes(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let modes = spec.get("accessModes");
    if modes.is_empty() {
        errors.push(modes.required(""));
    }
    validate_access_modes(&modes, errors);
}

/// Storage capacity, and no other resource.
fn validate_capacity(capacity: &FieldValue<'_>, errors: &mut ErrorList) {
    if capacity.is_empty() {
        errors.push(capacity.required(""));
    }
    if capacity.len() != 1 || !capacity.key("storage").is_set() {
        errors.push(capacity.not_supported(&["storage"]));
    }

    for (_, amount) in capacity.entries() {
        validate_basic_resource(&amount, errors);
        positive_quantity(&amount, errors);
    }
}

/// Amount of storage that is not negative. Errors show it in whole units.
///
/// Upstream: core.validateBasicResource
pub(in crate::validation::core) fn validate_basic_resource(amount: &FieldValue<'_>, errors: &mut ErrorList) {
    let value = quantity(amount).value();
    if value < 0 {
        errors.push(amount.with_value(&value.into()).invalid("must be a valid resource quantity"));
    }
}

/// Node affinity; `old` may have label values that are invalid today.
///
/// Upstream: core.validateVolumeNodeAffinity
fn validate_volume_node_affinity(
    affinity: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    errors: &mut ErrorList,
) {
    if !affinity.is_set() {
        return;
    }
    let required = affinity.get("required");
    if !required.is_set() {
        errors.push(required.required("must specify required node constraints"));
        return;
    }

    let error_count = errors.len();
    validate_node_selector(&required, false, errors);
    if errors.len() > error_count && old.is_some_and(has_invalid_label_value) {
        errors.truncate(error_count);
        validate_node_selector(&required, true, errors);
    }
}

fn has_invalid_label_value(spec: &FieldValue<'_>) -> bool {
    let terms = spec.get("nodeAffinity.required.nodeSelectorTerms");
    terms.items().any(|term| {
        let expressions = term.get("matchExpressions");
        let is_invalid = |value: &FieldValue<'_>| !names::label_value(value.text()).is_empty();
        expressions.items().any(|expression| expression.get("values").items().any(|value| is_invalid(&value)))
    })
}

fn validate_attributes_class(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let class = spec.get("volumeAttributesClassName");
    if !class.is_set() {
        return;
    }

    if class.text().is_empty() {
        errors.push(class.required("an empty string is disallowed"));
    } else {
        errors.extend(class.each_invalid(names::dns1123_subdomain(class.text())));
    }

    if !spec.get("csi").is_set() {
        let detail = "has to be specified when using volumeAttributesClassName";
        errors.push(spec.get("csi").required(detail));
    }
}
