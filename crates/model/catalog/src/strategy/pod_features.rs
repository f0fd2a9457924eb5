//! Fields of pod specs whose feature gates are off: they are dropped, unless the old object has them.

use super::gated_fields::{GatedFields, drop_gated_below, gated, has, remove};
use super::pod_template::CONTAINERS;
use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{at_mut, items_mut};
use crate::validation::uses_restart_rules;
use pintle_meta::{Str, Value};
use std::collections::HashSet;

/// Upstream: pod.dropDisabledFields
const FIELDS: [GatedFields; 19] = [
    gated(
        Gate::AtomicWriteVolumeUserFields,
        &[
            "volumes.*.secret|configMap|downwardAPI|projected.defaultUser",
            "volumes.*.secret|configMap|downwardAPI.items.*.user",
            "volumes.*.projected.sources.*.secret|configMap|downwardAPI.items.*.user",
            "volumes.*.projected.sources.*.serviceAccountToken|clusterTrustBundle|podCertificate.user",
        ],
    ),
    gated(Gate::ClusterTrustBundleProjection, &["volumes.*.projected.sources.*.clusterTrustBundle"]),
    gated(
        Gate::DynamicResourceAllocation,
        &["resourceClaims", "containers|initContainers|ephemeralContainers.*.resources.claims"],
    )
    .kept_by(&["resourceClaims"]),
    gated(Gate::EmptyDirVolumeMode, &["volumes.*.emptyDir.mode"]),
    gated(Gate::EnvFiles, &["containers|initContainers|ephemeralContainers.*.env.*.valueFrom.fileKeyRef"]),
    gated(Gate::EvictionRequestAPI, &["evictionResponders"]),
    gated(
        Gate::GRPCContainerProbeTLS,
        &["containers|initContainers|ephemeralContainers.*.livenessProbe|readinessProbe|startupProbe.\
           grpc.mode"],
    ),
    gated(Gate::GenericWorkload, &["schedulingGroup"]),
    gated(Gate::GenericWorkload, &["workloadRef"]),
    gated(
        Gate::H2CContainerProbe,
        &[
            "containers|initContainers|ephemeralContainers.*.livenessProbe|readinessProbe|startupProbe.\
             httpGet.protocol",
            "containers|initContainers|ephemeralContainers.*.lifecycle.postStart|preStop.httpGet.protocol",
        ],
    ),
    gated(Gate::HostnameOverride, &["hostnameOverride"]),
    gated(Gate::InPlacePodVerticalScaling, &["containers|initContainers|ephemeralContainers.*.resizePolicy"])
        .kept_by(&["containers|initContainers.*.resizePolicy"]),
    gated(Gate::MatchLabelKeysInPodTopologySpread, &["topologySpreadConstraints.*.matchLabelKeys"]),
    gated(Gate::PodCertificateRequest, &["volumes.*.projected.sources.*.podCertificate"]),
    gated(Gate::PodLevelResources, &["resources"]).kept_by(&["resources.requests|limits.*"]),
    gated(Gate::SELinuxChangePolicy, &["securityContext.seLinuxChangePolicy"]),
    gated(Gate::SupplementalGroupsPolicy, &["securityContext.supplementalGroupsPolicy"]),
    gated(Gate::UserNamespacesSupport, &["hostUsers"]),
    gated(
        Gate::VolumeBindMountOptions,
        &["containers|initContainers|ephemeralContainers.*.volumeMounts.*.bindMountOptions"],
    ),
];

const STOP_SIGNALS: GatedFields = gated(
    Gate::ContainerStopSignals,
    &["containers|initContainers|ephemeralContainers.*.lifecycle.stopSignal"],
);

const IMAGE_VOLUMES: GatedFields = gated(Gate::ImageVolume, &["volumes.*.image"]);

const PROC_MOUNT: [&str; 2] = ["securityContext", "procMount"];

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
    let drops_images = IMAGE_VOLUMES.drops_from(spec, old, gates);
    let resets_proc_mounts =
        !gates.is_enabled(Gate::ProcMountType) && uses_proc_mount(spec) && !old.is_some_and(uses_proc_mount);

    if drops_signals && let Some(spec) = at_mut(object, path) {
        for list in CONTAINERS {
            items_mut(spec, &[list]).iter_mut().for_each(drop_stop_signal);
        }
    }
    if drops_rules && let Some(spec) = at_mut(object, path) {
        drop_restart_rules(spec);
    }
    if drops_images && let Some(spec) = at_mut(object, path) {
        drop_image_volumes(spec);
    }
    if resets_proc_mounts && let Some(spec) = at_mut(object, path) {
        reset_proc_mounts(spec);
    }
}

/// Drops the whole volumes, and their mounts.
///
/// Upstream: pod.dropImageVolumes
fn drop_image_volumes(spec: &mut Value) {
    let is_image = |volume: &Value| !volume["image"].is_null();
    let images = spec.items_at(&["volumes"]).iter().filter(|volume| is_image(volume));
    let names: HashSet<Str> = images.map(|volume| Str::from(volume.text_at(&["name"]))).collect();

    remove_items(spec, "volumes", is_image);
    for list in CONTAINERS {
        for container in items_mut(spec, &[list]) {
            remove_items(container, "volumeMounts", |mount| names.contains(mount.text_at(&["name"])));
        }
    }
}

/// Also removes a list that has no items left.
fn remove_items(holder: &mut Value, list: &str, is_removed: impl Fn(&Value) -> bool) {
    let Some(Value::List(items)) = at_mut(holder, &[list]) else { return };
    items.retain(|item| !is_removed(item));
    if items.is_empty() {
        holder.take_at(&[list]);
    }
}

/// Upstream: pod.procMountInUse
fn uses_proc_mount(spec: &Value) -> bool {
    let mut containers = CONTAINERS.into_iter().flat_map(|list| spec.items_at(&[list]));
    containers.any(has_other_proc_mount)
}

fn has_other_proc_mount(container: &Value) -> bool {
    container.at(&PROC_MOUNT).and_then(Value::as_str).is_some_and(|mount| mount != "Default")
}

/// Upstream: pod.dropDisabledProcMountField
fn reset_proc_mounts(spec: &mut Value) {
    for list in CONTAINERS {
        for container in items_mut(spec, &[list]) {
            if has_other_proc_mount(container)
                && let Some(mount) = at_mut(container, &PROC_MOUNT)
            {
                *mount = "Default".into();
            }
        }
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

    #[test]
    fn stored_image_volumes_and_proc_mounts_survive_their_gates() {
        let gates = FeatureGates::default().with(Gate::ImageVolume, false).with(Gate::ProcMountType, false);
        let spec = br#"{"volumes":[{"name":"a","image":{}}],
            "containers":[{"volumeMounts":[{"name":"a"}],"securityContext":{"procMount":"Unmasked"}}]}"#;
        let spec = parse(spec).unwrap();

        let mut created = spec.clone();
        drop_disabled(&mut created, None, &[], gates);
        assert_eq!(
            created,
            parse(br#"{"containers":[{"securityContext":{"procMount":"Default"}}]}"#).unwrap()
        );

        let mut updated = spec.clone();
        drop_disabled(&mut updated, Some(&spec), &[], gates);
        assert_eq!(updated, spec);
    }

    #[test]
    fn drops_alpha_fields_of_volumes_and_probes() {
        let sent = br#"{"evictionResponders":[{}],
            "volumes":[{"emptyDir":{"mode":1}},{"secret":{"defaultUser":1,"items":[{"user":1}]}},
                {"projected":{"sources":[{"configMap":{"items":[{"user":1}]}},{"serviceAccountToken":{"user":1}}]}}],
            "containers":[{"volumeMounts":[{"bindMountOptions":["noexec"]}],"startupProbe":{"grpc":{"mode":"TLS"}},
                "livenessProbe":{"httpGet":{"protocol":"HTTP2"}},
                "lifecycle":{"preStop":{"httpGet":{"protocol":"HTTP2"}}}}]}"#;
        let dropped = br#"{
            "volumes":[{"emptyDir":{}},{"secret":{"items":[{}]}},
                {"projected":{"sources":[{"configMap":{"items":[{}]}},{"serviceAccountToken":{}}]}}],
            "containers":[{"volumeMounts":[{}],"startupProbe":{"grpc":{}},
                "livenessProbe":{"httpGet":{}},"lifecycle":{"preStop":{"httpGet":{}}}}]}"#;

        let mut spec = parse(sent).unwrap();
        drop_disabled(&mut spec, None, &[], FeatureGates::default());
        assert_eq!(spec, parse(dropped).unwrap());
    }
}
