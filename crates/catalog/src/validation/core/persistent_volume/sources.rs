//! Volume source of a PersistentVolume. Types that pods have too are validated in `pod/volumes`.

use crate::validation::pod::{
    is_iscsi_name, required, required_name, validate_csi_driver_name, validate_path_no_backsteps,
    validate_shared_source,
};
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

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

/// Exactly one volume type; the first counts.
pub(super) fn validate_volume_source(spec: &FieldValue<'_>, errors: &mut ErrorList) {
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
