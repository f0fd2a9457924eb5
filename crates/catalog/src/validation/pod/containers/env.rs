//! Environment variables of a container and their sources.

use crate::feature_gates::Gate;
use crate::validation::pod::PodOptions;
use crate::validation::pod::references;
use crate::validation::pod::steps::{each_container, matches_rule, optional_name, required_name};
use crate::validation::pod::volumes::without_backsteps;
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Fields of the pod that `fieldRef` supports.
const FIELDS: [&str; 9] = [
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
];

/// `env`.
///
/// Upstream: core.ValidateEnv
pub(super) fn env(variables: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    for variable in variables.items() {
        required_name(&variable.get("name"), names::relaxed_env_var_name, errors);
        let source = variable.get("valueFrom");
        if source.is_set() {
            value_from(&source, !variable.get("value").is_empty(), options, errors);
        }
    }
}

/// Upstream: core.validateEnvVarValueFrom, core.validateConfigMapKeySelector, core.validateSecretKeySelector
fn value_from(source: &FieldValue<'_>, has_value: bool, options: &PodOptions<'_>, errors: &mut ErrorList) {
    let members = ["fieldRef", "resourceFieldRef", "configMapKeyRef", "secretKeyRef", "fileKeyRef"];
    let [field, resource, config_map, secret, file] = members.map(|member| source.get(member));
    if field.is_set() {
        references::field(&field, &FIELDS, errors);
    }
    if resource.is_set() {
        references::resource(&resource, false, errors);
    }
    for key in [&config_map, &secret].into_iter().filter(|key| key.is_set()) {
        matches_rule(&key.get("name"), names::dns1123_subdomain, errors);
        required_name(&key.get("key"), names::config_map_key, errors);
    }
    if file.is_set() {
        file_key_ref(&file, errors);
    }
    let given = [field, resource, config_map, secret, file].iter().filter(|source| source.is_set()).count();
    let detail = match given {
        0 if !options.allows(Gate::EnvFiles, reads_files) => {
            "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef` or `secretKeyRef`"
        }
        0 => {
            "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`"
        }
        _ if has_value => "may not be specified when `value` is not empty",
        1 => return,
        _ => "may not have more than one field specified at a time",
    };
    errors.push(source.with_value(&"".into()).invalid(detail));
}

fn reads_files(spec: &FieldValue<'_>) -> bool {
    let mut reads_files = false;
    each_container(spec, |container| {
        reads_files |=
            container.get("env").items().any(|variable| variable.get("valueFrom.fileKeyRef").is_set());
    });
    reads_files
}

/// Upstream: core.validateFileKeySelector
fn file_key_ref(file: &FieldValue<'_>, errors: &mut ErrorList) {
    required_name(&file.get("key"), names::relaxed_env_var_name, errors);
    required_name(&file.get("volumeName"), names::dns1123_label, errors);
    let path = file.get("path");
    if path.text().is_empty() {
        errors.push(path.required(""));
    }
    without_backsteps(&path, errors);
}

/// `envFrom`.
///
/// Upstream: core.ValidateEnvFrom, core.validateConfigMapEnvSource, core.validateSecretEnvSource
pub(super) fn env_from(sources: &FieldValue<'_>, errors: &mut ErrorList) {
    for source in sources.items() {
        optional_name(&source.get("prefix"), names::relaxed_env_var_name, errors);
        let all = ["configMapRef", "secretRef"].map(|member| source.get(member));
        for reference in all.iter().filter(|reference| reference.is_set()) {
            let rule = |name: &str| names::name_is_dns_subdomain(name, true);
            required_name(&reference.get("name"), rule, errors);
        }
        let detail = match all.iter().filter(|reference| reference.is_set()).count() {
            0 => "must specify one of: `configMapRef` or `secretRef`",
            1 => continue,
            _ => "may not have more than one field specified at a time",
        };
        // kube-apiserver reports the list, not the item.
        errors.push(sources.with_value(&"".into()).invalid(detail));
    }
}

/// Files with variables are in `emptyDir` volumes, where init containers write them.
///
/// Upstream: core.validateFileKeyRefVolumes
pub(in crate::validation::pod) fn env_files(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut volumes = None;
    each_container(spec, |container| {
        for variable in container.get("env").items() {
            let file = variable.get("valueFrom.fileKeyRef");
            if !file.is_set() {
                continue;
            }
            let volume = file.get("volumeName");
            match volumes.get_or_insert_with(|| last_volumes(spec.value())).get(volume.text()) {
                None => errors.push(volume.not_found()),
                Some(found) if found["emptyDir"].is_null() => {
                    errors.push(volume.invalid("referenced volume must be of type emptyDir"));
                }
                Some(_) => {}
            }
        }
    });
}

/// Volumes by name. Of duplicate names the last one counts.
fn last_volumes(spec: &Value) -> Lookup<&str, &Value> {
    let mut volumes = Lookup::new();
    for volume in spec.items_at(&["volumes"]).iter().rev() {
        volumes.insert(volume.text_at(&["name"]), volume);
    }
    volumes
}
