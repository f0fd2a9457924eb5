//! What is special about kinds: their order, which objects are not created, and which of their fields belonged to the
//! deleted object.

use super::edits::content;
use super::retention::RETAINED_FROM;
use super::step::Former;
use pintle_meta::value::to_json;
use pintle_meta::{Object, ObjectMut, Value};
use pintle_reports::history::BEING_REPLACED;
use serde::{Deserialize, Serialize};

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
/// Annotations that controllers keep up to date.
const CONTROLLER_ANNOTATIONS: [&str; 8] = [
    "deployment.kubernetes.io/",
    "deprecated.daemonset.template.generation",
    "endpoints.kubernetes.io/last-change-trigger-time",
    "pv.kubernetes.io/",
    "volume.kubernetes.io/",
    UNDELETED_FROM,
    BEING_REPLACED,
    RETAINED_FROM,
];
/// Labels with the UID of a Job.
const JOB_LABELS: [&str; 2] = ["controller-uid", "batch.kubernetes.io/controller-uid"];
/// A new claim with these would be taken for one that has lost its volume.
const BINDING_ANNOTATIONS: [&str; 3] = [
    "pv.kubernetes.io/bind-completed",
    "pv.kubernetes.io/bound-by-controller",
    "volume.kubernetes.io/selected-node",
];
/// Finalizers that only delay a deletion, and clean nothing up.
const WAITING_FINALIZERS: [&str; 7] = [
    "kubernetes.io/pvc-protection",
    "kubernetes.io/pv-protection",
    "batch.kubernetes.io/job-tracking",
    "resource.kubernetes.io/delete-protection",
    "customresourcecleanup.apiextensions.k8s.io",
    "foregroundDeletion",
    "orphan",
];
/// Labels or annotations by which a GitOps tool knows its objects.
const GITOPS_MARKS: [(&str, &str); 4] = [
    ("argocd.argoproj.io/instance", "Argo CD"),
    ("argocd.argoproj.io/tracking-id", "Argo CD"),
    ("kustomize.toolkit.fluxcd.io/name", "Flux"),
    ("helm.toolkit.fluxcd.io/name", "Flux"),
];
const AUTOMANAGED: &str = "kube-aggregator.kubernetes.io/automanaged";
pub(super) const CLAIM_POLICY: &str = "persistentVolumeClaimRetentionPolicy";
const TOKEN_TYPE: &str = "kubernetes.io/service-account-token";

/// Annotation of an undeleted Namespace, with the UID of the deleted one. It is a part of the create, so an
/// interrupted run leaves it too.
const UNDELETED_FROM: &str = "pintle.dev/undeleted-from";

/// The order of creation. Controllers and operators act on each object at once, so what is needed comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Phase {
    /// Namespaces and CRDs.
    Containers,
    /// Objects that admission or a controller looks up for the next ones.
    Prerequisites,
    /// Secrets, claims and all else that nothing acts on by creating other objects.
    Data,
    /// A LimitRange could reject a claim that is older than it, but must give the Pods their defaults.
    Limits,
    /// Custom objects.
    Custom,
    Workloads,
    /// Objects that would reject the others, possibly by servers that do not run yet.
    Guards,
}

pub(super) fn phase(former: &Former) -> Phase {
    match former.object.kind() {
        _ if former.is_custom => Phase::Custom,
        "Namespace" | "CustomResourceDefinition" => Phase::Containers,
        "ServiceAccount" | "PriorityClass" | "RuntimeClass" | "StorageClass" | "IngressClass"
        | "ClusterRole" | "Role" | "PersistentVolume" | "Service" => Phase::Prerequisites,
        "LimitRange" => Phase::Limits,
        "Pod"
        | "ReplicaSet"
        | "ReplicationController"
        | "Deployment"
        | "StatefulSet"
        | "DaemonSet"
        | "Job"
        | "CronJob"
        | "HorizontalPodAutoscaler" => Phase::Workloads,
        "ResourceQuota"
        | "ValidatingAdmissionPolicyBinding"
        | "MutatingAdmissionPolicyBinding"
        | "ValidatingWebhookConfiguration"
        | "MutatingWebhookConfiguration"
        | "APIService" => Phase::Guards,
        _ => Phase::Data,
    }
}

/// A controller gives each new object its own values of these, so they are no part of a replacement.
pub(super) fn without_controller_annotations(mut object: Value) -> Value {
    let all = object.remove_meta("annotations").unwrap_or_default();
    let names = all.as_map().into_iter().flat_map(|map| map.keys());
    let others = names.filter(|name| !CONTROLLER_ANNOTATIONS.iter().any(|start| name.starts_with(start)));
    let kept: pintle_meta::Map = others.map(|name| (name.clone(), all[name.as_str()].clone())).collect();
    if !kept.is_empty() {
        object.set_meta("annotations", kept);
    }
    object
}

/// The ClusterIPs and node ports of a Service.
pub(super) fn allocations(former: &Former) -> Vec<String> {
    if !former.is("Service") {
        return Vec::new();
    }
    let spec = &former.object["spec"];
    let ports =
        spec.items_at(&["ports"]).iter().map(|port| &port["nodePort"]).chain([&spec["healthCheckNodePort"]]);
    let addresses =
        spec.items_at(&["clusterIPs"]).iter().filter_map(Value::as_str).filter(|ip| *ip != "None");
    ports.filter_map(Value::as_int).map(|port| port.to_string()).chain(addresses.map(str::to_owned)).collect()
}

/// Whether kubectl is among these field managers, so that a person has made the change.
pub(super) fn is_by_hand<'a>(managers: impl IntoIterator<Item = &'a str>) -> bool {
    managers.into_iter().any(|manager| manager.starts_with("kubectl"))
}

pub(super) fn is_terminating(object: &Value) -> bool {
    object.deletion_timestamp().is_some()
}

/// Whether a controller creates the object for its owner, or for its namespace. The Endpoints of a Service are not
/// decided here, because that depends on the Service.
pub(super) fn is_made_by_controller(former: &Former) -> bool {
    let owner = former.controller().map_or("", |owner| owner.kind());
    let slice_manager =
        former.object.text_at(&["metadata", "labels", "endpointslice.kubernetes.io/managed-by"]);

    match former.object.kind() {
        _ if former.is_custom => false,
        "Pod" => !owner.is_empty(),
        "EndpointSlice" => slice_manager.ends_with("controller.k8s.io"),
        "PersistentVolumeClaim" | "ResourceClaim" => owner == "Pod",
        "ConfigMap" => former.object.name() == "kube-root-ca.crt",
        _ => false,
    }
}

/// Whether it describes something outside of the API, which creating it does not bring back. For example, a former
/// VolumeAttachment would attach a disk to a node that its Pod has left.
pub(super) fn records_a_fact(former: &Former) -> bool {
    let kinds = [
        "Node",
        "CSINode",
        "VolumeAttachment",
        "CSIStorageCapacity",
        "ResourceSlice",
        "CertificateSigningRequest",
    ];
    kinds.iter().any(|kind| former.is(kind))
}

/// Whether a deletion without a known user is probably the everyday work of a controller.
pub(super) fn is_routinely_deleted(former: &Former) -> bool {
    let holds_state = ["Secret", "ConfigMap", "PersistentVolumeClaim"].iter().any(|kind| former.is(kind));
    // The API server keeps these for CRDs and Services.
    let is_servers_own = (former.is("APIService")
        && !former.object["metadata"]["labels"][AUTOMANAGED].is_null())
        || former.is("IPAddress");
    is_made_by_controller(former)
        || is_servers_own
        || records_a_fact(former)
        || has_expired(former)
        || (former.controller().is_some() && !holds_state)
}

/// Whether deleting it would delete data, or the objects of other people.
pub(super) fn holds_data(former: &Former) -> bool {
    let kinds = ["Namespace", "CustomResourceDefinition", "PersistentVolumeClaim", "PersistentVolume"];
    let deletes_claims = former.object.text_at(&["spec", CLAIM_POLICY, "whenDeleted"]) == "Delete";
    kinds.iter().any(|kind| former.is(kind)) || (former.is("StatefulSet") && deletes_claims)
}

/// Whether a Pod has a name that a StatefulSet gives its Pods.
pub(super) fn is_pod_of_set(pod: &str, set: &str) -> bool {
    pod.rsplit_once('-').is_some_and(|(start, ordinal)| start == set && ordinal.parse::<u32>().is_ok())
}

/// Whether it is a Job or a Pod that has run to its end.
pub(super) fn has_finished(former: &Former) -> bool {
    let is_final = |condition: &Value| {
        matches!(condition.text_at(&["type"]), "Complete" | "Failed")
            && condition.text_at(&["status"]) == "True"
    };

    if former.is("Job") {
        return former.object.items_at(&["status", "conditions"]).iter().any(is_final);
    }
    former.is("Pod") && matches!(former.object.text_at(&["status", "phase"]), "Succeeded" | "Failed")
}

/// Whether it is a finished Job that the controller deletes after some time.
pub(super) fn has_expired(former: &Former) -> bool {
    former.is("Job") && has_finished(former) && !former.object["spec"]["ttlSecondsAfterFinished"].is_null()
}

pub(super) fn without_server_fields(object: &Value) -> Value {
    let mut object = object.clone();
    for field in SERVER_METADATA {
        object.remove_meta(field);
    }
    object
}

/// The object without its owners, and without what the server or a controller had set for the deleted one.
pub(super) fn for_create(former: &Former, keeps_status: bool) -> Value {
    let deleted = &former.object;
    let mut object = without_server_fields(deleted);
    object.remove_meta("ownerReferences");
    object.take_at(&["metadata", "annotations", BEING_REPLACED]);
    match object.entry_at(&["status"]) {
        Some(status) if keeps_status && former.is_custom && !status.is_null() => {
            renumber_generations(status, deleted.generation());
        }
        _ => _ = object.take_at(&["status"]),
    }

    match deleted.kind() {
        _ if former.is_custom => {}
        "Namespace" => set(&mut object, &["metadata", "annotations", UNDELETED_FROM], deleted.uid().into()),
        "Job" => remove_generated_selector(&mut object),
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
        "Secret" if deleted.text_at(&["type"]) == TOKEN_TYPE => remove_token(&mut object),
        _ => {}
    }
    object
}

pub(super) fn set(object: &mut Value, path: &[&str], value: Value) {
    if let Some(field) = object.entry_at(path) {
        *field = value;
    }
}

/// The controller fills the Secret with a token of the new ServiceAccount.
fn remove_token(secret: &mut Value) {
    remove_all(secret, &[&["data"], &["metadata", "annotations", "kubernetes.io/service-account.uid"]]);
}

fn remove_generated_selector(job: &mut Value) {
    if job["spec"]["manualSelector"].as_bool() != Some(true) {
        job.take_at(&["spec", "selector"]);
        for label in JOB_LABELS {
            job.take_at(&["metadata", "labels", label]);
            job.take_at(&["spec", "template", "metadata", "labels", label]);
        }
    }
}

/// A new object has the generation 1. With the former number, an operator might ignore the next changes.
fn renumber_generations(status: &mut Value, generation: i64) {
    let renumber = |part: &mut Value| {
        if let Some(observed) = part["observedGeneration"].as_int() {
            set(part, &["observedGeneration"], i64::from(observed == generation).into());
        }
    };

    renumber(status);
    if status["conditions"].as_list().is_some()
        && let Some(conditions) = status.entry_at(&["conditions"]).and_then(Value::as_list_mut)
    {
        conditions.make_mut().iter_mut().for_each(renumber);
    }
}

/// How an object is created so that its controller does nothing until it has its status again.
pub(super) struct Hold {
    /// Fields of the spec, and their values meanwhile. The first shows that an object is held.
    pub(super) spec: Vec<(&'static str, Value)>,
    pub(super) status: Value,
}

/// A finished Job would run again, and a partitioned StatefulSet would give the new template to all its Pods.
/// `has_pods` is set if Pods of the StatefulSet still run, as after `kubectl delete --cascade=orphan`.
pub(super) fn hold(former: &Former, has_pods: bool) -> Option<Hold> {
    let status = &former.object["status"];
    if former.is("Job") && has_finished(former) {
        return Some(Hold { spec: vec![("suspend", true.into())], status: status.clone() });
    }

    let current = status.text_at(&["currentRevision"]);
    let is_rolling = !current.is_empty() && current != status.text_at(&["updateRevision"]);
    if !former.is("StatefulSet") || !is_rolling || partition(&former.object) == 0 {
        return None;
    }

    // With a rolling update, the controller would replace the Pods, or without any declare the rollout complete.
    let mut spec = vec![("updateStrategy", Value::from([("type", "OnDelete".into())]))];
    if !has_pods {
        // If a Pod turns up after all, it is scaled away, but its claim must stay.
        let mut policy = former.object["spec"][CLAIM_POLICY].clone();
        set(&mut policy, &["whenScaled"], "Retain".into());
        spec.extend([("replicas", 0.into()), (CLAIM_POLICY, policy)]);
    }
    Some(Hold { spec, status: Value::from([("currentRevision", current.into())]) })
}

fn partition(set: &Value) -> i64 {
    set["spec"]["updateStrategy"]["rollingUpdate"]["partition"].as_int().unwrap_or_default()
}

/// Whether the controller will give a Pod a newer template than it had. That holds for the Pods that a rollout had
/// not reached, unless the partition of a StatefulSet keeps them back.
pub(super) fn gets_newer_template(pod: &Value, owner: &Former) -> bool {
    let status = &owner.object["status"];
    if owner.is("DaemonSet") {
        let generation =
            owner.object.text_at(&["metadata", "annotations", "deprecated.daemonset.template.generation"]);
        return pod.text_at(&["metadata", "labels", "pod-template-generation"]) != generation;
    }

    let revision = pod.text_at(&["metadata", "labels", "controller-revision-hash"]);
    let ordinal =
        pod.name().rsplit('-').next().and_then(|number| number.parse::<i64>().ok()).unwrap_or_default();
    let first = owner.object["spec"]["ordinals"]["start"].as_int().unwrap_or_default();
    let is_kept_back = ordinal - first < partition(&owner.object);
    let next = status.text_at(&[if is_kept_back { "currentRevision" } else { "updateRevision" }]);
    owner.is("StatefulSet") && revision != next
}

/// What can't be as it was, whatever the new object looks like.
pub(super) fn lasting_difference(former: &Former) -> Option<String> {
    let cleaning: Vec<&str> =
        former.object.finalizers().filter(|name| !WAITING_FINALIZERS.contains(name)).collect();
    if !cleaning.is_empty() {
        let names = cleaning.join(", ");
        return Some(format!(
            "what its finalizer {names} has cleaned up is gone, and its operator may not notice"
        ));
    }

    if former.is("Secret") && former.object.text_at(&["type"]) == TOKEN_TYPE {
        return Some("it gets a new token, and the former one stays invalid".to_owned());
    }
    let is_balanced = former.is("Service") && !former.object["status"]["loadBalancer"]["ingress"].is_empty();
    is_balanced.then(|| "its load balancer may get a new address".to_owned())
}

/// The former and the live object, without the fields that may differ although the object is as it was.
pub(super) fn comparable(former: &Former, live: &Value) -> [Value; 2] {
    let mut objects = [&former.object, live].map(|object| without_controller_annotations(content(object)));
    for object in &mut objects {
        object.remove_meta("finalizers");
        match former.object.kind() {
            _ if former.is_custom => {}
            "Job" => remove_generated_selector(object),
            "Pod" => remove_all(object, &[&["spec", "nodeName"], &["spec", "ephemeralContainers"]]),
            // Its Deployment keeps these up to date.
            "ReplicaSet" if former.controller().is_some() => remove_all(
                object,
                &[&["spec", "replicas"], &["spec", "minReadySeconds"], &["metadata", "annotations"]],
            ),
            "PersistentVolume" => {
                remove_all(object, &[&["spec", "claimRef", "uid"], &["spec", "claimRef", "resourceVersion"]])
            }
            "Secret" if former.object.text_at(&["type"]) == TOKEN_TYPE => remove_token(object),
            // A name does not say which volume it is. The module `volumes` judges that.
            "PersistentVolumeClaim" => remove_all(object, &[&["spec", "volumeName"]]),
            _ => {}
        }

        for field in ["labels", "annotations"] {
            if object["metadata"][field].is_empty() {
                object.remove_meta(field);
            }
        }
    }
    objects
}

/// [`comparable`], without the labels and annotations that only the live object has. Admission and operators add those to
/// an object that they see for the first time.
pub(super) fn comparable_without_additions(former: &Former, live: &Value) -> [Value; 2] {
    let [wanted, mut found] = comparable(former, live);
    for field in ["labels", "annotations"] {
        let names =
            Vec::from_iter(found["metadata"][field].as_map().into_iter().flat_map(|map| map.keys()).cloned());
        for name in names.iter().filter(|name| wanted["metadata"][field].get(name.as_str()).is_none()) {
            found.take_at(&["metadata", field, name.as_str()]);
        }
        if found["metadata"][field].is_empty() {
            found.remove_meta(field);
        }
    }
    [wanted, found]
}

fn remove_all(object: &mut Value, paths: &[&[&str]]) {
    for path in paths {
        object.take_at(path);
    }
}

/// Whether the Namespace `live` has this UID, or was created by an undelete of the one that had it.
pub(super) fn is_same_namespace(uid: &str, live: &Value) -> bool {
    live.uid() == uid || live["metadata"]["annotations"][UNDELETED_FROM].as_str() == Some(uid)
}

/// Whether an object is the ServiceAccount `default` just as the controller has created it.
pub(super) fn is_plain_default_account(live: &Value) -> bool {
    let plain = Value::from([("name", "default".into()), ("namespace", live.namespace().into())]);
    let plain = Value::from([("kind", "ServiceAccount".into()), ("metadata", plain)]);
    live.api_version() == "v1" && content(live) == plain
}

/// Removes from a Service the ClusterIPs or node ports that the server has rejected with `status`. Returns the
/// difference if there were any.
pub(super) fn remove_taken_addresses(service: &mut Value, status: &Value) -> Option<&'static str> {
    if service.kind() != "Service" || service.api_version() != "v1" {
        return None;
    }
    let causes = status.items_at(&["details", "causes"]);
    let is_rejected = |field: &str| causes.iter().any(|cause| cause.text_at(&["field"]).contains(field));

    // A taken port for health checks is an internal error, without a field.
    let has_taken_port = is_rejected("nodePort")
        || is_rejected("healthCheckNodePort")
        || status.text_at(&["message"]).contains("HealthCheck NodePort");

    let before = service.clone();
    let difference = if is_rejected("clusterIPs") {
        remove_cluster_ips(service);
        "with a new ClusterIP, because its former one is taken"
    } else if has_taken_port {
        remove_node_ports(service);
        "with new node ports, because a former one is taken"
    } else {
        return None;
    };
    (*service != before).then_some(difference)
}

/// No update can change the ClusterIPs of a Service, so the former one takes those of the `live` one. Returns the difference.
pub(super) fn take_cluster_ips(service: &mut Value, live: &Value) -> Option<String> {
    if service["spec"]["clusterIP"] == live["spec"]["clusterIP"] {
        return None;
    }
    for field in ["clusterIP", "clusterIPs"] {
        set(service, &["spec", field], live["spec"][field].clone());
    }
    Some("it keeps its new ClusterIP, which its clients use now".to_owned())
}

/// A headless Service stays one.
pub(super) fn remove_cluster_ips(service: &mut Value) {
    if service.text_at(&["spec", "clusterIP"]) != "None" {
        remove_all(service, &[&["spec", "clusterIP"], &["spec", "clusterIPs"]]);
    }
}

pub(super) fn remove_node_ports(service: &mut Value) {
    service.take_at(&["spec", "healthCheckNodePort"]);
    if let Some(ports) = service.entry_at(&["spec", "ports"]).and_then(Value::as_list_mut) {
        for port in ports.make_mut() {
            port.take_at(&["nodePort"]);
        }
    }
}

/// A remark for an object that a GitOps tool would change again.
pub(super) fn gitops_remark(object: &Value) -> Option<String> {
    let has = |name: &str| {
        ["labels", "annotations"].iter().any(|field| !object["metadata"][*field][name].is_null())
    };
    let (_, tool) = GITOPS_MARKS.iter().find(|(name, _)| has(name))?;
    Some(format!("{tool} manages it, and will undo this unless you correct its source or suspend it"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    fn former(json: &str) -> Former {
        Former {
            object: parse(json.as_bytes()).unwrap(),
            plural: String::new(),
            is_custom: false,
            namespace: None,
        }
    }

    #[test]
    fn stateful_set_holds_data_if_its_claims_are_deleted_with_it() {
        let deleting = r#"{"kind":"StatefulSet","spec":{"persistentVolumeClaimRetentionPolicy":{"whenDeleted":"Delete"}}}"#;

        assert!(holds_data(&former(deleting)));
        assert!(!holds_data(&former(&deleting.replace(r#""Delete""#, r#""Retain""#))));
    }

    #[test]
    fn namespace_is_continued_only_by_its_own_undelete() {
        let first = former(r#"{"kind":"Namespace","metadata":{"uid":"1"}}"#);
        let mut undeleted = Former { object: for_create(&first, false), ..first.clone() };
        undeleted.object.set_meta("uid", Value::from("2"));
        // As from an exported manifest.
        let mut copy = undeleted.object.clone();
        copy.set_meta("uid", Value::from("3"));

        assert!(is_same_namespace("1", &first.object));
        assert!(is_same_namespace("1", &undeleted.object));
        assert!(!is_same_namespace("2", &copy));
        assert!(is_same_namespace("2", &for_create(&undeleted, false)));
    }

    #[test]
    fn status_of_a_custom_object_refers_to_the_new_generation() {
        let status = r#"{"observedGeneration":7,"conditions":[{"observedGeneration":6}]}"#;
        let custom = Former {
            is_custom: true,
            ..former(&format!(r#"{{"metadata":{{"generation":7}},"status":{status}}}"#))
        };

        let expected = former(r#"{"observedGeneration":1,"conditions":[{"observedGeneration":0}]}"#).object;
        assert_eq!(for_create(&custom, true)["status"], expected);
        assert_eq!(for_create(&custom, false).get("status"), None);
    }

    #[test]
    fn pod_keeps_only_a_node_that_its_author_has_chosen() {
        let mut pod = former(r#"{"kind":"Pod","spec":{"nodeName":"a"}}"#);
        assert_eq!(for_create(&pod, false).text_at(&["spec", "nodeName"]), "");

        pod.object.set_meta("managedFields", former(r#"[{"fieldsV1":{"f:spec":{"f:nodeName":{}}}}]"#).object);
        assert_eq!(for_create(&pod, false).text_at(&["spec", "nodeName"]), "a");
    }
}
