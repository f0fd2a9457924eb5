//! Fields of all kinds of containers.

use super::{PodContext, env, mounts, ports, restarts};
use crate::validation::pod::resources::container_resources;
use crate::validation::pod::security::container_security;
use crate::validation::pod::steps::{pull_policy, required, required_enum, required_name};
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// A container of any list.
///
/// Upstream: core.validateContainerCommon
pub(super) fn container(container: &FieldValue<'_>, around: &PodContext<'_>, errors: &mut ErrorList) {
    let PodContext { spec, volumes, claims, host_users, options } = around;
    required_name(&container.get("name"), names::dns1123_label, errors);
    required(&container.get("image"), errors);
    required_enum(&container.get("terminationMessagePolicy"), &["File", "FallbackToLogsOnError"], errors);
    ports::ports(&container.get("ports"), errors);
    env::env(&container.get("env"), options, errors);
    env::env_from(&container.get("envFrom"), errors);
    mounts::mounts(container, volumes, errors);
    mounts::devices(container, volumes, errors);
    pull_policy(&container.get("imagePullPolicy"), errors);
    container_resources(&container.get("resources"), claims, &spec.get("resourceClaims"), options, errors);
    restarts::resize_policy(&container.get("resizePolicy"), spec, errors);
    container_security(&container.get("securityContext"), *host_users, options, errors);
}
