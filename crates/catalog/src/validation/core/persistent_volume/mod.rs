//! PersistentVolume.

mod changes;
mod sources;
mod spec;
#[cfg(test)]
mod tests;
mod warnings;

pub(super) use spec::validate_basic_resource;
pub(in crate::validation) use spec::validate_inline_volume_spec;

use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};

/// Annotation that `mountOptions` replaced.
const MOUNT_OPTIONS: &str = "volume.beta.kubernetes.io/mount-options";

/// core PersistentVolume.
#[derive(Debug)]
pub(super) struct PersistentVolume;

impl Validation for PersistentVolume {
    /// Upstream: core.ValidatePersistentVolume
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_persistent_volume(object, None, ctx, errors);
        validate_mount_options(object, errors);
    }

    /// kube-apiserver validates the object twice: as a new one, and as an update.
    ///
    /// Upstream: core.ValidatePersistentVolumeStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_object_meta_update(object, old, errors);
            if object.get("metadata.resourceVersion").is_empty() {
                errors.push(object.error_path("resourceVersion").required(""));
            }
            return;
        }

        let error_count = errors.len();
        validate_persistent_volume(object, Some(old), ctx, errors);
        let volume_errors = errors[error_count..].to_vec();
        validate_mount_options(object, errors);
        // Both of kube-apiserver's validations report these errors.
        errors.extend(volume_errors);

        changes::validate_persistent_volume_update(object, old, ctx.gates, errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        warnings::persistent_volume_warnings(object)
    }

    fn subresource_warnings(
        &self,
        _object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        _subresource: &str,
    ) -> Vec<String> {
        Vec::new()
    }
}

fn validate_persistent_volume(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    ctx: &ValidationContext<'_>,
    errors: &mut ErrorList,
) {
    validate_object_meta(object, ctx, errors);
    let old_spec = old.map(|old| old.get("spec"));
    spec::validate_persistent_volume_spec(&object.get("spec"), old_spec.as_ref(), errors);
}

/// Only some volume types have mount options.
fn validate_mount_options(object: &FieldValue<'_>, errors: &mut ErrorList) {
    const MOUNTED: [&str; 13] = [
        "gcePersistentDisk",
        "awsElasticBlockStore",
        "glusterfs",
        "nfs",
        "rbd",
        "quobyte",
        "iscsi",
        "cinder",
        "cephfs",
        "azureFile",
        "vsphereVolume",
        "azureDisk",
        "photonPersistentDisk",
    ];

    let annotations = object.get("metadata.annotations");
    if !annotations.key(MOUNT_OPTIONS).is_set() {
        return;
    }

    let spec = object.get("spec");
    if !MOUNTED.into_iter().any(|source| spec.get(source).is_set()) {
        let annotation = annotations.get(MOUNT_OPTIONS);
        errors.push(annotation.forbidden("may not specify mount options for this volume type"));
    }
}
