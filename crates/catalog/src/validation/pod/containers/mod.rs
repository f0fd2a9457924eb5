//! Containers, init containers and ephemeral containers.

mod common;
mod env;
mod ephemeral;
mod handlers;
mod mounts;
mod ports;
mod restarts;

pub(super) use env::validate_file_key_ref_volumes;
pub(in crate::validation) use ephemeral::validate_container_only_for_pod;
pub(super) use ephemeral::validate_ephemeral_containers;
pub(super) use ports::validate_pod_host_network_deps;
pub(crate) use restarts::uses_restart_rules;

use super::PodOptions;
use super::resources::Claims;
use super::steps::container_names;
use super::volumes::Volumes;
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
        common::validate_container_common(&container, context, errors);
        if !names.add(value.text_at(&["name"])) {
            errors.push(container.get("name").duplicate());
        }
        handlers::validate_probes_and_hooks(&container, context.spec, errors);
        restarts::validate_container_restart_policy(&container, context.options, errors);
    }

    let mut host_ports = Lookup::new();
    for (container, value) in containers.items().zip(containers.list()) {
        ports::check_host_port_conflicts(&container, value, &mut host_ports, errors);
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
        common::validate_container_common(&container, context, errors);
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
        ports::check_host_port_conflicts(&first.with_value(value), value, &mut Lookup::new(), errors);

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
