//! Initial status of a pod, and fields that status updates keep.

use super::set_member;
use crate::cells::{count_at, is_set, non_null_at};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{definition, items_mut, set};
use crate::quality_of_service::quality_of_service;
use crate::strategy::gated_fields::{GatedFields, drop_gated, drop_gated_below, gated};
use pintle_meta::{UngatedChange, Value};
use std::collections::{HashMap, VecDeque};

const CONDITIONS: [&str; 2] = ["status", "conditions"];

/// Fields of the status that tell which resource claims the pod has.
const CLAIM_FIELDS: [&str; 3] =
    ["resourceClaimStatuses", "extendedResourceClaimStatus", "nodeAllocatableResourceClaimStatuses"];

/// Upstream: pod.dropDisabledPodStatusFields
const FIELDS: [GatedFields; 8] = [
    gated(Gate::CSIVolumeHealth, &["volumeHealth"]),
    gated(Gate::DRAExtendedResource, &["extendedResourceClaimStatus"]),
    gated(Gate::DRANodeAllocatableResources, &["nodeAllocatableResourceClaimStatuses"]),
    gated(
        Gate::ImageVolumeWithDigest,
        &["containerStatuses|initContainerStatuses|ephemeralContainerStatuses.*.volumeMounts.*.volumeStatus"],
    ),
    gated(Gate::InPlacePodLevelResourcesVerticalScaling, &["resources|allocatedResources"]),
    gated(Gate::PodObservedGenerationTracking, &["observedGeneration", "conditions.*.observedGeneration"]),
    gated(
        Gate::ResourceHealthStatus,
        &["containerStatuses|initContainerStatuses|ephemeralContainerStatuses.*.allocatedResourcesStatus"],
    ),
    gated(
        Gate::ResourceHealthStatusMessage,
        &["containerStatuses|initContainerStatuses|ephemeralContainerStatuses.*.\
           allocatedResourcesStatus.*.resources.*.message"],
    ),
];

/// Fields that are kept if the old spec uses their feature.
const FIELDS_KEPT_BY_SPEC: [GatedFields; 3] = [
    gated(Gate::DynamicResourceAllocation, &["status.resourceClaimStatuses"])
        .kept_by(&["spec.resourceClaims"]),
    gated(
        Gate::InPlacePodVerticalScaling,
        &["status.containerStatuses|initContainerStatuses|ephemeralContainerStatuses.*.\
           resources|allocatedResources"],
    )
    .kept_by(&["spec.containers|initContainers.*.resizePolicy"]),
    gated(
        Gate::SupplementalGroupsPolicy,
        &["status.containerStatuses|initContainerStatuses|ephemeralContainerStatuses.*.user"],
    )
    .kept_by(&["spec.securityContext.supplementalGroupsPolicy"]),
];

/// A new pod is Pending. Scheduling gates add a condition. Before 1.37, the quality of service class of the request is
/// kept.
pub(super) fn set_initial(pod: &mut Value, gates: FeatureGates) {
    let requested_class = pod.text_at(&["status", "qosClass"]);
    let is_computed = requested_class.is_empty() || UngatedChange::QosClassOfRequestIsIgnored.applies(gates);
    let qos_class = if is_computed { quality_of_service(pod, gates) } else { requested_class };
    let status = Value::from([("phase", "Pending".into()), ("qosClass", qos_class.into())]);
    set_member(pod, &["status"], status);

    if !pod.items_at(&["spec", "schedulingGates"]).is_empty() {
        let condition = Value::from([
            ("type", "PodScheduled".into()),
            ("status", "False".into()),
            ("lastProbeTime", Value::Null),
            ("lastTransitionTime", pod["metadata"]["creationTimestamp"].clone()),
            ("reason", "SchedulingGated".into()),
            ("message", "Scheduling is blocked due to non-empty scheduling gates".into()),
        ]);
        set_member(pod, &CONDITIONS, [condition].into_iter().collect::<Value>());
    }
}

/// The quality of service class, the observed generation and the claims are kept: old kubelets do not send them.
pub(super) fn keep_unsent_fields(pod: &mut Value, old: &Value, gates: FeatureGates) {
    let qos_class = old.text_at(&["status", "qosClass"]);
    if pod.text_at(&["status", "qosClass"]).is_empty() && !qos_class.is_empty() {
        set_member(pod, &["status", "qosClass"], qos_class);
    }

    let observed_generation = count_at(old, &["status", "observedGeneration"]);
    if observed_generation != 0 && count_at(pod, &["status", "observedGeneration"]) == 0 {
        set_member(pod, &["status", "observedGeneration"], observed_generation);
    }

    preserve_condition_generations(pod, old);
    if UngatedChange::PodStatusKeepsUnsentClaims.applies(gates) {
        keep_unsent_claims(pod, old);
    }
}

/// An empty list counts as sent, and clears the old one.
fn keep_unsent_claims(pod: &mut Value, old: &Value) {
    for name in CLAIM_FIELDS {
        let path = ["status", name];
        if let Some(old_value) = non_null_at(old, &path)
            && !is_set(pod, &path)
        {
            set_member(pod, &path, old_value.clone());
        }
    }
}

/// Drops fields whose feature gates are off, unless the old pod uses their feature.
pub(super) fn drop_disabled(pod: &mut Value, old: &Value, gates: FeatureGates) {
    drop_gated_below(&["status"], &FIELDS, pod, Some(old), gates);
    drop_gated(&FIELDS_KEPT_BY_SPEC, pod, Some(old), gates);
}

/// Conditions without an observed generation get that of the old conditions of their type, in order.
fn preserve_condition_generations(pod: &mut Value, old: &Value) {
    const GENERATION: &str = "observedGeneration";
    let old = old.items_at(&CONDITIONS);
    let has_generation = |condition: &Value| count_at(condition, &[GENERATION]) != 0;
    if !old.iter().any(has_generation) || pod.items_at(&CONDITIONS).iter().all(has_generation) {
        return;
    }

    let mut old_generations: HashMap<&str, VecDeque<i64>> = HashMap::new();
    for condition in old {
        let generations = old_generations.entry(condition.text_at(&["type"])).or_default();
        generations.push_back(count_at(condition, &[GENERATION]));
    }

    let ty = definition("io.k8s.api.core.v1.PodCondition");
    for condition in items_mut(pod, &CONDITIONS) {
        let generations = old_generations.get_mut(condition.text_at(&["type"]));
        let generation = generations.and_then(VecDeque::pop_front).unwrap_or_default();
        if generation != 0 && count_at(condition, &[GENERATION]) == 0 {
            set(ty, condition, GENERATION, generation);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog_of;
    use crate::feature_gates::gates_of;
    use pintle_meta::KubernetesVersion;
    use pintle_meta::value::parse;
    use pintle_schema::decode;

    #[test]
    fn new_pod_is_pending() {
        let mut pod = parse(
            br#"{"metadata":{"creationTimestamp":"t"},"spec":{"containers":[{}],"schedulingGates":[{"name":"g"}]}}"#,
        )
        .unwrap();

        set_initial(&mut pod, FeatureGates::default());
        assert_eq!(
            pod["status"],
            parse(
                br#"{"phase":"Pending","qosClass":"BestEffort","conditions":[{"type":"PodScheduled","status":"False",
                    "lastProbeTime":null,"lastTransitionTime":"t","reason":"SchedulingGated",
                    "message":"Scheduling is blocked due to non-empty scheduling gates"}]}"#
            )
            .unwrap()
        );
    }

    #[test]
    fn create_keeps_quality_of_service_class() {
        let mut pod =
            parse(br#"{"spec":{"containers":[{}]},"status":{"qosClass":"Guaranteed","hostIP":"1.1.1.1"}}"#)
                .unwrap();
        set_initial(&mut pod, FeatureGates::default());
        assert_eq!(pod["status"], parse(br#"{"phase":"Pending","qosClass":"Guaranteed"}"#).unwrap());
    }

    #[test]
    fn status_update_keeps_fields_of_newer_versions() {
        let old = parse(
            br#"{"status":{"qosClass":"Burstable","observedGeneration":2,"conditions":[{"type":"a","observedGeneration":1},{"type":"a","observedGeneration":2}]}}"#,
        )
        .unwrap();
        let mut pod = parse(
            br#"{"status":{"conditions":[{"type":"a"},{"type":"a","observedGeneration":3},{"type":"b"}]}}"#,
        )
        .unwrap();

        keep_unsent_fields(&mut pod, &old, FeatureGates::default());
        assert_eq!(
            pod["status"],
            parse(
                br#"{"qosClass":"Burstable","observedGeneration":2,"conditions":[{"type":"a","observedGeneration":1},{"type":"a","observedGeneration":3},{"type":"b"}]}"#
            )
            .unwrap()
        );
    }

    #[test]
    fn status_update_keeps_omitted_claims_and_clears_empty_ones() {
        let claim_count = |sent: &str, minor: u8| {
            let old = parse(br#"{"status":{"resourceClaimStatuses":[{"name":"a"}]}}"#).unwrap();
            let ty = catalog_of(KubernetesVersion::new(minor)).definition("io.k8s.api.core.v1.Pod").unwrap();
            let mut pod = decode::value(parse(sent.as_bytes()).unwrap(), ty).unwrap().value;
            keep_unsent_fields(&mut pod, &old, gates_of(minor));
            pod.items_at(&["status", "resourceClaimStatuses"]).len()
        };

        assert_eq!(claim_count(r#"{"status":{}}"#, 36), 0);
        assert_eq!(claim_count(r#"{"status":{}}"#, 37), 1);
        assert_eq!(claim_count(r#"{"status":{"resourceClaimStatuses":[]}}"#, 37), 0);
    }
}
