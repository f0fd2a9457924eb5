//! Volumes with files of secrets, config maps and the downward API.

use super::paths;
use crate::validation::pod::references;
use crate::validation::pod::steps::{required, validate_id};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Fields of the pod that files support.
const FIELD_PATHS: [&str; 5] =
    ["metadata.annotations", "metadata.labels", "metadata.name", "metadata.namespace", "metadata.uid"];

/// `secret`.
///
/// Upstream: core.validateSecretVolumeSource
pub(super) fn validate_secret_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&source.get("secretName"), errors);
    validate_default_mode_and_user(source, errors);
    source.get("items").items().for_each(|item| validate_key_to_path(&item, errors));
}

/// `configMap`.
///
/// Upstream: core.validateConfigMapVolumeSource
pub(super) fn validate_config_map_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&source.get("name"), errors);
    validate_default_mode_and_user(source, errors);
    source.get("items").items().for_each(|item| validate_key_to_path(&item, errors));
}

/// `downwardAPI`.
///
/// Upstream: core.validateDownwardAPIVolumeSource
pub(super) fn validate_downward_api_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_default_mode_and_user(source, errors);
    // kube-apiserver reports the source, not the file.
    for item in source.get("items").items() {
        validate_downward_api_volume_file(&item.reported_at(source), errors);
    }
}

/// Permissions and owner of the files that have none of their own.
pub(super) fn validate_default_mode_and_user(source: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_file_mode(&source.get("defaultMode"), errors);
    validate_id(&source.get("defaultUser"), errors);
}

/// File permissions.
fn validate_file_mode(mode: &FieldValue<'_>, errors: &mut ErrorList) {
    if mode.is_set() && !(0..=0o777).contains(&mode.int()) {
        errors.push(mode.invalid("must be a number between 0 and 0777 (octal), both inclusive"));
    }
}

/// Key that becomes a file.
///
/// Upstream: core.validateKeyToPath
pub(super) fn validate_key_to_path(item: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&item.get("key"), errors);
    validate_file_path(&item.get("path"), errors);
    validate_file_mode(&item.get("mode"), errors);
    validate_id(&item.get("user"), errors);
}

/// File of the downward API.
///
/// Upstream: core.validateDownwardAPIVolumeFile
pub(super) fn validate_downward_api_volume_file(file: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_file_path(&file.get("path"), errors);

    let field_ref = file.get("fieldRef");
    let resource_field_ref = file.get("resourceFieldRef");
    if field_ref.is_set() {
        references::validate_object_field_selector(&field_ref, &FIELD_PATHS, errors);
        if resource_field_ref.is_set() {
            let detail = "fieldRef and resourceFieldRef can not be specified simultaneously";
            errors.push(file.with_value(&"resource".into()).invalid(detail));
        }
    } else if resource_field_ref.is_set() {
        references::validate_container_resource_field_selector(&resource_field_ref, true, errors);
    } else {
        errors.push(file.required("one of fieldRef and resourceFieldRef is required"));
    }

    validate_file_mode(&file.get("mode"), errors);
    validate_id(&file.get("user"), errors);
}

fn validate_file_path(path: &FieldValue<'_>, errors: &mut ErrorList) {
    required(path, errors);
    paths::validate_local_non_reserved_path(path, errors);
}
