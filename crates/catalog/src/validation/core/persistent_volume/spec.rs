//! Spec of a PersistentVolume or of a VolumeAttachment's inline volume.

use super::sources;
use crate::validation::core::claim_spec::access_modes;
use crate::validation::pod::node_selector;
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue, positive_quantity, quantity};

/// Detail of errors for fields that an inline volume does not have.
const NOT_INLINE: &str = "may not be specified in the context of inline volumes";

/// `old` is the spec before an update.
///
/// Upstream: core.ValidatePersistentVolumeSpec
pub(super) fn spec(spec: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    modes(spec, errors);
    capacity(&spec.get("capacity"), errors);
    let policy = spec.get("persistentVolumeReclaimPolicy");
    if !matches!(policy.text(), "" | "Delete" | "Recycle" | "Retain") {
        errors.push(policy.not_supported(&["Delete", "Recycle", "Retain"]));
    }
    affinity(&spec.get("nodeAffinity"), old, errors);
    sources::source(spec, errors);
    let class = spec.get("storageClassName");
    if !class.text().is_empty() {
        errors.extend(class.each_invalid(names::dns1123_subdomain(class.text())));
    }
    let mode = spec.get("volumeMode");
    if mode.is_set() && !matches!(mode.text(), "Block" | "Filesystem") {
        errors.push(mode.not_supported(&["Block", "Filesystem"]));
    }
    attributes_class(spec, errors);
}

/// Spec of an inline volume.
///
/// Upstream: core.ValidatePersistentVolumeSpec
pub(in crate::validation) fn inline_spec(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let claim = spec.get("claimRef");
    let capacity = spec.get("capacity");
    let csi = spec.get("csi");
    if claim.is_set() {
        errors.push(claim.forbidden(NOT_INLINE));
    }
    if !capacity.is_empty() {
        errors.push(capacity.forbidden(NOT_INLINE));
    }
    if !csi.is_set() {
        errors.push(csi.required("has to be specified in the context of inline volumes"));
    }
    modes(spec, errors);
    let policy = spec.get("persistentVolumeReclaimPolicy");
    if !matches!(policy.text(), "" | "Retain") {
        errors.push(policy.forbidden("may only be Retain in the context of inline volumes"));
    }
    if spec.get("nodeAffinity").is_set() {
        errors.push(spec.get("nodeAffinity").forbidden(NOT_INLINE));
    }
    sources::source(spec, errors);
    if !spec.get("storageClassName").is_empty() {
        errors.push(spec.get("storageClassName").forbidden(NOT_INLINE));
    }
    let mode = spec.get("volumeMode");
    if mode.is_set() && mode.text() != "Filesystem" {
        let detail = "may not specify volumeMode other than Filesystem in the context of inline volumes";
        errors.push(mode.forbidden(detail));
    }
    attributes_class(spec, errors);
}

fn modes(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let modes = spec.get("accessModes");
    if modes.is_empty() {
        errors.push(modes.required(""));
    }
    access_modes(&modes, errors);
}

/// Storage capacity, and no other resource.
fn capacity(capacity: &FieldValue<'_>, errors: &mut ErrorList) {
    if capacity.is_empty() {
        errors.push(capacity.required(""));
    }
    if capacity.len() != 1 || !capacity.key("storage").is_set() {
        errors.push(capacity.not_supported(&["storage"]));
    }
    for (_, amount) in capacity.entries() {
        basic_resource(&amount, errors);
        positive_quantity(&amount, errors);
    }
}

/// Amount of storage that is not negative. Errors show it in whole units.
///
/// Upstream: core.validateBasicResource
pub(in crate::validation::core) fn basic_resource(amount: &FieldValue<'_>, errors: &mut ErrorList) {
    let value = quantity(amount).value();
    if value < 0 {
        errors.push(amount.with_value(&value.into()).invalid("must be a valid resource quantity"));
    }
}

/// Node affinity; `old` may have label values that are invalid today.
///
/// Upstream: core.validateVolumeNodeAffinity
fn affinity(affinity: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
    if !affinity.is_set() {
        return;
    }
    let required = affinity.get("required");
    if !required.is_set() {
        return errors.push(required.required("must specify required node constraints"));
    }
    let before = errors.len();
    node_selector(&required, false, errors);
    if errors.len() > before && old.is_some_and(has_bad_value) {
        errors.truncate(before);
        node_selector(&required, true, errors);
    }
}

fn has_bad_value(spec: &FieldValue<'_>) -> bool {
    let terms = spec.get("nodeAffinity.required.nodeSelectorTerms");
    terms.items().any(|term| {
        let expressions = term.get("matchExpressions");
        let is_bad = |value: &FieldValue<'_>| !names::label_value(value.text()).is_empty();
        expressions.items().any(|expression| expression.get("values").items().any(|value| is_bad(&value)))
    })
}

fn attributes_class(spec: &FieldValue<'_>, errors: &mut ErrorList) {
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
