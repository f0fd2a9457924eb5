//! Pod specs in pods and pod templates.
//!
//! ```text
//! template --> annotations, spec, profiles_match
//! spec     --> volumes --> containers, which mount them --> the rest of the spec, field by field
//! ```

mod annotations;
mod claims;
mod containers;
mod network;
mod options;
mod printed;
mod references;
mod resources;
mod scheduling;
mod security;
mod steps;
#[cfg(test)]
mod tests;
mod volumes;
mod warnings;

pub(super) use annotations::annotations;
pub(super) use containers::image_without_spaces;
pub(crate) use containers::uses_restart_rules;
pub(super) use options::PodOptions;
pub(super) use printed::with_host_in_context;
pub(super) use resources::{
    container_resource_name, is_extended, is_huge_page, is_native, may_be_overcommitted, overhead,
    resource_name, resource_quantity,
};
pub(super) use scheduling::{node_selector, taint_effect, tolerations};
pub(super) use security::profiles_match;
pub(super) use volumes::{csi_driver, is_initiator, shared_source, template_metadata, without_backsteps};
pub(super) use warnings::{pod_warnings, warnings};

use containers::PodContext;
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{self, ErrorList, FieldValue, labels};
use steps::{matches_rule, optional_name, required_enum};

/// Metadata and spec of a pod template.
///
/// Upstream: core.ValidatePodTemplateSpec
pub(super) fn template(template: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    let metadata = template.get("metadata");
    let pod_spec = template.get("spec");
    // kube-apiserver reports these two paths without `metadata`.
    let notes = metadata.get("annotations");
    let error_path = template.error_path("annotations");
    let notes = notes.reported_at(&error_path);
    labels(&metadata.get("labels").reported_at(&template.error_path("labels")), errors);
    validation::annotations(&notes, errors);
    annotations(&notes, &pod_spec, options, errors);
    // The pods of a template have other metadata: their names are not known yet.
    spec(&pod_spec, &metadata.with_value(&Value::Null), options, errors);
    profiles_match(&metadata, &pod_spec, errors);
    let ephemeral = pod_spec.get("ephemeralContainers");
    if !ephemeral.is_empty() {
        errors.push(ephemeral.forbidden("ephemeral containers not allowed in pod template"));
    }
}

/// Pod spec; `metadata` is that of the pod.
///
/// Upstream: core.ValidatePodSpec, core.validateRestartPolicy, core.validateDNSPolicy
pub(super) fn spec(
    spec: &FieldValue<'_>,
    metadata: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let period = spec.get("terminationGracePeriodSeconds");
    if !period.is_set() {
        errors.push(period.required(""));
    }
    let pod = metadata.get("name");
    let volumes_of_spec = spec.get("volumes");
    let volumes = &volumes::volumes(&volumes_of_spec, pod.text(), options, errors);
    claims::resource_claims(&spec.get("resourceClaims"), metadata, errors);
    let claims = &claims::claim_names(spec);
    let around = PodContext { spec, volumes, claims, host_users: network::shares_users(spec), options };
    containers::containers(&around, errors);
    containers::init_containers(&around, errors);
    containers::ephemeral_containers(&around, errors);
    resources::pod_resources(spec, claims, options, errors);
    containers::host_network_ports(spec, options, errors);
    required_enum(&spec.get("restartPolicy"), &["Always", "OnFailure", "Never"], errors);
    required_enum(
        &spec.get("dnsPolicy"),
        &["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"],
        errors,
    );
    labels(&spec.get("nodeSelector"), errors);
    security::pod_security(spec, options, errors);
    scheduling::affinity(&spec.get("affinity"), options, errors);
    network::dns_config(spec, options, errors);
    gates(spec, errors);
    scheduling::spread_constraints(&spec.get("topologySpreadConstraints"), options, errors);
    security::host_process(spec, options, errors);
    network::user_namespace(spec, options, errors);
    network::hostname_override(spec, errors);
    simple_fields(spec, options, errors);
    security::operating_system(spec, errors);
    scheduling_group(&spec.get("schedulingGroup"), errors);
    containers::env_files(spec, errors);
}

/// Upstream: core.validateSchedulingGroup
fn scheduling_group(group: &FieldValue<'_>, errors: &mut ErrorList) {
    let name = group.get("podGroupName");
    if name.is_set() {
        matches_rule(&name, names::dns1123_subdomain, errors);
    } else if group.is_set() {
        errors.push(name.invalid("must specify one of: `podGroupName`"));
    }
}

/// Readiness gates and scheduling gates.
///
/// Upstream: core.validateReadinessGates, core.validateSchedulingGates
fn gates(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    for gate in spec.get("readinessGates").items() {
        matches_rule(&gate.get("conditionType"), names::qualified_name, errors);
    }
    let gates = spec.get("schedulingGates");
    let mut seen = Lookup::new();
    for (gate, value) in gates.items().zip(gates.list()) {
        // kube-apiserver reports the gate, not its name.
        let gate = gate.with_value(&value["name"]);
        matches_rule(&gate, names::qualified_name, errors);
        if !seen.add(value.text_at(&["name"])) {
            errors.push(gate.duplicate());
        }
    }
}

/// Names, numbers and enums.
///
/// Upstream: core.ValidateRuntimeClassName, core.ValidatePreemptionPolicy
fn simple_fields(spec: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    const SECONDS_MAX: i64 = i32::MAX as i64;
    optional_name(&spec.get("serviceAccountName"), names::dns1123_subdomain, errors);
    optional_name(&spec.get("nodeName"), names::dns1123_subdomain, errors);
    let deadline = spec.get("activeDeadlineSeconds");
    if deadline.is_set() && !(1..=SECONDS_MAX).contains(&deadline.int()) {
        errors.push(deadline.invalid(names::range_message(1, SECONDS_MAX)));
    }
    optional_name(&spec.get("hostname"), names::dns1123_label, errors);
    optional_name(&spec.get("subdomain"), names::dns1123_label, errors);
    tolerations(&spec.get("tolerations"), options, errors);
    network::host_aliases(&spec.get("hostAliases"), options, errors);
    optional_name(&spec.get("priorityClassName"), names::dns1123_subdomain, errors);
    let runtime = spec.get("runtimeClassName");
    if runtime.is_set() {
        matches_rule(&runtime, names::dns1123_subdomain, errors);
    }
    let preemption = spec.get("preemptionPolicy");
    if preemption.is_set() {
        required_enum(&preemption, &["PreemptLowerPriority", "Never"], errors);
    }
    let overhead = spec.get("overhead");
    if overhead.is_set() {
        resources::overhead(&overhead, options, errors);
    }
}
