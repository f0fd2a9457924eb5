//! Fields of pod specs whose feature gates are off: they are dropped, unless the old object has them.

use super::gated_fields::{GatedFields, drop_gated_below, gated, has, remove};
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{at_mut, items_mut};
use crate::validation::uses_restart_rules;
use pintle_meta::Value;

/// Lists of containers of a pod spec.
const CONTAINERS: [&str; 3] = ["containers", "initContainers", "ephemeralContainers"];

/// Upstream: pod.dropDisabledFields
const FIELDS: [GatedFields; 7] = [
    gated(Gate::ClusterTrustBundleProjection, &["volumes.*.projected.sources.*.clusterTrustBundle"]),
    gated(Gate::EnvFiles, &["containers|initContainers|ephemeralContainers.*.env.*.valueFrom.fileKeyRef"]),
    gated(Gate::GenericWorkload, &["schedulingGroup"]),
    gated(Gate::HostnameOverride, &["hostnameOverride"]),
    gated(Gate::MatchLabelKeysInPodTopologySpread, &["topologySpreadConstraints.*.matchLabelKeys"]),
    gated(Gate::PodCertificateRequest, &["volumes.*.projected.sources.*.podCertificate"]),
    gated(Gate::PodLevelResources, &["resources"]).kept_by(&["resources.requests|limits.*"]),
];

const STOP_SIGNALS: GatedFields = gated(
    Gate::ContainerStopSignals,
    &["containers|initContainers|ephemeralContainers.*.lifecycle.stopSignal"],
);

const RESTART_RULES: &str =
    "containers|initContainers|ephemeralContainers.*.restartPolicy|restartPolicyRules";

/// Drops the fields from the pod spec at `path` of `object`, which replaces `old`.
pub(super) fn drop_disabled(object: &mut Value, old: Option<&Value>, path: &[&str], gates: FeatureGates) {
    drop_gated_below(path, &FIELDS, object, old, gates);

    let Some(spec) = object.at(path) else { return };
    let old = old.and_then(|old| old.at(path));
    let drops_signals = STOP_SIGNALS.drops_from(spec, old, gates);
    let drops_rules = !gates.is_enabled(Gate::ContainerRestartRules)
        && has(spec, RESTART_RULES)
        && !old.is_some_and(uses_restart_rules);

    if drops_signals && let Some(spec) = at_mut(object, path) {
        for list in CONTAINERS {
            items_mut(spec, &[list]).iter_mut().for_each(drop_stop_signal);
        }
    }
    if drops_rules && let Some(spec) = at_mut(object, path) {
        drop_restart_rules(spec);
    }
}

/// Also drops a lifecycle that has no other field.
fn drop_stop_signal(container: &mut Value) {
    let signal = container.take_at(&["lifecycle", "stopSignal"]);
    if signal.is_some() && container["lifecycle"].is_empty() {
        container.take_at(&["lifecycle"]);
    }
}

/// Sidecars keep their policy: they are older than the gate.
///
/// Upstream: pod.dropContainerRestartRules
fn drop_restart_rules(spec: &mut Value) {
    remove(spec, "containers|ephemeralContainers.*.restartPolicy|restartPolicyRules");
    for container in items_mut(spec, &["initContainers"]) {
        container.take_at(&["restartPolicyRules"]);
        if container.text_at(&["restartPolicy"]) != "Always" {
            container.take_at(&["restartPolicy"]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};

    const SPEC: &str = r#"{"containers":[{"lifecycle":{"stopSignal":"SIGINT"}}],"schedulingGroup":{},"volumes":[{"projected":{"sources":[{"podCertificate":{}}]}}]}"#;

    #[test]
    fn drops_disabled_fields_unless_old_object_has_them() {
        let spec = parse(SPEC.as_bytes()).unwrap();
        let mut created = spec.clone();
        drop_disabled(&mut created, None, &[], FeatureGates::default());
        assert_eq!(
            String::from_utf8(to_json(&created)).unwrap(),
            r#"{"containers":[{}],"volumes":[{"projected":{"sources":[{}]}}]}"#
        );

        let mut updated = spec.clone();
        drop_disabled(&mut updated, Some(&spec), &[], FeatureGates::default());
        assert_eq!(updated, spec);
    }
}
