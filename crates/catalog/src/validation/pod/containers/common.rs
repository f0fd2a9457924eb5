//! Fields of all kinds of containers.

use super::{PodContext, env, mounts, ports, restarts};
use crate::validation::pod::resources::validate_container_resource_requirements;
use crate::validation::pod::security::validate_security_context;
use crate::validation::pod::steps::{required, required_enum, required_name, validate_pull_policy};
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// A container of any list.
///
/// Upstream: core.validateContainerCommon
pub(super) fn validate_container_common(
    container: &FieldValue<'_>,
    context: &PodContext<'_>,
    errors: &mut ErrorList,
) {
    let PodContext { spec, volumes, claims, host_users, options } = context;

    required_name(&container.get("name"), names::dns1123_label, errors);
    required(&container.get("image"), errors);
    required_enum(&container.get("terminationMessagePolicy"), &["File", "FallbackToLogsOnError"], errors);

    ports::validate_container_ports(&container.get("ports"), errors);
    env::validate_env(&container.get("env"), options, errors);
    env::validate_env_from(&container.get("envFrom"), errors);

    mounts::validate_volume_mounts(container, volumes, errors);
    mounts::validate_volume_devices(container, volumes, errors);

    validate_pull_policy(&container.get("imagePullPolicy"), errors);
    validate_container_resource_requirements(
        &container.get("resources"),
        claims,
        &spec.get("resourceClaims"),
        options,
        errors,
    );
    restarts::validate_resize_policy(&container.get("resizePolicy"), spec, errors);
    validate_security_context(&container.get("securityContext"), *host_users, options, errors);
}
