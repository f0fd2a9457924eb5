//! Pod specs in pods and pod templates.
//!
//! ```text
//! template --> annotations, pod spec, profiles in both
//! pod spec --> volumes --> containers, which mount them --> the rest of the spec, field by field
//! ```

mod annotations;
mod claims;
mod containers;
mod eviction_responders;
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

pub(super) use annotations::validate_pod_specific_annotations;
pub(crate) use containers::uses_restart_rules;
pub(super) use containers::validate_container_only_for_pod;
pub(super) use options::PodOptions;
pub(super) use printed::with_host_in_context;
pub(super) use resources::{
    is_extended, is_huge_page, is_native, is_overcommit_allowed, validate_container_resource_name,
    validate_overhead, validate_resource_name, validate_resource_quantity_value,
};
pub(super) use scheduling::{validate_node_selector, validate_taint_effect, validate_tolerations};
pub(super) use security::validate_profiles_match;
pub(super) use steps::{required, required_name, validate_id};
pub(super) use volumes::{
    is_iscsi_name, validate_csi_driver_name, validate_path_no_backsteps, validate_shared_source,
    validate_template_object_meta,
};
pub(super) use warnings::{pod_warnings, warnings_for_pod_template};

use containers::PodContext;
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{self, ErrorList, FieldValue, validate_labels};
use steps::{matches_rule, optional_name, required_enum};

/// Metadata and spec of a pod template.
///
/// Upstream: core.ValidatePodTemplateSpec
pub(super) fn validate_pod_template_spec(
    template: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let metadata = template.get("metadata");
    let pod_spec = template.get("spec");

    // kube-apiserver reports these two paths without `metadata`.
    let pod_annotations = metadata.get("annotations");
    let error_path = template.error_path("annotations");
    let pod_annotations = pod_annotations.reported_at(&error_path);
    validate_labels(&metadata.get("labels").reported_at(&template.error_path("labels")), errors);
    validation::validate_annotations(&pod_annotations, errors);
    validate_pod_specific_annotations(&pod_annotations, &pod_spec, options, errors);

    // The pods of a template have other metadata: their names are not known yet.
    validate_pod_spec(&pod_spec, &metadata.with_value(&Value::Null), options, errors);
    validate_profiles_match(&metadata, &pod_spec, errors);

    let ephemeral = pod_spec.get("ephemeralContainers");
    if !ephemeral.is_empty() {
        errors.push(ephemeral.forbidden("ephemeral containers not allowed in pod template"));
    }
}

/// Pod spec; `metadata` is that of the pod.
///
/// Upstream: core.ValidatePodSpec, core.validateRestartPolicy, core.validateDNSPolicy
pub(super) fn validate_pod_spec(
    spec: &FieldValue<'_>,
    metadata: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let grace_period = spec.get("terminationGracePeriodSeconds");
    if !grace_period.is_set() {
        errors.push(grace_period.required(""));
    }

    let pod_name = metadata.get("name");
    let volume_list = spec.get("volumes");
    let volumes = &volumes::validate_volumes(&volume_list, pod_name.text(), options, errors);
    claims::validate_pod_resource_claims(&spec.get("resourceClaims"), metadata, errors);
    let claims = &claims::gather_pod_resource_claim_names(spec);

    let context = PodContext { spec, volumes, claims, host_users: network::has_host_users(spec), options };
    containers::validate_containers(&context, errors);
    containers::validate_init_containers(&context, errors);
    containers::validate_ephemeral_containers(&context, errors);

    resources::validate_pod_resources(spec, claims, options, errors);
    containers::validate_pod_host_network_deps(spec, options, errors);

    required_enum(&spec.get("restartPolicy"), &["Always", "OnFailure", "Never"], errors);
    required_enum(
        &spec.get("dnsPolicy"),
        &["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"],
        errors,
    );

    validate_labels(&spec.get("nodeSelector"), errors);
    security::validate_pod_spec_security_context(spec, options, errors);
    scheduling::validate_affinity(&spec.get("affinity"), options, errors);
    network::validate_pod_dns_config(spec, options, errors);
    validate_gates(spec, errors);
    scheduling::validate_topology_spread_constraints(&spec.get("topologySpreadConstraints"), options, errors);

    security::validate_windows_host_process_pod(spec, options, errors);
    network::validate_host_users(spec, options, errors);
    network::validate_pod_host_name(spec, errors);
    validate_simple_fields(spec, options, errors);

    security::validate_os(spec, options.gates, errors);
    validate_scheduling_group(&spec.get("schedulingGroup"), errors);
    eviction_responders::validate_eviction_responders(spec, errors);
    containers::validate_file_key_ref_volumes(spec, errors);
}

/// Upstream: core.validateSchedulingGroup
fn validate_scheduling_group(group: &FieldValue<'_>, errors: &mut ErrorList) {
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
fn validate_gates(spec: &FieldValue<'_>, errors: &mut ErrorList) {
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
fn validate_simple_fields(spec: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    const SECONDS_MAX: i64 = i32::MAX as i64;

    optional_name(&spec.get("serviceAccountName"), names::dns1123_subdomain, errors);
    optional_name(&spec.get("nodeName"), names::dns1123_subdomain, errors);

    let deadline = spec.get("activeDeadlineSeconds");
    if deadline.is_set() && !(1..=SECONDS_MAX).contains(&deadline.int()) {
        errors.push(deadline.invalid(names::range_message(1, SECONDS_MAX)));
    }

    optional_name(&spec.get("hostname"), names::dns1123_label, errors);
    optional_name(&spec.get("subdomain"), names::dns1123_label, errors);
    validate_tolerations(&spec.get("tolerations"), options, errors);
    network::validate_host_aliases(&spec.get("hostAliases"), options, errors);
    optional_name(&spec.get("priorityClassName"), names::dns1123_subdomain, errors);

    let runtime_class = spec.get("runtimeClassName");
    if runtime_class.is_set() {
        matches_rule(&runtime_class, names::dns1123_subdomain, errors);
    }

    let preemption_policy = spec.get("preemptionPolicy");
    if preemption_policy.is_set() {
        required_enum(&preemption_policy, &["PreemptLowerPriority", "Never"], errors);
    }

    let overhead = spec.get("overhead");
    if overhead.is_set() {
        resources::validate_overhead(&overhead, options, errors);
    }
}
