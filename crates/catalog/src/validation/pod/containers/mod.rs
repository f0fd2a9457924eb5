//! Containers, init containers and ephemeral containers.

mod common;
mod env;
mod ephemeral;
mod handlers;
mod mounts;
mod ports;
mod restarts;

pub(super) use env::env_files;
pub(super) use ephemeral::ephemeral_containers;
pub(in crate::validation) use ephemeral::image_without_spaces;
pub(super) use ports::host_network_ports;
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
pub(super) fn containers(around: &PodContext<'_>, errors: &mut ErrorList) {
    let containers = around.spec.get("containers");
    if containers.is_empty() {
        errors.push(containers.required(""));
        return;
    }
    let mut names = Lookup::new();
    for (container, value) in containers.items().zip(containers.list()) {
        common::container(&container, around, errors);
        if !names.add(value.text_at(&["name"])) {
            errors.push(container.get("name").duplicate());
        }
        handlers::probes_and_hooks(&container, around.spec, errors);
        restarts::restart_policy(&container, around.options, errors);
    }
    let mut taken = Lookup::new();
    for (container, value) in containers.items().zip(containers.list()) {
        ports::host_ports(&container, value, &mut taken, errors);
    }
}

/// `initContainers`. Those that always restart are sidecars.
///
/// Upstream: core.validateInitContainers
pub(super) fn init_containers(around: &PodContext<'_>, errors: &mut ErrorList) {
    let containers = around.spec.get("initContainers");
    if containers.is_empty() {
        return;
    }
    let mut names = container_names(around.spec.value(), &["containers"]);
    for (container, value) in containers.items().zip(containers.list()) {
        common::container(&container, around, errors);
        restarts::init_restart_policy(&container, around.options, errors);
        let name = value.text_at(&["name"]);
        if names.has(name) {
            errors.push(container.get("name").duplicate());
        } else if !name.is_empty() {
            names.add(name);
        }
        // kube-apiserver reports the first container, whichever has the conflict.
        ports::host_ports(&containers.item(0).with_value(value), value, &mut Lookup::new(), errors);
        let goes_on = value.text_at(&["restartPolicy"]) == "Always";
        if goes_on {
            handlers::probes_and_hooks(&container, around.spec, errors);
        } else {
            handlers::no_probes_or_hooks(&container, errors);
            restarts::no_restart_to_resize(&container, around.options, errors);
        }
    }
}
