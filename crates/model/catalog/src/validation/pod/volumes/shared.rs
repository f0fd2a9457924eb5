//! Volume types that pods and persistent volumes have in common.

use super::{network, validate_path_no_backsteps};
use crate::validation::field_rules::{optional_enum, optional_name, required, required_name};
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Types of host paths.
const HOST_PATH_TYPES: [&str; 8] =
    ["", "BlockDevice", "CharDevice", "Directory", "DirectoryOrCreate", "File", "FileOrCreate", "Socket"];

/// Volume type `name` of a pod's volume or of a PersistentVolume's spec. Additional fields of persistent volumes are
/// validated with those.
///
/// Upstream: core.validateAWSElasticBlockStoreVolumeSource, core.validateGCEPersistentDiskVolumeSource
/// Upstream: core.validateCinderVolumeSource, core.validateGlusterfsVolumeSource, core.validateRBDVolumeSource
/// Upstream: core.validateRBDPersistentVolumeSource, core.validateCephFSVolumeSource
/// Upstream: core.validateCephFSPersistentVolumeSource, core.validateAzureFile, core.validateVsphereVolumeSource
/// Upstream: core.validatePhotonPersistentDiskVolumeSource, core.validatePortworxVolumeSource
/// Upstream: core.validateScaleIOVolumeSource, core.validateScaleIOPersistentVolumeSource
pub(in crate::validation) fn validate_shared_source(
    volume: &FieldValue<'_>,
    name: &str,
    errors: &mut ErrorList,
) {
    let source = &volume.get(name);
    match name {
        "hostPath" => validate_host_path_volume_source(source, errors),
        // kube-apiserver reports another name of the source.
        "gcePersistentDisk" => {
            let error_path = volume.error_path("persistentDisk");
            validate_partitioned_disk(&source.reported_at(&error_path), "pdName", errors);
        }
        "awsElasticBlockStore" => validate_partitioned_disk(source, "volumeID", errors),
        "azureDisk" => validate_azure_disk(source, errors),
        "nfs" => network::validate_nfs_volume_source(source, errors),
        "fc" => network::validate_fc_volume_source(source, errors),
        "flocker" => network::validate_flocker_volume_source(source, errors),
        "quobyte" => network::validate_quobyte_volume_source(source, errors),
        "flexVolume" => validate_flex_volume_source(source, errors),
        "storageos" => validate_storage_os_volume_source(source, errors),
        "cinder" => {
            required(&source.get("volumeID"), errors);
            validate_secret_ref(source, errors);
        }
        "glusterfs" => all_required(source, &["endpoints", "path"], errors),
        "rbd" => all_required(source, &["monitors", "image"], errors),
        "cephfs" => all_required(source, &["monitors"], errors),
        "azureFile" => all_required(source, &["secretName", "shareName"], errors),
        "vsphereVolume" => all_required(source, &["volumePath"], errors),
        "photonPersistentDisk" => all_required(source, &["pdID"], errors),
        "portworxVolume" => all_required(source, &["volumeID"], errors),
        "scaleIO" => all_required(source, &["gateway", "system", "volumeName"], errors),
        _ => {}
    }
}

fn all_required(source: &FieldValue<'_>, members: &[&str], errors: &mut ErrorList) {
    members.iter().for_each(|member| required(&source.get(member), errors));
}

/// A secret reference has a name.
fn validate_secret_ref(source: &FieldValue<'_>, errors: &mut ErrorList) {
    if source.get("secretRef").is_set() {
        required(&source.get("secretRef.name"), errors);
    }
}

/// Upstream: core.validateHostPathVolumeSource, core.validateHostPathType
fn validate_host_path_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    let path = source.get("path");
    if path.text().is_empty() {
        errors.push(path.required(""));
        return;
    }

    validate_path_no_backsteps(&path, errors);
    optional_enum(&source.get("type"), &HOST_PATH_TYPES, errors);
}

/// Disk with an optional partition.
fn validate_partitioned_disk(disk: &FieldValue<'_>, id_field: &str, errors: &mut ErrorList) {
    required(&disk.get(id_field), errors);
    let partition = disk.get("partition");
    // 0 means that there is no partition, so kube-apiserver's message starts at 1.
    if !(0..=255).contains(&partition.int()) {
        errors.push(partition.invalid(names::range_message(1, 255)));
    }
}

/// Upstream: core.validateAzureDisk
fn validate_azure_disk(disk: &FieldValue<'_>, errors: &mut ErrorList) {
    let uri = disk.get("diskURI");
    let kind = disk.get("kind");

    required(&disk.get("diskName"), errors);
    required(&uri, errors);
    optional_enum(&disk.get("cachingMode"), &["None", "ReadOnly", "ReadWrite"], errors);
    optional_enum(&kind, &["Dedicated", "Managed", "Shared"], errors);

    if !kind.is_set() {
        return;
    }
    let (prefix, example) = if kind.text() == "Managed" {
        (
            "/subscriptions/",
            "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}",
        )
    } else {
        ("https://", "https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd")
    };
    if !uri.text().starts_with(prefix) {
        errors.push(uri.not_supported(&[example]));
    }
}

/// Upstream: core.validateFlexVolumeSource, core.validateFlexPersistentVolumeSource
fn validate_flex_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&source.get("driver"), errors);
    for (key, option) in source.get("options").entries() {
        let domain = key.split_once('/').map_or(key, |(domain, _)| domain).to_lowercase();
        let is_below = |parent: &str| domain == parent || domain.ends_with(&format!(".{parent}"));
        if is_below("kubernetes.io") || is_below("k8s.io") {
            let detail = "kubernetes.io and k8s.io namespaces are reserved";
            errors.push(option.with_value(&key.into()).invalid(detail));
        }
    }
}

/// Upstream: core.validateStorageOSVolumeSource
fn validate_storage_os_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    required_name(&source.get("volumeName"), names::dns1123_label, errors);
    optional_name(&source.get("volumeNamespace"), names::dns1123_label, errors);
    validate_secret_ref(source, errors);
}
