//! Volumes of pods.
//!
//! Volume types that persistent volumes have too are in [`validate_shared_source`].

mod certificates;
mod claims;
mod files;
mod initiators;
mod network;
mod paths;
mod projected;
mod shared;

pub(in crate::validation) use claims::{validate_csi_driver_name, validate_template_object_meta};
pub(in crate::validation) use initiators::is_iscsi_name;
pub(in crate::validation) use paths::validate_path_no_backsteps;
pub(super) use paths::{has_backsteps, validate_local_descending_path};
pub(in crate::validation) use shared::validate_shared_source;

use super::PodOptions;
use super::steps::{required, required_name, validate_pull_policy};
use pintle_meta::{KubernetesVersion, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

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
        claims::forbid_ephemeral_claim(&volume, volumes.list(), pod_name, &mut ephemeral_names, errors);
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
            initiators::validate_interface_name_length(volume, errors);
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
        "secret" => files::validate_secret_volume_source(source, errors),
        "configMap" => files::validate_config_map_volume_source(source, errors),
        "downwardAPI" => files::validate_downward_api_volume_source(source, errors),
        "projected" => projected::validate_projected_volume_source(source, options, errors),
        "iscsi" => initiators::validate_iscsi_volume_source(source, errors),
        "persistentVolumeClaim" => required(&source.get("claimName"), errors),
        "csi" => claims::validate_csi_volume_source(source, errors),
        "ephemeral" => claims::validate_ephemeral_volume_source(source, volume, pod_name, errors),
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
    if options.gates.version() >= KubernetesVersion::new(37) {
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
