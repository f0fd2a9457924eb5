//! Status of a pod.

mod claims;

use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::addresses::{ip_warning, validate_legacy_ip};
use crate::validation::core::volume_health::validate_pod_volume_health;
use crate::validation::pod::{uses_restart_rules, validate_id};
use pintle_meta::net::{is_ipv6, parse_ip};
use pintle_meta::{FieldError, FieldErrorKind, UngatedChange, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, validate_immutable_field};

/// Lists of container statuses, each with the list of the spec that it belongs to.
const STATUSES: [(&str, &str); 3] = [
    ("containerStatuses", "containers"),
    ("initContainerStatuses", "initContainers"),
    ("ephemeralContainerStatuses", "ephemeralContainers"),
];

/// Containers in these lists of a pod spec by name. Of duplicate names the first one counts.
fn containers_by_name<'a>(spec: &'a Value, lists: &[&str]) -> Lookup<&'a str, &'a Value> {
    let mut containers = Lookup::new();
    for list in lists {
        for container in spec.items_at(&[list]) {
            containers.insert(container.text_at(&["name"]), container);
        }
    }
    containers
}

/// Validates an update of the status of the pod `old`.
///
/// Upstream: core.ValidatePodStatusUpdate
pub(super) fn validate_pod_status_update(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let status = pod.get("status");
    let old_status = old.get("status");

    validate_pod_conditions(&status.get("conditions"), errors);
    validate_node_names(pod, old, gates, errors);
    validate_observed_generation(&status.get("observedGeneration"), errors);
    validate_immutable_field(&status.get("qosClass"), &old_status.get("qosClass"), errors);
    validate_container_state_transitions(&status, &old_status, &old.get("spec"), gates, errors);

    let spec = pod.get("spec");
    claims::validate_pod_resource_claim_statuses(&status.get("resourceClaimStatuses"), &spec, errors);
    claims::validate_pod_extended_resource_claim_status(
        &status.get("extendedResourceClaimStatus"),
        &spec,
        errors,
    );
    claims::validate_node_allocatable_resource_claim_status(&status, &spec, gates, errors);
    validate_pod_volume_health(&status.get("volumeHealth"), &spec, errors);

    validate_pod_ips(&status, &old_status, gates, errors);
    validate_host_ips(&status, &old_status, gates, errors);

    validate_container_status_users(&status, &spec, gates, errors);
    claims::validate_allocated_resources_status(&status, &spec, gates, errors);
    if gates.is_enabled(Gate::ImageVolumeWithDigest) {
        validate_volume_statuses(&status, errors);
    }
}

/// Upstream: core.validateVolumeStatus, core.validateImageVolumeStatus
fn validate_volume_statuses(status: &FieldValue<'_>, errors: &mut ErrorList) {
    for (statuses, _) in STATUSES {
        for container in status.get(statuses).items() {
            for mount in container.get("volumeMounts").items() {
                validate_image_volume_status(&mount.get("volumeStatus"), errors);
            }
        }
    }
}

fn validate_image_volume_status(volume: &FieldValue<'_>, errors: &mut ErrorList) {
    const REFERENCE_MAX: usize = 256;

    // kube-apiserver reports the Go name of the type.
    let error_path = volume.error_path("imageVolumeStatus.imageRef");
    let reference = volume.get("image.imageRef").text();
    if volume.get("image").is_set() && reference.is_empty() {
        errors.push(error_path.required("imageRef must not be empty"));
    } else if reference.len() > REFERENCE_MAX {
        errors.push(error_path.too_long(REFERENCE_MAX));
    }
}

/// Warnings about addresses that are not canonical.
pub(super) fn warnings(pod: &FieldValue<'_>) -> Vec<String> {
    address_warnings(&pod.get("status"))
}

/// Upstream: core.validatePodConditions
fn validate_pod_conditions(conditions: &FieldValue<'_>, errors: &mut ErrorList) {
    for condition in conditions.items() {
        validate_observed_generation(&condition.get("observedGeneration"), errors);

        let condition_type = condition.get("type");
        if !matches!(condition_type.text(), "PodScheduled" | "Ready" | "Initialized") {
            // kube-apiserver reports the Go name of the field.
            let error_path = condition.error_path("Type");
            let messages = names::qualified_name(condition_type.text());
            errors.extend(error_path.with_value(condition_type.value()).each_invalid(messages));
        }
    }
}

fn validate_observed_generation(generation: &FieldValue<'_>, errors: &mut ErrorList) {
    if generation.int() < 0 {
        errors.push(generation.invalid("must be a non-negative integer"));
    }
}

/// `nodeName` is immutable here; `nominatedNodeName` can be set while the pod is not bound.
fn validate_node_names(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let old_node_name = old.get("spec.nodeName");
    if pod.get("spec.nodeName").text() != old_node_name.text() {
        errors.push(pod.get("status").error_path("nodeName").forbidden("may not be changed directly"));
    }

    let nominated = pod.get("status.nominatedNodeName");
    if nominated.text().is_empty() || nominated.text() == old.get("status.nominatedNodeName").text() {
        return;
    }

    errors.extend(nominated.each_invalid(names::dns1123_subdomain(nominated.text())));
    if !old_node_name.text().is_empty() && gates.is_enabled(Gate::ClearingNominatedNodeNameAfterBinding) {
        errors.push(nominated.forbidden("may not be set on pods that are already bound to a node"));
    }
}

/// `podIPs`. Like `hostIPs`, it has at most one address of each IP family.
///
/// Upstream: core.validatePodIPs
fn validate_pod_ips(
    status: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    validate_ips(&status.get("podIPs"), &old.get("podIPs"), gates, errors);
}

/// The first address equals `hostIP`.
///
/// Upstream: core.validateHostIPs
fn validate_host_ips(
    status: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let host_ips = status.get("hostIPs");
    if host_ips.is_empty() {
        return;
    }

    let first = host_ips.item(0);
    let address = first.get("ip");
    if address.text() != status.get("hostIP").text() {
        errors.push(address.invalid("must be equal to `hostIP`"));
    }

    validate_ips(&host_ips, &old.get("hostIPs"), gates, errors);
}

/// Warnings about addresses that are not canonical.
fn address_warnings(status: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    for list in ["podIPs", "hostIPs"] {
        warnings.extend(status.get(list).items().filter_map(|item| ip_warning(&item.get("ip"))));
    }
    warnings
}

fn validate_ips(ips: &FieldValue<'_>, old: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    let valid_old_ips = Lookup::of(old.list().iter().map(|item| item.text_at(&["ip"])));
    for item in ips.items() {
        // kube-apiserver reports the item, not its `ip`.
        validate_legacy_ip(&item.with_value(&item.value()["ip"]), &valid_old_ips, gates, errors);
    }

    if ips.len() > 1 {
        validate_dual_stack(ips, errors);
    }
}

fn validate_dual_stack(ips: &FieldValue<'_>, errors: &mut ErrorList) {
    let texts = || ips.list().iter().map(|item| item.text_at(&["ip"]));
    if let Some((index, invalid)) = texts().enumerate().find(|(_, text)| parse_ip(text).is_none()) {
        let detail = format!("failed to check for dual stack with error:invalid IP[{index}]: {invalid}");
        errors.push(FieldError::new(FieldErrorKind::Internal, ips.path(), detail));
    }

    let count = |ipv6: bool| texts().filter(|text| parse_ip(text).is_some() && is_ipv6(text) == ipv6).count();
    let is_dual_stack = count(true) == 1 && count(false) == 1;
    if !is_dual_stack || ips.len() > 2 {
        errors.push(ips.invalid("may specify no more than one IP for each IP family"));
    }
}

/// Containers that were terminated in the status `old`. `spec` is the spec of the pod. They run again only if their
/// restart policy allows it.
///
/// Upstream: core.ValidateContainerStateTransition, core.ValidateInitContainerStateTransition
/// Upstream: core.ValidateEphemeralContainerStateTransition
fn validate_container_state_transitions(
    status: &FieldValue<'_>,
    old: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    for (statuses, list) in STATUSES {
        let new_statuses = status.get(statuses);
        let old_statuses = old.get(statuses);

        // Lists without a terminated container do not need these.
        let mut lookups = None;
        for (index, old_status) in old_statuses.list().iter().enumerate() {
            let Some(terminated) = termination(old_status) else { continue };
            let (running, restarts) = lookups
                .get_or_insert_with(|| (not_terminated(&new_statuses), RestartRules::of(spec, list, gates)));

            let name = old_status.text_at(&["name"]);
            let exit_code = terminated["exitCode"].as_int().unwrap_or_default();
            if running.has(name) && !restarts.allow(name, exit_code) {
                // kube-apiserver reports the index in the old list.
                let detail = "may not be transitioned to non-terminated state";
                errors.push(new_statuses.item(index).get("state").forbidden(detail));
            }
        }
    }
}

/// State of a terminated container.
fn termination(status: &Value) -> Option<&Value> {
    status.at(&["state", "terminated"]).filter(|state| !state.is_null())
}

/// Names of containers that are not terminated.
fn not_terminated<'a>(statuses: &FieldValue<'a>) -> Lookup<&'a str> {
    let running = statuses.list().iter().filter(|status| termination(status).is_none());
    Lookup::of(running.map(|status| status.text_at(&["name"])))
}

/// Restart policies of the containers in a list.
struct RestartRules<'a> {
    /// A rule restarts all containers.
    restarts_all: bool,
    policy: &'a str,
    /// The policy of the pod also applies to containers that its spec lacks.
    covers_unknown: bool,
    /// The policy of the pod allows a restart, whatever that of the container says.
    overrides_container: bool,
    /// Containers by name.
    containers: Lookup<&'a str, &'a Value>,
}

impl<'a> RestartRules<'a> {
    fn of(spec: &FieldValue<'a>, list: &str, gates: FeatureGates) -> RestartRules<'a> {
        if list == "ephemeralContainers" {
            return RestartRules {
                restarts_all: false,
                policy: "Never",
                covers_unknown: false,
                overrides_container: false,
                containers: Lookup::new(),
            };
        }

        let lists = ["containers", "initContainers"].map(|list| spec.value().items_at(&[list]));
        let mut containers_of_pod = lists.into_iter().flatten();
        let restarts_all = |rule: &Value| rule.text_at(&["action"]) == "RestartAllContainers";
        RestartRules {
            restarts_all: containers_of_pod
                .any(|container| restart_rules(container).iter().any(restarts_all)),
            policy: spec.value().text_at(&["restartPolicy"]),
            covers_unknown: !gates.is_enabled(Gate::ContainerRestartRules)
                && !uses_restart_rules(spec.value()),
            overrides_container: list == "initContainers"
                && !UngatedChange::InitContainerPolicyForbidsRestart.applies(gates),
            containers: containers_by_name(spec.value(), &[list]),
        }
    }

    /// Whether the container restarts after it exited with `code`: by its rules, its own policy or that of the pod.
    fn allow(&self, name: &str, code: i64) -> bool {
        let container = match self.containers.get(name) {
            Some(container) => container,
            None if self.covers_unknown => &Value::Null,
            None => return self.restarts_all,
        };
        if self.restarts_all {
            return true;
        }

        let container_policy = container.text_at(&["restartPolicy"]);
        let has_policy = !container_policy.is_empty();
        if has_policy && restart_rules(container).iter().any(|rule| matches_exit_code(rule, code)) {
            return true;
        }

        let policy = if has_policy { container_policy } else { self.policy };
        let restarts_by = |policy: &str| match policy {
            "OnFailure" => code != 0,
            "Never" => false,
            _ => true,
        };
        restarts_by(policy) || (self.overrides_container && restarts_by(self.policy))
    }
}

fn restart_rules(container: &Value) -> &[Value] {
    container.items_at(&["restartPolicyRules"])
}

/// Whether the rule matches this exit code.
fn matches_exit_code(rule: &Value, code: i64) -> bool {
    let codes = &rule["exitCodes"];
    let is_in = codes.items_at(&["values"]).contains(&Value::Int(code));
    match codes.text_at(&["operator"]) {
        "In" => is_in,
        "NotIn" => !is_in,
        _ => false,
    }
}

/// The users of all containers.
///
/// Upstream: core.validateContainerStatusUsers, core.validateLinuxContainerUser
fn validate_container_status_users(
    status: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let os = spec.get("os.name").text();
    for (statuses, _) in STATUSES {
        for container_status in status.get(statuses).items() {
            let user = container_status.get("user");
            let linux = user.get("linux");
            if !linux.is_set() {
                continue;
            }

            match os {
                "windows" => errors.push(linux.forbidden("cannot be set for a windows pod")),
                "" | "linux" => {
                    validate_uid(&linux.get("uid"), gates, errors);
                    validate_id(&linux.get("gid"), errors);
                    linux.get("supplementalGroups").items().for_each(|group| validate_id(&group, errors));
                }
                _ => {}
            }
        }
    }
}

/// An image can have any user id of Linux, also one that a pod spec can't ask for.
fn validate_uid(uid: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    const MAX: i64 = u32::MAX as i64;

    if !UngatedChange::ContainerStatusHasAnyLinuxUid.applies(gates) {
        validate_id(uid, errors);
    } else if !(0..=MAX).contains(&uid.int()) {
        errors.push(uid.invalid(names::range_message(0, MAX)));
    }
}
