//! `configSource` of nodes. Dynamic kubelet configuration is removed, but the field is still validated.

use crate::validation::pod::required_name;
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Validates the configuration source in the spec.
///
/// Upstream: core.validateNodeConfigSourceSpec, core.validateConfigMapNodeConfigSourceSpec
pub(super) fn validate_node_config_source_spec(source: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_node_config_source(source, errors, |config_map, errors| {
        for name in ["uid", "resourceVersion"] {
            if !config_map.get(name).is_empty() {
                errors.push(config_map.get(name).forbidden(format!("{name} must not be set in spec")));
            }
        }
    });
}

/// Validates the assigned, active and last known good configuration in the status.
///
/// Upstream: core.validateNodeConfigStatus, core.validateNodeConfigSourceStatus
/// Upstream: core.validateConfigMapNodeConfigSourceStatus
pub(super) fn validate_node_config_status(config: &FieldValue<'_>, errors: &mut ErrorList) {
    for member in ["assigned", "active", "lastKnownGood"] {
        validate_node_config_source(&config.get(member), errors, |config_map, errors| {
            for name in ["uid", "resourceVersion"] {
                if config_map.get(name).is_empty() {
                    errors.push(config_map.get(name).required(""));
                }
            }
        });
    }
}

/// Upstream: core.validateConfigMapNodeConfigSource
fn validate_node_config_source(
    source: &FieldValue<'_>,
    errors: &mut ErrorList,
    validate_version: impl Fn(&FieldValue<'_>, &mut ErrorList),
) {
    if !source.is_set() {
        return;
    }
    let config_map = source.get("configMap");
    if !config_map.is_set() {
        errors.push(source.invalid("exactly one reference subfield must be non-nil"));
        return;
    }

    validate_version(&config_map, errors);
    required_name(&config_map.get("namespace"), names::dns1123_label, errors);
    required_name(&config_map.get("name"), names::dns1123_subdomain, errors);
    required_name(&config_map.get("kubeletConfigKey"), names::config_map_key, errors);
}
