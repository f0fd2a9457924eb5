//! Volumes of pods.
//!
//! Volume types that persistent volumes have too are in [`shared_source`].

mod certificates;
mod claims;
mod files;
mod initiators;
mod network;
mod paths;
mod projected;
mod shared;

pub(in crate::validation) use claims::{csi_driver, template_metadata};
pub(in crate::validation) use initiators::is_initiator;
pub(in crate::validation) use paths::without_backsteps;
pub(super) use paths::{descending, has_backsteps};
pub(in crate::validation) use shared::shared_source;

use super::PodOptions;
use super::steps::{pull_policy, required, required_name};
use pintle_meta::{Value, names};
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

/// Returns the valid volumes: only these can be mounted. `pod` is the name of the pod, or "" if it has none yet.
///
/// Upstream: core.ValidateVolumes
pub(super) fn volumes<'a>(
    volumes: &FieldValue<'a>,
    pod: &str,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) -> Volumes<'a> {
    let mut good = Volumes::new();
    let mut made = None;
    for (volume, value) in volumes.items().zip(volumes.list()) {
        let before = errors.len();
        source(&volume, pod, options, errors);
        let name = volume.get("name");
        required_name(&name, names::dns1123_label, errors);
        if good.has(name.text()) {
            errors.push(name.duplicate());
        }
        if errors.len() == before {
            good.insert(value.text_at(&["name"]), value);
        }
        claims::not_made_by_pod(&volume, volumes.list(), pod, &mut made, errors);
    }
    good
}

/// Exactly one volume type; the first counts.
///
/// Upstream: core.validateVolumeSource
fn source(volume: &FieldValue<'_>, pod: &str, options: &PodOptions<'_>, errors: &mut ErrorList) {
    let value = volume.value();
    let mut given = 0;
    for name in SOURCES.into_iter().filter(|name| value.get(name).is_some_and(|source| !source.is_null())) {
        if given == 0 {
            one_source(name, volume, pod, options, errors);
        } else {
            errors.push(
                volume.error_path(reported_name(name)).forbidden("may not specify more than 1 volume type"),
            );
        }
        if name == "iscsi" {
            initiators::fits_beside_portal(volume, errors);
        }
        given += 1;
    }
    if given == 0 {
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
fn one_source(
    name: &str,
    volume: &FieldValue<'_>,
    pod: &str,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let source = &volume.get(name);
    match name {
        "emptyDir" => empty_dir(source, errors),
        "gitRepo" => {
            required(&source.get("repository"), errors);
            descending(&source.get("directory"), errors);
        }
        "secret" => files::secret(source, errors),
        "configMap" => files::config_map(source, errors),
        "downwardAPI" => files::downward(source, errors),
        "projected" => projected::projected(source, options, errors),
        "iscsi" => initiators::iscsi(source, errors),
        "persistentVolumeClaim" => required(&source.get("claimName"), errors),
        "csi" => claims::csi(source, errors),
        "ephemeral" => claims::ephemeral(source, volume, pod, errors),
        "image" => image(source, options, errors),
        _ => shared_source(volume, name, errors),
    }
}

fn empty_dir(source: &FieldValue<'_>, errors: &mut ErrorList) {
    let limit = source.get("sizeLimit");
    if limit.is_set() && quantity(&limit).sign() < 0 {
        errors.push(limit.forbidden("SizeLimit field must be a valid resource quantity"));
    }
}

/// Upstream: core.validateImageVolumeSource
fn image(source: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    let reference = source.get("reference");
    // In a template it may be empty, for controllers to set it.
    if options.is_pod && reference.text().is_empty() {
        errors.push(reference.required(""));
    }
    pull_policy(&source.get("pullPolicy"), errors);
}
