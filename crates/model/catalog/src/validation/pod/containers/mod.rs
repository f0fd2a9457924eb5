//! Containers, init containers and ephemeral containers, with their container ports and host ports.

mod env;
mod handlers;
mod mounts;
mod restarts;

pub(super) use env::validate_file_key_ref_volumes;
pub(crate) use restarts::uses_restart_rules;

use super::PodOptions;
use super::resources::Claims;
use super::steps::container_names;
use super::volumes::Volumes;
use crate::validation::field_rules::{required, required_enum, required_name};
use crate::validation::pod::resources::validate_container_resource_requirements;
use crate::validation::pod::security::validate_security_context;
use crate::validation::pod::steps::validate_pull_policy;
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Properties of the pod that affect the validation of containers.
pub(super) struct PodContext<'a> {
    /// Spec of the pod.
    pub(super) spec: &'a FieldValue<'a>,
    /// Volumes that can be mounted.
    pub(super) volumes: &'a Volumes<'a>,
    /// Resource claims that can be used.
    pub(super) claims: &'a Claims<'a>,
    /// The pod uses the user namespace of the host.
    pub(super) host_users: bool,
    /// Options of this write.
    pub(super) options: &'a PodOptions<'a>,
}

/// `containers`: at least one.
///
/// Upstream: core.validateContainers, core.checkHostPortConflicts, core.AccumulateUniqueHostPorts
pub(super) fn validate_containers(context: &PodContext<'_>, errors: &mut ErrorList) {
    let containers = context.spec.get("containers");
    if containers.is_empty() {
        errors.push(containers.required(""));
        return;
    }

    let mut names = Lookup::new();
    for (container, value) in containers.items().zip(containers.list()) {
        validate_container_common(&container, context, errors);
        if !names.add(value.text_at(&["name"])) {
            errors.push(container.get("name").duplicate());
        }
        handlers::validate_probes_and_hooks(&container, context.spec, errors);
        restarts::validate_container_restart_policy(&container, context.options, errors);
    }

    let mut host_ports = Lookup::new();
    for (container, value) in containers.items().zip(containers.list()) {
        check_host_port_conflicts(&container, value, &mut host_ports, errors);
    }
}

/// `initContainers`. Those that always restart are sidecars.
///
/// Upstream: core.validateInitContainers
pub(super) fn validate_init_containers(context: &PodContext<'_>, errors: &mut ErrorList) {
    let containers = context.spec.get("initContainers");
    if containers.is_empty() {
        return;
    }

    let mut names = container_names(context.spec.value(), &["containers"]);
    for (container, value) in containers.items().zip(containers.list()) {
        validate_container_common(&container, context, errors);
        restarts::validate_init_container_restart_policy(&container, context.options, errors);

        let name = value.text_at(&["name"]);
        if names.has(name) {
            errors.push(container.get("name").duplicate());
        } else if !name.is_empty() {
            names.add(name);
        }

        // Init containers run one after the other, so their host ports are checked separately.
        // kube-apiserver reports the first container, whichever has the conflict.
        let first = containers.item(0);
        check_host_port_conflicts(&first.with_value(value), value, &mut Lookup::new(), errors);

        let is_sidecar = value.text_at(&["restartPolicy"]) == "Always";
        if is_sidecar {
            handlers::validate_probes_and_hooks(&container, context.spec, errors);
        } else {
            handlers::forbid_probes_and_hooks(&container, errors);
        }

        restarts::forbid_disabled_resize(&container, context.options, errors);
        if !is_sidecar {
            restarts::forbid_restart_on_resize(&container, context.options, errors);
        }
    }
}

/// A container of any list.
///
/// Upstream: core.validateContainerCommon
fn validate_container_common(container: &FieldValue<'_>, context: &PodContext<'_>, errors: &mut ErrorList) {
    let PodContext { spec, volumes, claims, host_users, options } = context;

    required_name(&container.get("name"), names::dns1123_label, errors);
    required(&container.get("image"), errors);
    required_enum(&container.get("terminationMessagePolicy"), &["File", "FallbackToLogsOnError"], errors);

    validate_container_ports(&container.get("ports"), errors);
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

/// Fields that ephemeral containers cannot set.
const UNSUPPORTED: [&str; 9] = [
    "ports",
    "resources",
    "resizePolicy",
    "restartPolicy",
    "restartPolicyRules",
    "livenessProbe",
    "readinessProbe",
    "startupProbe",
    "lifecycle",
];
const UNSUPPORTED_DETAIL: &str = "cannot be set for an Ephemeral Container";

/// `ephemeralContainers`, which have fewer fields than other containers.
///
/// Upstream: core.validateEphemeralContainers, core.validateFieldAllowList
pub(super) fn validate_ephemeral_containers(context: &PodContext<'_>, errors: &mut ErrorList) {
    let containers = context.spec.get("ephemeralContainers");
    if containers.is_empty() {
        return;
    }

    let targets = container_names(context.spec.value(), &["containers", "initContainers"]);
    // A target cannot be ephemeral, but names are unique across all kinds of containers.
    let mut names = container_names(context.spec.value(), &["containers", "initContainers"]);
    for (container, value) in containers.items().zip(containers.list()) {
        validate_container_common(&container, context, errors);
        validate_container_only_for_pod(&container, errors);

        if !names.add(value.text_at(&["name"])) {
            errors.push(container.get("name").duplicate());
        }

        let target = container.get("targetContainerName");
        if !target.text().is_empty() && !targets.has(target.text()) {
            errors.push(target.not_found());
        }

        for name in UNSUPPORTED {
            let member = container.get(name);
            // `resources` is always set, but may be empty.
            let is_used = if name == "resources" { !member.is_empty() } else { member.is_set() };
            if is_used {
                errors.push(member.forbidden(UNSUPPORTED_DETAIL));
            }
        }

        // Sub-paths are bind mounts, which are not cleaned up until the pod exits.
        for mount in container.get("volumeMounts").items() {
            for sub_path in [mount.get("subPath"), mount.get("subPathExpr")] {
                if !sub_path.is_empty() {
                    errors.push(sub_path.forbidden(UNSUPPORTED_DETAIL));
                }
            }
        }
    }
}

/// Image of a container in a pod. Templates may have spaces around it.
///
/// Upstream: core.validateContainersOnlyForPod, core.validateContainerOnlyForPod
pub(in crate::validation) fn validate_container_only_for_pod(
    container: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let image = container.get("image");
    if image.text().trim().len() != image.text().len() {
        errors.push(image.invalid("must not have leading or trailing whitespace"));
    }
}

/// Protocol, address and number.
type HostPort<'a> = (&'a str, &'a str, i64);

/// `ports` of a container; names are unique.
///
/// Upstream: core.validateContainerPorts
fn validate_container_ports(ports: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen_names = Lookup::new();
    for (port, value) in ports.items().zip(ports.list()) {
        let name = port.get("name");
        if !name.text().is_empty() {
            let messages = names::port_name(name.text());
            if messages.is_empty() && !seen_names.add(value.text_at(&["name"])) {
                errors.push(name.duplicate());
            }
            errors.extend(name.each_invalid(messages));
        }

        let container_port = port.get("containerPort");
        let host_port = port.get("hostPort");
        if container_port.int() == 0 {
            required(&container_port, errors);
        } else {
            validate_port_number(&container_port, errors);
        }
        if host_port.int() != 0 {
            validate_port_number(&host_port, errors);
        }

        required_enum(&port.get("protocol"), &["SCTP", "TCP", "UDP"], errors);
    }
}

/// Port number.
fn validate_port_number(port: &FieldValue<'_>, errors: &mut ErrorList) {
    errors.extend(port.each_invalid(names::port_number(port.int())));
}

/// Host ports of the container `value`, which must not be in `accumulator`. Errors name the path of `container`.
///
/// Upstream: core.checkHostPortConflicts
fn check_host_port_conflicts<'a>(
    container: &FieldValue<'_>,
    value: &'a Value,
    accumulator: &mut Lookup<HostPort<'a>>,
    errors: &mut ErrorList,
) {
    for (index, port) in value.items_at(&["ports"]).iter().enumerate() {
        let number = port["hostPort"].as_int().unwrap_or_default();
        let protocol = port.text_at(&["protocol"]);
        let host_ip = port.text_at(&["hostIP"]);
        if number != 0 && !accumulator.add((protocol, host_ip, number)) {
            let bad_value = format!("{protocol}/{host_ip}/{number}").into();
            let ports = container.get("ports");
            errors.push(ports.item(index).get("hostPort").with_value(&bad_value).duplicate());
        }
    }
}

/// With `hostNetwork` the host port equals the container port.
///
/// Upstream: core.validatePodHostNetworkDeps
pub(super) fn validate_pod_host_network_deps(
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    if !spec.get("hostNetwork").flag() {
        return;
    }

    for container in spec.get("containers").items() {
        for port in container.get("ports").items() {
            let host_port = port.get("hostPort");
            // Defaulting sets them in pods, but not in templates.
            let is_checked = options.is_pod || host_port.int() != 0;
            if is_checked && host_port.int() != port.get("containerPort").int() {
                errors.push(host_port.invalid("must match `containerPort` when `hostNetwork` is true"));
            }
        }
    }
}
