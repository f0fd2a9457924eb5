//! Spec of a PersistentVolume or of a VolumeAttachment's inline volume.

use crate::validation::core::claim_spec::validate_access_modes;
use crate::validation::field_rules::{optional_enum, optional_name, required, required_name};
use crate::validation::pod::{
    is_iscsi_name, validate_csi_driver_name, validate_node_selector, validate_path_no_backsteps,
    validate_shared_source,
};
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
    validate_volume_source(spec, errors);

    optional_name(&spec.get("storageClassName"), names::dns1123_subdomain, errors);

    optional_enum(&spec.get("volumeMode"), &["Block", "Filesystem"], errors);

    validate_attributes_class(spec, errors);
}

/// Spec of an inline volume. As upstream, its `volumeAttributesClassName` is not validated.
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

    validate_volume_source(spec, errors);
    if !spec.get("storageClassName").is_empty() {
        errors.push(spec.get("storageClassName").forbidden(NOT_INLINE));
    }

    let volume_mode = spec.get("volumeMode");
    if volume_mode.is_set() && volume_mode.text() != "Filesystem" {
        let detail = "may not specify volumeMode other than Filesystem in the context of inline volumes";
        errors.push(volume_mode.forbidden(detail));
    }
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

/// All volume types, in the order of the checks.
const SOURCES: [&str; 22] = [
    "hostPath",
    "gcePersistentDisk",
    "awsElasticBlockStore",
    "glusterfs",
    "flocker",
    "nfs",
    "rbd",
    "quobyte",
    "cephfs",
    "iscsi",
    "cinder",
    "fc",
    "flexVolume",
    "azureFile",
    "vsphereVolume",
    "photonPersistentDisk",
    "portworxVolume",
    "azureDisk",
    "scaleIO",
    "local",
    "storageos",
    "csi",
];

/// Exactly one volume type; the first counts. Types that pods have too are validated in `pod/volumes`.
fn validate_volume_source(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut has_source = false;
    for name in SOURCES.into_iter().filter(|name| spec.get(name).is_set()) {
        // kube-apiserver accepts this type together with another one.
        if !has_source || name == "flexVolume" {
            validate_source_fields(name, spec, errors);
        } else {
            let reported = if name == "cephfs" { "cephFS" } else { name };
            errors.push(spec.error_path(reported).forbidden("may not specify more than 1 volume type"));
        }
        has_source = true;
    }

    if !has_source {
        errors.push(spec.required("must specify a volume type"));
    }

    let policy = spec.get("persistentVolumeReclaimPolicy");
    if is_root(spec.get("hostPath.path").text()) && policy.text() == "Recycle" {
        errors.push(policy.forbidden("may not be 'recycle' for a hostPath mount of '/'"));
    }
}

/// Upstream: core.validateGlusterfsPersistentVolumeSource, core.validateAzureFilePV
/// Upstream: core.validateCinderPersistentVolumeSource, core.validateStorageOSPersistentVolumeSource
/// Upstream: core.validateLocalVolumeSource
fn validate_source_fields(name: &str, spec: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_shared_source(spec, name, errors);

    let source = &spec.get(name);
    match name {
        "glusterfs" => validate_endpoints_namespace(&source.get("endpointsNamespace"), errors),
        "azureFile" => {
            let namespace = source.get("secretNamespace");
            if namespace.is_set() {
                required(&namespace, errors);
            }
        }
        "cinder" | "storageos" if source.get("secretRef").is_set() => {
            required(&source.get("secretRef.namespace"), errors);
        }
        "iscsi" => validate_iscsi_persistent_volume_source(source, spec, errors),
        "local" => {
            required(&source.get("path"), errors);
            validate_path_no_backsteps(&source.get("path"), errors);
            if !spec.get("nodeAffinity").is_set() {
                errors.push(spec.get("nodeAffinity").required("Local volume requires node affinity"));
            }
        }
        "csi" => validate_csi_persistent_volume_source(source, errors),
        _ => {}
    }
}

fn validate_endpoints_namespace(namespace: &FieldValue<'_>, errors: &mut ErrorList) {
    if !namespace.is_set() {
        return;
    }

    if namespace.text().is_empty() {
        let detail = "if the endpointnamespace is set, it must be a valid namespace name";
        errors.push(namespace.invalid(detail));
    } else {
        errors.extend(namespace.each_invalid(names::dns1123_label(namespace.text())));
    }
}

/// Upstream: core.validateISCSIPersistentVolumeSource
fn validate_iscsi_persistent_volume_source(
    source: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    const PORTAL_MAX: usize = 64;
    let portal = source.get("targetPortal");
    let initiator = source.get("initiatorName");

    required(&portal, errors);
    let volume_name = spec.sibling("metadata").text_at(&["name"]);
    if initiator.is_set() && volume_name.len() + ":".len() + portal.byte_len() > PORTAL_MAX {
        let detail = "Total length of <volume name>:<iscsi.targetPortal> must be under 64 characters if iscsi.initiatorName is specified.";
        errors.push(source.error_path("targetportal").with_value(portal.value()).invalid(detail));
    }

    let iqn = source.get("iqn");
    if iqn.text().is_empty() {
        errors.push(iqn.required(""));
    } else if !is_iscsi_name(iqn.text()) {
        errors.push(iqn.invalid("must be valid format"));
    }

    let lun = source.get("lun");
    if !(0..=255).contains(&lun.int()) {
        errors.push(lun.invalid(names::range_message(0, 255)));
    }

    let secret = source.get("secretRef");
    let uses_chap = ["chapAuthDiscovery", "chapAuthSession"].iter().any(|member| source.get(member).flag());
    if uses_chap && !secret.is_set() {
        errors.push(secret.required(""));
    }
    if secret.is_set() {
        required(&secret.get("name"), errors);
    }

    if initiator.is_set() && !is_iscsi_name(initiator.text()) {
        let error_path = source.error_path("initiatorname");
        errors.push(error_path.with_value(initiator.value()).invalid("must be valid format"));
    }
}

/// Upstream: core.validateCSIPersistentVolumeSource, core.validatePVSecretReference
fn validate_csi_persistent_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_csi_driver_name(&source.get("driver"), errors);
    required(&source.get("volumeHandle"), errors);

    for secret in [
        "controllerPublishSecretRef",
        "controllerExpandSecretRef",
        "nodePublishSecretRef",
        "nodeExpandSecretRef",
    ] {
        let secret = source.get(secret);
        if !secret.is_set() {
            continue;
        }
        required_name(&secret.get("name"), names::dns1123_subdomain, errors);
        required_name(&secret.get("namespace"), names::dns1123_label, errors);
    }
}

/// Whether an absolute path is `/` once `.` and `..` are resolved.
fn is_root(path: &str) -> bool {
    let mut depth = 0_usize;
    for segment in path.split('/').filter(|segment| !matches!(*segment, "" | ".")) {
        depth = if segment == ".." { depth.saturating_sub(1) } else { depth + 1 };
    }
    path.starts_with('/') && depth == 0
}

/// Field names of all volume types.
pub(super) fn source_names() -> impl Iterator<Item = &'static str> {
    SOURCES.into_iter()
}
