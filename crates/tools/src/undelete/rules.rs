//! What is special about kinds: which objects are not created, and which of their fields belonged to the deleted one.

use pintle_meta::value::to_json;
use pintle_meta::{Object, ObjectMut, Value};

/// Metadata that the server sets.
const SERVER_METADATA: [&str; 7] = [
    "uid",
    "resourceVersion",
    "generation",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "managedFields",
];

/// Kinds, and those of the controlling owners whose built-in controllers create them.
const RECREATED: [(&str, &[&str]); 7] = [
    ("Pod", &["ReplicaSet", "StatefulSet", "DaemonSet", "Job", "ReplicationController", "Node"]),
    ("ReplicaSet", &["Deployment"]),
    ("ControllerRevision", &["StatefulSet", "DaemonSet"]),
    ("Job", &["CronJob"]),
    ("EndpointSlice", &["Service", "Endpoints"]),
    ("PersistentVolumeClaim", &["Pod"]),
    ("ResourceClaim", &["Pod"]),
];
const BUILT_IN_OWNERS: [&str; 3] = ["v1", "apps/v1", "batch/v1"];

/// Labels with the UID of a Job.
const JOB_LABELS: [&str; 2] = ["controller-uid", "batch.kubernetes.io/controller-uid"];
/// A new claim with these would be taken for one that has lost its volume.
const BINDING_ANNOTATIONS: [&str; 3] = [
    "pv.kubernetes.io/bind-completed",
    "pv.kubernetes.io/bound-by-controller",
    "volume.kubernetes.io/selected-node",
];

/// Annotation of an undeleted Namespace, with the UID of the deleted one. It is a part of the create, so an
/// interrupted run leaves it too.
const UNDELETED_FROM: &str = "pintle.dev/undeleted-from";

/// Why an object is not created. `built_in` has all planned objects that are not custom ones.
pub(super) fn skip_reason(object: &Value, is_custom: bool, built_in: &[Value]) -> Option<&'static str> {
    if object.deletion_timestamp().is_some() {
        return Some("it was being deleted already");
    }
    if is_custom {
        return None;
    }

    if is_recreated(object, built_in) {
        return Some("controllers create it");
    }
    if has_finished(object) {
        return Some("it had finished, and would run again");
    }
    if object.kind() == "Secret" && object.text_at(&["type"]) == "kubernetes.io/service-account-token" {
        return Some("its token was that of the deleted ServiceAccount; create a new one");
    }
    None
}

fn is_recreated(object: &Value, built_in: &[Value]) -> bool {
    let is_its_service = |other: &Value| {
        other.kind() == "Service" && other.name() == object.name() && !other["spec"]["selector"].is_empty()
    };
    let is_its_controller = |owner: &Value| {
        owner["controller"].as_bool() == Some(true)
            && BUILT_IN_OWNERS.contains(&owner.api_version())
            && RECREATED.iter().any(|(kind, owners)| *kind == object.kind() && owners.contains(&owner.kind()))
    };

    match object.kind() {
        "ConfigMap" => object.name() == "kube-root-ca.crt",
        "Endpoints" => built_in.iter().any(is_its_service),
        _ => object.owner_references().iter().any(is_its_controller),
    }
}

fn has_finished(object: &Value) -> bool {
    let is_final = |condition: &Value| {
        matches!(condition.text_at(&["type"]), "Complete" | "Failed")
            && condition.text_at(&["status"]) == "True"
    };

    match object.kind() {
        "Job" => object.items_at(&["status", "conditions"]).iter().any(is_final),
        "Pod" => matches!(object.text_at(&["status", "phase"]), "Succeeded" | "Failed"),
        _ => false,
    }
}

/// Whether workloads and operators must find it. A StatefulSet, for one, would create an empty claim.
pub(super) fn precedes_workloads(object: &Value) -> bool {
    matches!(
        object.kind(),
        "Secret" | "ConfigMap" | "PersistentVolumeClaim" | "Service" | "NetworkPolicy" | "RoleBinding"
    )
}

/// The object without what the server or a controller had set for the deleted one.
pub(super) fn for_create(deleted: &Value, is_custom: bool, keeps_status: bool) -> Value {
    let mut object = deleted.clone();
    for field in SERVER_METADATA {
        object.remove_meta(field);
    }
    if !keeps_status {
        object.take_at(&["status"]);
    }

    match deleted.kind() {
        _ if is_custom => {}
        "Namespace" => {
            if let Some(annotation) = object.entry_at(&["metadata", "annotations", UNDELETED_FROM]) {
                *annotation = deleted.uid().into();
            }
        }
        "Job" if deleted["spec"]["manualSelector"].as_bool() != Some(true) => {
            object.take_at(&["spec", "selector"]);
            for label in JOB_LABELS {
                object.take_at(&["metadata", "labels", label]);
                object.take_at(&["spec", "template", "metadata", "labels", label]);
            }
        }
        "Pod" => {
            object.take_at(&["spec", "ephemeralContainers"]);
            // The choice of a scheduler has no field manager.
            let managed_fields = to_json(&deleted["metadata"]["managedFields"]);
            if !String::from_utf8_lossy(&managed_fields).contains("\"f:nodeName\"") {
                object.take_at(&["spec", "nodeName"]);
            }
        }
        "PersistentVolumeClaim" => {
            for annotation in BINDING_ANNOTATIONS {
                object.take_at(&["metadata", "annotations", annotation]);
            }
        }
        _ => {}
    }
    object
}

/// Whether the Namespace `live` is `former`, or was created by an undelete of it.
pub(super) fn is_same_namespace(former: &Value, live: &Value) -> bool {
    live.uid() == former.uid() || live.text_at(&["metadata", "annotations", UNDELETED_FROM]) == former.uid()
}

/// Keeps the controller from erasing the disk of a PersistentVolume, which it would do at once if the claim is gone
/// or has a new UID. Returns a remark if the policy was another one.
///
/// Upstream: persistentvolume.PersistentVolumeController.syncVolume
pub(super) fn retain_volume(volume: &mut Value) -> Option<&'static str> {
    if volume.text_at(&["spec", "claimRef", "uid"]).is_empty() {
        return None;
    }

    let policy = volume.entry_at(&["spec", "persistentVolumeReclaimPolicy"])?;
    if policy.as_str() == Some("Retain") {
        return None;
    }
    *policy = "Retain".into();
    Some("with the reclaim policy Retain, so that its data is not erased")
}

/// Removes from a Service the ClusterIPs or node ports that the server has rejected with `status`. Returns a remark
/// if there were any.
pub(super) fn remove_taken_addresses(service: &mut Value, status: &Value) -> Option<&'static str> {
    if service.kind() != "Service" || service.api_version() != "v1" {
        return None;
    }
    let causes = status.items_at(&["details", "causes"]);
    let is_rejected = |field: &str| causes.iter().any(|cause| cause.text_at(&["field"]).contains(field));

    if is_rejected("clusterIPs") && service.take_at(&["spec", "clusterIPs"]).is_some() {
        service.take_at(&["spec", "clusterIP"]);
        return Some("with a new ClusterIP, because its former one is taken");
    }
    if !is_rejected("nodePort") && !is_rejected("healthCheckNodePort") {
        return None;
    }

    let before = service.clone();
    service.take_at(&["spec", "healthCheckNodePort"]);
    for port in service.entry_at(&["spec", "ports"])?.as_list_mut()?.make_mut() {
        port.take_at(&["nodePort"]);
    }
    if *service == before { None } else { Some("with new node ports, because a former one is taken") }
}

/// The remark on an object that somebody else has created after the plan was made.
pub(super) fn remark_on_race(deleted: &Value) -> Option<&'static str> {
    let is_plain_default = deleted.kind() == "ServiceAccount"
        && deleted.name() == "default"
        && deleted.annotations().is_none()
        && deleted["imagePullSecrets"].is_empty()
        && deleted["automountServiceAccountToken"].is_null();

    if is_plain_default {
        None
    } else {
        Some("a controller or user was faster; compare with `pintle history`")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    fn object(json: &str) -> Value {
        parse(json.as_bytes()).unwrap()
    }

    #[test]
    fn only_what_built_in_controllers_create_is_left_to_them() {
        for (kind, api_version, owner, is_skipped) in [
            ("Pod", "apps/v1", "StatefulSet", true),
            ("Pod", "example.com/v1", "StatefulSet", false),
            ("PersistentVolumeClaim", "apps/v1", "StatefulSet", false),
            ("Secret", "apps/v1", "Deployment", false),
        ] {
            let reference = Value::from([
                ("apiVersion", api_version.into()),
                ("kind", owner.into()),
                ("controller", true.into()),
            ]);
            let mut dependent = Value::from([("kind", kind.into())]);
            dependent.set_meta("ownerReferences", Value::from_iter([reference]));

            assert_eq!(skip_reason(&dependent, false, &[]).is_some(), is_skipped, "{kind} of {api_version}");
        }
    }

    #[test]
    fn namespace_is_continued_only_by_its_own_undelete() {
        let first = object(r#"{"kind":"Namespace","metadata":{"uid":"1"}}"#);
        let mut undeleted = for_create(&first, false, false);
        undeleted.set_meta("uid", Value::from("2"));
        // As from an exported manifest.
        let mut copy = undeleted.clone();
        copy.set_meta("uid", Value::from("3"));

        assert!(is_same_namespace(&first, &first));
        assert!(is_same_namespace(&first, &undeleted));
        assert!(!is_same_namespace(&undeleted, &copy));
        assert!(is_same_namespace(&undeleted, &for_create(&undeleted, false, false)));
    }

    #[test]
    fn finished_job_does_not_run_again() {
        let job = object(r#"{"kind":"Job","status":{"conditions":[{"type":"Complete","status":"True"}]}}"#);

        assert!(skip_reason(&job, false, &[]).is_some());
        assert_eq!(skip_reason(&job, true, &[]), None);
    }

    #[test]
    fn volume_of_a_former_claim_is_not_reclaimed() {
        let mut volume = object(r#"{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}"#);
        assert_eq!(retain_volume(&mut volume), None);

        *volume.entry_at(&["spec", "claimRef", "uid"]).unwrap() = "former".into();
        assert!(retain_volume(&mut volume).is_some());
        assert_eq!(volume.text_at(&["spec", "persistentVolumeReclaimPolicy"]), "Retain");
        assert_eq!(retain_volume(&mut volume), None);
    }

    #[test]
    fn pod_keeps_only_a_node_that_its_author_has_chosen() {
        let mut pod = object(r#"{"kind":"Pod","spec":{"nodeName":"a"}}"#);
        assert_eq!(for_create(&pod, false, false).text_at(&["spec", "nodeName"]), "");

        pod.set_meta("managedFields", object(r#"[{"fieldsV1":{"f:spec":{"f:nodeName":{}}}}]"#));
        assert_eq!(for_create(&pod, false, false).text_at(&["spec", "nodeName"]), "a");
    }
}
