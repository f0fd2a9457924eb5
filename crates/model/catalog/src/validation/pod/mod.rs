//! Pod specs in pods and pod templates.
//!
//! ```text
//! template --> annotations, pod spec, profiles in both
//! pod spec --> volumes --> containers, which mount them --> the rest of the spec, field by field
//! ```

mod annotations;
mod containers;
mod network;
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
pub(super) use resources::{
    is_extended, is_huge_page, is_native, is_overcommit_allowed, validate_container_resource_name,
    validate_overhead, validate_resource_name, validate_resource_quantity_value,
};
pub(super) use scheduling::{validate_node_selector, validate_taint_effect, validate_tolerations};
pub(super) use security::validate_profiles_match;
pub(super) use steps::validate_id;
pub(super) use volumes::{
    is_iscsi_name, validate_csi_driver_name, validate_path_no_backsteps, validate_shared_source,
    validate_template_object_meta,
};
pub(super) use warnings::{pod_warnings, warnings_for_pod_template};

use super::field_rules::{matches_rule, optional_name, required_enum, required_name};
use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::declarative::Rule::{
    self, Custom, EachItem, Field, MaxItems, Minimum, Required, RequiredPointer, Unique,
};
use crate::validation::declarative::{validate_maximum, validate_rules};
use containers::PodContext;
use pintle_meta::{FieldError, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{self, ErrorList, FieldValue, ValidationContext, validate_labels};
use resources::Claims;
use std::cell::RefCell;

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
    validate_pod_resource_claims(&spec.get("resourceClaims"), metadata, errors);
    let claims = &gather_pod_resource_claim_names(spec);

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
    validate_workload_reference(&spec.try_get("workloadRef"), errors);
    validate_eviction_responders(spec, errors);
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

/// `workloadRef`, which only 1.35 has.
fn validate_workload_reference(reference: &FieldValue<'_>, errors: &mut ErrorList) {
    if !reference.is_set() {
        return;
    }

    matches_rule(&reference.get("name"), names::dns1123_subdomain, errors);
    matches_rule(&reference.get("podGroup"), names::dns1123_label, errors);
    let replica_key = reference.get("podGroupReplicaKey");
    if !replica_key.is_empty() {
        matches_rule(&replica_key, names::dns1123_label, errors);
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

/// Options of this write, and the old spec. An update may keep errors that the old spec has already (validation
/// ratcheting). The old spec is examined only if a rule fails, and once for each rule, so that valid objects cost
/// nothing.
#[derive(Clone, Debug, Default)]
pub(super) struct PodOptions<'a> {
    /// Privileged containers are allowed.
    pub(super) allows_privileged: bool,
    /// The spec belongs to a pod, not to a template.
    pub(super) is_pod: bool,
    /// Feature gates of the server.
    pub(super) gates: FeatureGates,
    old: Option<FieldValue<'a>>,
    /// Results of the checks of the old spec, by the address of the function.
    results: RefCell<Vec<(usize, bool)>>,
}

impl<'a> PodOptions<'a> {
    /// For a new spec, or for an update of the spec `old`.
    pub(super) fn new(ctx: &ValidationContext<'_>, old: Option<&FieldValue<'a>>) -> PodOptions<'a> {
        let allows_privileged = ctx.allow_privileged;
        PodOptions { allows_privileged, gates: ctx.gates, old: old.copied(), ..PodOptions::default() }
    }

    /// For the spec of a pod.
    pub(super) fn of_pod(self) -> PodOptions<'a> {
        PodOptions { is_pod: true, ..self }
    }

    /// Whether `predicate` is true of the old spec. Call it last: it may examine the whole spec.
    pub(super) fn old_matches(&self, predicate: fn(&FieldValue<'_>) -> bool) -> bool {
        self.check_old_once(predicate as usize, predicate)
    }

    /// Whether the spec may use a feature: its gate is on, or `is_in_use` is true of the old spec.
    pub(super) fn allows(&self, gate: Gate, is_in_use: fn(&FieldValue<'_>) -> bool) -> bool {
        self.gates.is_enabled(gate) || self.old_matches(is_in_use)
    }

    /// Whether `rule` fails for the old spec.
    pub(super) fn old_fails(&self, rule: fn(&FieldValue<'_>, &mut ErrorList)) -> bool {
        self.check_old_once(rule as usize, |old| {
            let mut errors = ErrorList::new();
            rule(old, &mut errors);
            !errors.is_empty()
        })
    }

    /// Caches the result by the `address` of the function. Functions with the same address are identical.
    fn check_old_once(&self, address: usize, check: impl FnOnce(&FieldValue<'_>) -> bool) -> bool {
        let Some(old) = &self.old else { return false };
        let cached = self.results.borrow().iter().find(|(other, _)| *other == address).copied();
        if let Some((_, result)) = cached {
            return result;
        }

        let result = check(old);
        self.results.borrow_mut().push((address, result));
        result
    }
}

const RESPONDERS: &[Rule] = &[MaxItems(10), Unique("name"), EachItem(RESPONDER)];
const RESPONDER: &[Rule] = &[
    Field("name", &[Required, Custom(validate_name)]),
    Field("priority", &[RequiredPointer, Minimum(0), Custom(validate_priority)]),
];

/// `evictionResponders` of a pod spec. New objects lose the field, but an update can change one that kube-apiserver has
/// stored.
///
/// See upstream: core/v1.Validate_EvictionResponder
fn validate_eviction_responders(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let responders = spec.get("evictionResponders");
    if responders.is_empty() {
        return;
    }

    let group = spec.get("schedulingGroup");
    if group.is_set() {
        errors.push(group.forbidden("may not be set when evictionResponders is set"));
    }
    validate_rules(&responders, None, RESPONDERS, errors);
}

fn validate_name(name: &FieldValue<'_>, errors: &mut ErrorList) {
    errors.extend(name.each_invalid(names::qualified_name(name.text())));

    let Some((domain, _)) = name.text().split_once('/') else {
        errors.push(name.invalid("must include a prefix (e.g. 'example.com/key')"));
        return;
    };
    let domain = format!(".{domain}");
    if domain.ends_with(".k8s.io") || domain.ends_with(".kubernetes.io") {
        errors.push(name.invalid("domain names *.k8s.io, *.kubernetes.io are reserved"));
    }
}

fn validate_priority(priority: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_maximum(priority, 100_000, errors);
    if (0..1000).contains(&priority.int()) {
        errors.push(priority.invalid("priorities 0-999 are reserved for responders with *.k8s.io suffix"));
    }
}

/// Annotation of mirror pods, which represent static pods of a kubelet.
const MIRROR: &str = "kubernetes.io/config.mirror";

/// Names that containers can refer to.
fn gather_pod_resource_claim_names<'a>(spec: &FieldValue<'a>) -> Claims<'a> {
    let names = spec.value().items_at(&["resourceClaims"]).iter().map(|claim| claim.text_at(&["name"]));
    Lookup::of(names.filter(|name| !name.is_empty()))
}

/// Resource claims with unique names; `metadata` is that of the pod.
///
/// Upstream: core.validatePodResourceClaims, core.validatePodResourceClaim
fn validate_pod_resource_claims(claims: &FieldValue<'_>, metadata: &FieldValue<'_>, errors: &mut ErrorList) {
    let is_mirror = !claims.is_empty() && metadata.get("annotations").key(MIRROR).is_set();
    let mut seen = Lookup::new();

    for (claim, value) in claims.items().zip(claims.list()) {
        if is_mirror {
            errors.push(FieldError::forbidden("", "static pods do not support resource claims"));
            continue;
        }

        let name = claim.get("name");
        if name.text().is_empty() || seen.add(value.text_at(&["name"])) {
            required_name(&name, names::dns1123_label, errors);
        } else {
            errors.push(name.duplicate());
        }

        let sources = ["resourceClaimName", "resourceClaimTemplateName"].map(|member| claim.get(member));
        match sources.iter().filter(|source| source.is_set()).count() {
            0 => errors
                .push(claim.invalid("must specify one of: `resourceClaimName`, `resourceClaimTemplateName`")),
            1 => {}
            _ => errors.push(claim.invalid(
                "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified",
            )),
        }
        for source in sources.iter().filter(|source| source.is_set()) {
            matches_rule(source, names::dns1123_subdomain, errors);
        }
    }
}

/// Before 1.37, kube-apiserver shows host namespaces as a part of the security context. The copies are printed only if
/// the line `printed` of PodSecurityContext names them, so the table of types decides for each version.
pub(crate) fn with_host_in_context(spec: &Value) -> Value {
    const MOVED: [(&str, &str); 5] = [
        ("hostNetwork", "HostNetwork"),
        ("hostPID", "HostPID"),
        ("hostIPC", "HostIPC"),
        ("shareProcessNamespace", "ShareProcessNamespace"),
        ("hostUsers", "HostUsers"),
    ];

    let mut result = spec.clone();
    for (member, go_name) in MOVED {
        let Some(value) = spec.get(member).filter(|value| !value.is_null()) else { continue };
        if let Some(context) = result.entry_at(&["securityContext"]).and_then(Value::as_map_mut) {
            context.insert(go_name, value.clone());
        }
    }
    result
}
