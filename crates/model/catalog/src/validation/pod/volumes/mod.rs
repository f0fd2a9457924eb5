//! Volumes of pods.
//!
//! Volume types that persistent volumes have too are in [`validate_shared_source`].
//!
//! Paths of files and mounts cannot leave their volume.

mod network;
mod projected;
mod shared;

pub(in crate::validation) use network::is_iscsi_name;
pub(in crate::validation) use shared::validate_shared_source;

use super::PodOptions;
use super::steps::validate_pull_policy;
use crate::validation::core::validate_persistent_volume_claim_spec;
use crate::validation::field_rules::{matches_rule, required, required_name};
use pintle_meta::{UngatedChange, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, quantity, validate_annotations, validate_labels};

/// Volumes by name.
pub(super) type Volumes<'a> = Lookup<&'a str, &'a Value>;

/// Volume types in the order of the checks.
const SOURCES: [&str; 30] = [
    "emptyDir",
    "hostPath",
    "gitRepo",
    "gcePersistentDisk",
    "awsElasticBlockStore",
    "secret",
    "nfs",
    "iscsi",
    "glusterfs",
    "flocker",
    "persistentVolumeClaim",
    "rbd",
    "cinder",
    "cephfs",
    "quobyte",
    "downwardAPI",
    "fc",
    "flexVolume",
    "configMap",
    "azureFile",
    "vsphereVolume",
    "photonPersistentDisk",
    "portworxVolume",
    "azureDisk",
    "storageos",
    "projected",
    "scaleIO",
    "csi",
    "ephemeral",
    "image",
];

/// Returns the valid volumes: only these can be mounted. `pod_name` is "" if the pod has no name yet.
///
/// Upstream: core.ValidateVolumes
pub(super) fn validate_volumes<'a>(
    volumes: &FieldValue<'a>,
    pod_name: &str,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) -> Volumes<'a> {
    let mut valid_volumes = Volumes::new();
    let mut ephemeral_names = None;

    for (volume, value) in volumes.items().zip(volumes.list()) {
        let error_count = errors.len();
        validate_volume_source(&volume, pod_name, options, errors);

        let name = volume.get("name");
        required_name(&name, names::dns1123_label, errors);
        if valid_volumes.has(name.text()) {
            errors.push(name.duplicate());
        }

        if errors.len() == error_count {
            valid_volumes.insert(value.text_at(&["name"]), value);
        }
        forbid_ephemeral_claim(&volume, volumes.list(), pod_name, &mut ephemeral_names, errors);
    }
    valid_volumes
}

/// Exactly one volume type; the first counts.
///
/// Upstream: core.validateVolumeSource
fn validate_volume_source(
    volume: &FieldValue<'_>,
    pod_name: &str,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let value = volume.value();
    let mut source_count = 0;
    for name in SOURCES.into_iter().filter(|name| value.get(name).is_some_and(|source| !source.is_null())) {
        if source_count == 0 {
            validate_source_fields(name, volume, pod_name, options, errors);
        } else {
            errors.push(
                volume.error_path(reported_name(name)).forbidden("may not specify more than 1 volume type"),
            );
        }
        if name == "iscsi" {
            network::validate_interface_name_length(volume, errors);
        }
        source_count += 1;
    }

    if source_count == 0 {
        errors.push(volume.required("must specify a volume type"));
    }
}

/// Name of an additional volume type in errors.
fn reported_name(source: &str) -> &str {
    match source {
        "cephfs" => "cephFS",
        "downwardAPI" => "downwarAPI",
        other => other,
    }
}

/// Upstream: core.validateGitRepoVolumeSource
fn validate_source_fields(
    name: &str,
    volume: &FieldValue<'_>,
    pod_name: &str,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let source = &volume.get(name);
    match name {
        "emptyDir" => validate_empty_dir(source, errors),
        "gitRepo" => {
            required(&source.get("repository"), errors);
            validate_local_descending_path(&source.get("directory"), errors);
        }
        "secret" => projected::validate_secret_volume_source(source, errors),
        "configMap" => projected::validate_config_map_volume_source(source, errors),
        "downwardAPI" => projected::validate_downward_api_volume_source(source, errors),
        "projected" => projected::validate_projected_volume_source(source, options, errors),
        "iscsi" => network::validate_iscsi_volume_source(source, errors),
        "persistentVolumeClaim" => required(&source.get("claimName"), errors),
        "csi" => validate_csi_volume_source(source, errors),
        "ephemeral" => validate_ephemeral_volume_source(source, volume, pod_name, errors),
        "image" => validate_image_volume_source(source, options, errors),
        _ => validate_shared_source(volume, name, errors),
    }
}

fn validate_empty_dir(source: &FieldValue<'_>, errors: &mut ErrorList) {
    let limit = source.get("sizeLimit");
    if limit.is_set() && quantity(&limit).sign() < 0 {
        errors.push(limit.forbidden("SizeLimit field must be a valid resource quantity"));
    }

    let mode = source.get("mode");
    if !(0..=0o1777).contains(&mode.int()) {
        errors.push(mode.invalid("must be a number between 0 and 01777 (octal), both inclusive"));
    }
}

/// Upstream: core.validateImageVolumeSource
fn validate_image_volume_source(source: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    let reference = source.get("reference");
    if reference.text().is_empty() && !allows_empty_image_reference(options) {
        errors.push(reference.required(""));
    }
    validate_pull_policy(&source.get("pullPolicy"), errors);
}

/// Before 1.37 a template may leave it empty, for controllers to set it. Since then only an update may keep it so.
fn allows_empty_image_reference(options: &PodOptions<'_>) -> bool {
    if UngatedChange::TemplateNeedsImageVolumeReference.applies(options.gates) {
        options.old_matches(has_empty_image_volume_reference)
    } else {
        !options.is_pod
    }
}

/// See upstream: pod.hasEmptyImageVolumeReference
fn has_empty_image_volume_reference(spec: &FieldValue<'_>) -> bool {
    let mut images = spec.value().items_at(&["volumes"]).iter().map(|volume| &volume["image"]);
    images.any(|image| !image.is_null() && image.text_at(&["reference"]).is_empty())
}

/// Names of the ephemeral volumes of a pod. A claim with the pod's name as its prefix is created for each.
type EphemeralNames<'a> = Option<Lookup<&'a str>>;

/// `csi`.
///
/// Upstream: core.validateCSIVolumeSource
fn validate_csi_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_csi_driver_name(&source.get("driver"), errors);
    if !source.get("nodePublishSecretRef").is_set() {
        return;
    }

    let secret_name = source.get("nodePublishSecretRef.name");
    let error_path = source.error_path("name");
    if secret_name.text().is_empty() {
        errors.push(secret_name.required(""));
    } else {
        matches_rule(&secret_name.reported_at(&error_path), names::dns1123_subdomain, errors);
    }
}

/// Name of a CSI driver.
///
/// Upstream: core.ValidateCSIDriverName
pub(in crate::validation) fn validate_csi_driver_name(driver: &FieldValue<'_>, errors: &mut ErrorList) {
    let name = driver.text();
    if name.is_empty() {
        errors.push(driver.required(""));
        return;
    }

    if name.len() > names::LABEL_MAX {
        errors.push(driver.too_long(names::LABEL_MAX));
    }
    // Upper case is allowed. Only a name that fails as it is needs a lower-case copy.
    if !names::dns1123_subdomain(name).is_empty() {
        errors.extend(driver.each_invalid(names::dns1123_subdomain(&name.to_lowercase())));
    }
}

/// `ephemeral`: a claim that is created for the pod, and named after the pod and the volume.
///
/// Upstream: core.validateEphemeralVolumeSource, core.ValidatePersistentVolumeClaimTemplate
fn validate_ephemeral_volume_source(
    source: &FieldValue<'_>,
    volume: &FieldValue<'_>,
    pod_name: &str,
    errors: &mut ErrorList,
) {
    let template = source.get("volumeClaimTemplate");
    if !template.is_set() {
        errors.push(template.required(""));
    } else {
        validate_template_object_meta(&template.get("metadata"), errors);
        validate_persistent_volume_claim_spec(&template.get("spec"), None, errors);
    }

    let name = volume.get("name");
    if !pod_name.is_empty() && !name.text().is_empty() {
        let claim_name = format!("{pod_name}-{}", name.text());
        let messages = names::dns1123_subdomain(&claim_name).into_iter();
        errors.extend(messages.map(|message| name.invalid(format!("PVC name {claim_name:?}: {message}"))));
    }
}

/// Metadata of a template: labels and annotations only.
///
/// Upstream: core.ValidateTemplateObjectMeta
pub(in crate::validation) fn validate_template_object_meta(
    metadata: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    validate_annotations(&metadata.get("annotations"), errors);
    validate_labels(&metadata.get("labels"), errors);

    let fields = metadata.value().as_map().into_iter().flat_map(|map| map.iter());
    let fields = fields.map(|(name, value)| (name.as_str(), value));
    // `deletionTimestamp` and `deletionGracePeriodSeconds` are pointers, which may be set to zero. An empty list
    // is not nil either.
    let is_set = |name: &str, value: &Value| {
        !value.is_empty() || name.starts_with("deletion") || value.as_list().is_some()
    };

    for (name, _) in fields.filter(|(name, value)| is_set(name, value)) {
        match name {
            "annotations" | "labels" => {}
            // kube-apiserver lowers the first letter of the Go name.
            "uid" => errors.push(metadata.error_path("uID").forbidden("cannot be set")),
            name => errors.push(metadata.get(name).forbidden("cannot be set")),
        }
    }
}

/// Rejects a claim that is created for an ephemeral volume of the same pod. `ephemeral_names` is filled on first use.
///
/// Upstream: core.validatePersistentClaimVolumeSource
fn forbid_ephemeral_claim<'a>(
    volume: &FieldValue<'_>,
    volumes: &'a [Value],
    pod_name: &str,
    ephemeral_names: &mut EphemeralNames<'a>,
    errors: &mut ErrorList,
) {
    if pod_name.is_empty() {
        return;
    }
    let claim_name = volume.get("persistentVolumeClaim.claimName");
    let suffix = claim_name.text().strip_prefix(pod_name).and_then(|rest| rest.strip_prefix('-'));
    let Some(volume_name) = suffix else { return };

    let ephemeral_names = ephemeral_names.get_or_insert_with(|| {
        let ephemeral = volumes.iter().filter(|volume| !volume["ephemeral"].is_null());
        Lookup::of(ephemeral.map(|volume| volume.text_at(&["name"])))
    });
    if ephemeral_names.has(volume_name) {
        errors.push(claim_name.invalid("must not reference a PVC that gets created for an ephemeral volume"));
    }
}

/// Path without `..`.
///
/// Upstream: core.validatePathNoBacksteps
pub(in crate::validation) fn validate_path_no_backsteps(path: &FieldValue<'_>, errors: &mut ErrorList) {
    if has_backsteps(path.text()) {
        errors.push(path.invalid("must not contain '..'"));
    }
}

/// Whether the path has a `..` segment.
pub(super) fn has_backsteps(path: &str) -> bool {
    path.split('/').any(|segment| segment == "..")
}

/// Relative path without `..`.
///
/// Upstream: core.validateLocalDescendingPath
pub(super) fn validate_local_descending_path(path: &FieldValue<'_>, errors: &mut ErrorList) {
    if path.text().starts_with('/') {
        errors.push(path.invalid("must be a relative path"));
    }
    validate_path_no_backsteps(path, errors);
}

/// Path of a file that the kubelet writes. Names that start with `..` are reserved.
///
/// Upstream: core.ValidateLocalNonReservedPath
fn validate_local_non_reserved_path(path: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_local_descending_path(path, errors);
    if path.text().starts_with("..") && !path.text().starts_with("../") {
        errors.push(path.invalid("must not start with '..'"));
    }
}

/// Whether [`validate_local_non_reserved_path`] rejects the path.
fn is_invalid_file_path(path: &str) -> bool {
    path.starts_with('/') || path.starts_with("..") || has_backsteps(path)
}
