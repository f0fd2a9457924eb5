//! Volumes with files of secrets, config maps and the downward API.

use super::paths;
use crate::validation::pod::references;
use crate::validation::pod::steps::required;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Fields of the pod that files support.
const FIELDS: [&str; 5] =
    ["metadata.annotations", "metadata.labels", "metadata.name", "metadata.namespace", "metadata.uid"];

/// `secret`.
///
/// Upstream: core.validateSecretVolumeSource
pub(super) fn secret(source: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&source.get("secretName"), errors);
    mode(&source.get("defaultMode"), errors);
    source.get("items").items().for_each(|item| key(&item, errors));
}

/// `configMap`.
///
/// Upstream: core.validateConfigMapVolumeSource
pub(super) fn config_map(source: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&source.get("name"), errors);
    mode(&source.get("defaultMode"), errors);
    source.get("items").items().for_each(|item| key(&item, errors));
}

/// `downwardAPI`.
///
/// Upstream: core.validateDownwardAPIVolumeSource
pub(super) fn downward(source: &FieldValue<'_>, errors: &mut ErrorList) {
    mode(&source.get("defaultMode"), errors);
    // kube-apiserver reports the source, not the file.
    source.get("items").items().for_each(|item| downward_file(&item.reported_at(source), errors));
}

/// File permissions.
pub(super) fn mode(mode: &FieldValue<'_>, errors: &mut ErrorList) {
    if mode.is_set() && !(0..=0o777).contains(&mode.int()) {
        errors.push(mode.invalid("must be a number between 0 and 0777 (octal), both inclusive"));
    }
}

/// Key that becomes a file.
///
/// Upstream: core.validateKeyToPath
pub(super) fn key(item: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&item.get("key"), errors);
    path(&item.get("path"), errors);
    mode(&item.get("mode"), errors);
}

/// File of the downward API.
///
/// Upstream: core.validateDownwardAPIVolumeFile
pub(super) fn downward_file(file: &FieldValue<'_>, errors: &mut ErrorList) {
    path(&file.get("path"), errors);
    let field = file.get("fieldRef");
    let resource = file.get("resourceFieldRef");
    if field.is_set() {
        references::field(&field, &FIELDS, errors);
        if resource.is_set() {
            let detail = "fieldRef and resourceFieldRef can not be specified simultaneously";
            errors.push(file.with_value(&"resource".into()).invalid(detail));
        }
    } else if resource.is_set() {
        references::resource(&resource, true, errors);
    } else {
        errors.push(file.required("one of fieldRef and resourceFieldRef is required"));
    }
    mode(&file.get("mode"), errors);
}

fn path(path: &FieldValue<'_>, errors: &mut ErrorList) {
    required(path, errors);
    paths::of_file(path, errors);
}
