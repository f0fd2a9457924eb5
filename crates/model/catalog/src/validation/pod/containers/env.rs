//! Environment variables of a container and their sources.

use crate::feature_gates::Gate;
use crate::validation::field_rules::{matches_rule, optional_name, required, required_name};
use crate::validation::pod::PodOptions;
use crate::validation::pod::references;
use crate::validation::pod::steps::visit_containers;
use crate::validation::pod::volumes::validate_path_no_backsteps;
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Fields of the pod that `fieldRef` supports.
const FIELD_PATHS: [&str; 9] = [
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
pub(super) fn validate_env(variables: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    for variable in variables.items() {
        required_name(&variable.get("name"), names::relaxed_env_var_name, errors);
        let source = variable.get("valueFrom");
        if source.is_set() {
            validate_env_var_value_from(&source, !variable.get("value").is_empty(), options, errors);
        }
    }
}

/// Upstream: core.validateEnvVarValueFrom, core.validateConfigMapKeySelector, core.validateSecretKeySelector
fn validate_env_var_value_from(
    source: &FieldValue<'_>,
    has_value: bool,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let members = ["fieldRef", "resourceFieldRef", "configMapKeyRef", "secretKeyRef", "fileKeyRef"];
    let [field_ref, resource_ref, config_map, secret, file] = members.map(|member| source.get(member));

    if field_ref.is_set() {
        references::validate_object_field_selector(&field_ref, &FIELD_PATHS, errors);
    }
    if resource_ref.is_set() {
        references::validate_container_resource_field_selector(&resource_ref, false, errors);
    }
    for selector in [&config_map, &secret].into_iter().filter(|selector| selector.is_set()) {
        matches_rule(&selector.get("name"), names::dns1123_subdomain, errors);
        required_name(&selector.get("key"), names::config_map_key, errors);
    }
    if file.is_set() {
        validate_file_key_selector(&file, errors);
    }

    let source_count =
        [field_ref, resource_ref, config_map, secret, file].iter().filter(|source| source.is_set()).count();
    let detail = match source_count {
        0 if !options.allows(Gate::EnvFiles, uses_env_files) => {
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

fn uses_env_files(spec: &FieldValue<'_>) -> bool {
    let mut is_used = false;
    visit_containers(spec, |container| {
        is_used |= container.get("env").items().any(|variable| variable.get("valueFrom.fileKeyRef").is_set());
    });
    is_used
}

/// Upstream: core.validateFileKeySelector
fn validate_file_key_selector(file: &FieldValue<'_>, errors: &mut ErrorList) {
    required_name(&file.get("key"), names::relaxed_env_var_name, errors);
    required_name(&file.get("volumeName"), names::dns1123_label, errors);

    let path = file.get("path");
    required(&path, errors);
    validate_path_no_backsteps(&path, errors);
}

/// `envFrom`.
///
/// Upstream: core.ValidateEnvFrom, core.validateConfigMapEnvSource, core.validateSecretEnvSource
pub(super) fn validate_env_from(sources: &FieldValue<'_>, errors: &mut ErrorList) {
    for source in sources.items() {
        optional_name(&source.get("prefix"), names::relaxed_env_var_name, errors);

        let selectors = ["configMapRef", "secretRef"].map(|member| source.get(member));
        for reference in selectors.iter().filter(|reference| reference.is_set()) {
            let rule = |name: &str| names::name_is_dns_subdomain(name, true);
            required_name(&reference.get("name"), rule, errors);
        }

        let detail = match selectors.iter().filter(|reference| reference.is_set()).count() {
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
pub(in crate::validation::pod) fn validate_file_key_ref_volumes(
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let mut volumes = None;
    visit_containers(spec, |container| {
        for variable in container.get("env").items() {
            let file = variable.get("valueFrom.fileKeyRef");
            if !file.is_set() {
                continue;
            }

            let volume = file.get("volumeName");
            match volumes.get_or_insert_with(|| volumes_by_name(spec.value())).get(volume.text()) {
                None => errors.push(volume.not_found()),
                Some(source) if source["emptyDir"].is_null() => {
                    errors.push(volume.invalid("referenced volume must be of type emptyDir"));
                }
                Some(_) => {}
            }
        }
    });
}

/// Volumes by name. Of duplicate names the last one counts.
fn volumes_by_name(spec: &Value) -> Lookup<&str, &Value> {
    let mut volumes = Lookup::new();
    for volume in spec.items_at(&["volumes"]).iter().rev() {
        volumes.insert(volume.text_at(&["name"]), volume);
    }
    volumes
}
