//! Usage and scopes of pods. Upstream: core.podEvaluator

use super::devices::IMPLICIT_PREFIX;
use super::{Scope, count};
use crate::amounts::{
    ResourceList, add_resource_list, aggregate, is_pod_level_resources_set, is_supported_pod_level_resource,
    max_resource_list, quantities,
};
use crate::feature_gates::{FeatureGates, Gate};
use crate::quality_of_service::quality_of_service;
use pintle_meta::time::Time;
use pintle_meta::{Object, Str, UngatedChange, Value};
use std::collections::{BTreeSet, HashMap};

/// Resources that have a request and a limit in quotas.
const COMPUTE: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];
/// Names that each container must have a value for if a quota limits them, sorted.
const REQUIRED: [&str; 6] =
    ["cpu", "limits.cpu", "limits.memory", "memory", "requests.cpu", "requests.memory"];

/// Statuses of the containers of a pod, by name.
type Statuses<'a> = HashMap<&'a str, &'a Value>;

pub(super) fn measures(name: &str, gates: FeatureGates) -> bool {
    match (name.strip_prefix("requests."), name.strip_prefix("limits.")) {
        (Some(requested), _) => {
            is_standard(requested) || is_extended_resource_name_for_quota(requested, gates)
        }
        (_, Some(limited)) => COMPUTE.contains(&limited),
        _ => name == "pods" || is_standard(name),
    }
}

fn is_standard(name: &str) -> bool {
    COMPUTE.contains(&name) || name.starts_with("hugepages-")
}

fn is_extended_resource_name_for_quota(name: &str, gates: FeatureGates) -> bool {
    if name.starts_with(IMPLICIT_PREFIX) {
        return UngatedChange::QuotaCountsImplicitDeviceResources.applies(gates);
    }
    name.contains('/') && !name.contains("kubernetes.io/")
}

/// Upstream: core.PodUsageFunc
pub(super) fn usage(pod: &Value, now_unix_seconds: i64, gates: FeatureGates) -> ResourceList {
    if has_ended(pod, now_unix_seconds) {
        return ResourceList::new();
    }

    let mut requests = effective(pod, "requests", gates);
    let mut limits = effective(pod, "limits", gates);

    let mut overhead = quantities(&pod["spec"]["overhead"]);
    add_resource_list(&mut requests, &overhead);
    // A resource without a limit stays unlimited.
    overhead.retain(|name, _| limits.get(name).is_some_and(|limit| !limit.is_zero()));
    add_resource_list(&mut limits, &overhead);

    let mut usage = pod_compute_usage(requests, limits, gates);
    usage.insert("pods".into(), count(1));
    usage
}

/// Whether the pod has finished, or its node has failed to stop it in time. Upstream: core.QuotaV1Pod
fn has_ended(pod: &Value, now_unix_seconds: i64) -> bool {
    let is_terminal = matches!(pod.text_at(&["status", "phase"]), "Failed" | "Succeeded");

    let deletion_time = pod.deletion_timestamp().and_then(|text| Time::parse(text).ok());
    let grace_period = pod.deletion_grace_period_seconds();
    let deadline = deletion_time.zip(grace_period).map(|(time, grace)| time.unix().saturating_add(grace));

    is_terminal || deadline.is_some_and(|deadline| now_unix_seconds > deadline)
}

/// Requests or limits of the whole pod. During a resize, the higher of the old and new values count.
/// Resources at the level of the pod count as its spec has them, whatever its status says.
///
/// Upstream: resource.PodRequests, resource.PodLimits
fn effective(pod: &Value, list: &str, gates: FeatureGates) -> ResourceList {
    let spec = &pod["spec"];
    let status = &pod["status"];
    let conditions = status.items_at(&["conditions"]);
    let pending = conditions.iter().find(|condition| condition.text_at(&["type"]) == "PodResizePending");
    let is_infeasible = pending.is_some_and(|condition| condition.text_at(&["reason"]) == "Infeasible");

    let statuses =
        ["containerStatuses", "initContainerStatuses"].into_iter().flat_map(|list| status.items_at(&[list]));
    let statuses: Statuses<'_> = statuses.map(|status| (status.text_at(&["name"]), status)).collect();

    let is_spec_only = statuses.is_empty() && !is_infeasible;
    let mut amounts = if is_spec_only || !gates.is_enabled(Gate::InPlacePodVerticalScaling) {
        crate::amounts::effective(spec, list)
    } else if UngatedChange::QuotaOfResizeIsHighestTotal.applies(gates) {
        highest_total(spec, list, &statuses, is_infeasible)
    } else {
        total_of_highest(spec, list, statuses, is_infeasible)
    };

    if gates.is_enabled(Gate::PodLevelResources) {
        let pod_level = quantities(&spec["resources"][list]);
        amounts.extend(pod_level.into_iter().filter(|(name, _)| is_supported_pod_level_resource(name)));
    }
    amounts
}

/// The highest of the totals that the containers desire, are allocated, and run with. So moving a resource from one
/// container to another costs nothing.
///
/// Upstream: resource.AggregateContainerRequests, resource.AggregateContainerLimits
fn highest_total(spec: &Value, list: &str, statuses: &Statuses<'_>, is_infeasible: bool) -> ResourceList {
    // For each container, the first of these paths that its status has.
    let total = |paths: &[&[&str]]| {
        aggregate(spec, |container| {
            let status = statuses.get(container.text_at(&["name"])).copied().unwrap_or(&Value::Null);
            let reported = paths.iter().filter_map(|path| status.at(path)).find(|amounts| !amounts.is_null());
            match reported {
                Some(amounts) => quantities(amounts),
                None if is_infeasible => ResourceList::new(),
                None => quantities(&container["resources"][list]),
            }
        })
    };
    let actuated: &[&str] = &["resources", list];
    let allocated: &[&str] = &["allocatedResources"];

    // What the containers desire counts only if the resize is feasible.
    let mut amounts = total(&[]);
    if list == "requests" {
        max_resource_list(&mut amounts, &total(&[actuated, allocated]));
        max_resource_list(&mut amounts, &total(&[allocated]));
    } else {
        max_resource_list(&mut amounts, &total(&[actuated]));
    }
    amounts
}

/// The total of the highest value of each container, as it counts before Kubernetes 1.37.
fn total_of_highest(
    spec: &Value,
    list: &str,
    mut statuses: Statuses<'_>,
    is_infeasible: bool,
) -> ResourceList {
    statuses.retain(|_, status| !status["resources"].is_null());
    for container in spec.items_at(&["initContainers"]) {
        if container.text_at(&["restartPolicy"]) != "Always" {
            statuses.remove(container.text_at(&["name"]));
        }
    }

    aggregate(spec, |container| {
        let desired = quantities(&container["resources"][list]);
        let Some(status) = statuses.get(container.text_at(&["name"])) else { return desired };

        let mut amounts = if is_infeasible { ResourceList::new() } else { desired };
        max_resource_list(&mut amounts, &quantities(&status["resources"][list]));
        if list == "requests" {
            max_resource_list(&mut amounts, &quantities(&status["allocatedResources"]));
        }
        amounts
    })
}

/// Upstream: core.podComputeUsageHelper
fn pod_compute_usage(requests: ResourceList, limits: ResourceList, gates: FeatureGates) -> ResourceList {
    let mut usage = ResourceList::new();
    for (name, quantity) in requests {
        if is_standard(&name) || is_extended_resource_name_for_quota(&name, gates) {
            usage.insert(format!("requests.{name}").into(), quantity.clone());
        }
        if is_standard(&name) {
            usage.insert(name, quantity);
        }
    }

    let limits = limits.into_iter().filter(|(name, _)| COMPUTE.contains(&name.as_str()));
    usage.extend(limits.map(|(name, quantity)| (Str::from(format!("limits.{name}")), quantity)));
    usage
}

/// Error for containers that lack a value for a limited resource. Upstream: core.podEvaluator.Constraints
pub(super) fn unspecified(pod: &Value, limited: &ResourceList, gates: FeatureGates) -> Option<String> {
    let spec = &pod["spec"];
    if is_pod_level_resources_set(spec) && gates.is_enabled(Gate::PodLevelResources) {
        return None;
    }

    let mut missing = Vec::new();
    for name in REQUIRED.into_iter().filter(|name| limited.contains_key(*name)) {
        let (list, resource) = name.split_once('.').unwrap_or(("requests", name));
        let containers = ["containers", "initContainers"].into_iter().flat_map(|list| spec.items_at(&[list]));
        let without = containers.filter(|container| container["resources"][list].get(resource).is_none());
        let names: BTreeSet<&str> = without.map(|container| container.text_at(&["name"])).collect();
        if !names.is_empty() {
            missing.push(format!("{name} for: {}", Vec::from_iter(names).join(",")));
        }
    }

    if missing.is_empty() { None } else { Some(format!("must specify {}", missing.join("; "))) }
}

pub(super) fn is_terminating(pod: &Value) -> bool {
    pod["spec"]["activeDeadlineSeconds"].as_int().is_some_and(|seconds| seconds >= 0)
}

pub(super) fn is_in_scope(scope: &Scope<'_>, pod: &Value, gates: FeatureGates) -> bool {
    let is_best_effort = || match pod.text_at(&["status", "qosClass"]) {
        "" => quality_of_service(pod, gates) == "BestEffort",
        class => class == "BestEffort",
    };

    match scope.name {
        "Terminating" => is_terminating(pod),
        "NotTerminating" => !is_terminating(pod),
        "BestEffort" => is_best_effort(),
        "NotBestEffort" => !is_best_effort(),
        "PriorityClass" => scope.selects(pod.text_at(&["spec", "priorityClassName"])),
        "CrossNamespacePodAffinity" => uses_cross_namespace_pod_affinity(pod),
        _ => false,
    }
}

fn uses_cross_namespace_pod_affinity(pod: &Value) -> bool {
    ["podAffinity", "podAntiAffinity"].into_iter().any(|kind| {
        let affinity = &pod["spec"]["affinity"][kind];
        let preferred = affinity.items_at(&["preferredDuringSchedulingIgnoredDuringExecution"]).iter();
        let required = affinity.items_at(&["requiredDuringSchedulingIgnoredDuringExecution"]).iter();
        let mut terms = required.chain(preferred.map(|weighted| &weighted["podAffinityTerm"]));
        terms.any(|term| !term.items_at(&["namespaces"]).is_empty() || !term["namespaceSelector"].is_null())
    })
}
