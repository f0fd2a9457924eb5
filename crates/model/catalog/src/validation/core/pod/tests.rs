//! Tests of the validation of pods and their updates.

use crate::feature_gates::{Gate, gates_of};
use crate::validation::testing::{check_create, check_update, check_update_with, context_as};
use pintle_schema::validation::ValidationContext;
use pintle_testkit::{json_text, quoted};

const KIND: &str = "v1/Pod";
const IMMUTABLE_SPEC: &str = "spec: Forbidden: pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)\n";

fn pod(spec: &str) -> String {
    json_text!({"spec": {"containers": [{"name": "c", "image": "i"}], ..spec}})
}

fn with_status(spec: &str, status: &str) -> String {
    json_text!({"spec": {"containers": [{"name": "c", "image": "i"}], ..spec}, "status": {..status}})
}

#[track_caller]
fn check_spec(old: &str, new: &str, wanted: &[&str]) {
    check_update(KIND, "", &pod(old), &pod(new), wanted);
}

#[track_caller]
fn check_status(spec: &str, old: &str, new: &str, wanted: &[&str]) {
    check_update(KIND, "status", &with_status(spec, old), &with_status(spec, new), wanted);
}

#[track_caller]
fn check_status_as(minor: u8, spec: &str, status: &str, wanted: &[&str]) {
    let ctx = ValidationContext { subresource: "status", ..context_as(minor) };
    let old = json_text!({"spec": {..spec}});
    let new = json_text!({"spec": {..spec}, "status": {..status}});
    check_update_with(ctx, KIND, &old, &new, wanted);
}

#[test]
fn new_pods_cannot_have_ephemeral_containers() {
    check_create(KIND, &pod(""), &[]);

    check_create(
        KIND,
        &pod(
            r#","ephemeralContainers":[{"name":"e","image":"i"}],"nodeName":"n","schedulingGates":[{"name":"g"}],
            "volumes":[{"name":"v","projected":{"sources":[{"serviceAccountToken":{"path":"t"}}]}}]"#,
        ),
        &[
            "spec.volumes[0].projected.sources[0].serviceAccountToken: Forbidden: must not be specified when serviceAccountName is not set",
            "spec.ephemeralContainers: Forbidden: cannot be set on create",
            "spec.nodeName: Forbidden: cannot be set until all schedulingGates have been cleared",
        ],
    );
}

#[test]
fn image_volumes_need_reference() {
    check_create(
        KIND,
        &pod(r#","volumes":[{"name":"v","image":{}}]"#),
        &["spec.volumes[0].image.reference: Required value"],
    );
}

#[test]
fn mirror_pod_annotation_is_immutable() {
    let mirror = |value: &str| {
        let annotations = if value.is_empty() {
            String::new()
        } else {
            format!(r#""kubernetes.io/config.mirror":"{value}""#)
        };
        json_text!({
            "metadata": {"annotations": {..annotations}},
            "spec": {"nodeName": "n", "containers": [{"name": "c", "image": "i"}]}
        })
    };
    let path = "metadata.annotations[kubernetes.io/config.mirror]";

    check_update(
        KIND,
        "",
        &mirror("a"),
        &mirror("b"),
        &[&format!("{path}: Forbidden: may not remove or update mirror pod annotation")],
    );
    check_update(
        KIND,
        "",
        &mirror(""),
        &mirror("b"),
        &[&format!("{path}: Forbidden: may not add mirror pod annotation")],
    );

    check_update(
        KIND,
        "ephemeralcontainers",
        &mirror("a"),
        &mirror("a"),
        &["[]: Forbidden: static pods do not support ephemeral containers"],
    );
    check_update(
        KIND,
        "resize",
        &mirror("a"),
        &mirror("a"),
        &["[]: Forbidden: static pods cannot be resized"],
    );
}

#[test]
fn deadline_tolerations_and_gates_have_update_rules() {
    check_spec("", r#","activeDeadlineSeconds":5"#, &[]);
    check_spec(r#","terminationGracePeriodSeconds":-3"#, r#","terminationGracePeriodSeconds":1"#, &[]);

    check_spec(
        r#","activeDeadlineSeconds":5"#,
        r#","activeDeadlineSeconds":6"#,
        &["spec.activeDeadlineSeconds: Invalid value: 6: must be less than or equal to previous value"],
    );
    check_spec(
        r#","activeDeadlineSeconds":5"#,
        "",
        &[
            "spec.activeDeadlineSeconds: Invalid value: null: must not update from a positive integer to nil value",
        ],
    );

    let tolerations = |items: &str| format!(r#","tolerations":[{items}]"#);
    let toleration = r#"{"key":"a","operator":"Exists","effect":"NoExecute","tolerationSeconds":1}"#;
    let longer = toleration.replace(":1}", ":2}");
    check_spec(&tolerations(toleration), &tolerations(&format!(r#"{{"key":"b"}},{longer}"#)), &[]);
    check_spec(
        &tolerations(toleration),
        "",
        &[
            "spec.tolerations: Forbidden: existing toleration can not be modified except its tolerationSeconds",
        ],
    );

    check_spec(
        r#","schedulingGates":[{"name":"a"},{"name":"b"}]"#,
        r#","schedulingGates":[{"name":"b"},{"name":"c"}]"#,
        &[
            "spec.schedulingGates[1].name: Forbidden: only deletion is allowed, but found new scheduling gate 'c'",
        ],
    );
}

#[test]
fn other_spec_changes_are_rejected_with_diff() {
    let hunk = "@@ -41,7 +41,7 @@\n  \"DNSPolicy\": \"ClusterFirst\",\n  \"NodeSelector\": null,\n  \"ServiceAccountName\": \"\",\n- \"AutomountServiceAccountToken\": null,\n+ \"AutomountServiceAccountToken\": true,\n  \"NodeName\": \"\",\n  \"SecurityContext\": {\n   \"HostNetwork\": true,\n";
    let host = r#","hostNetwork":true"#;
    check_spec(
        host,
        &format!(r#"{host},"automountServiceAccountToken":true"#),
        &[&format!("{IMMUTABLE_SPEC}{hunk}")],
    );

    let two_containers = r#"{"spec":{"containers":[{"name":"c","image":"i"},{"name":"d","image":"i"}]}}"#;
    check_update(
        KIND,
        "",
        &pod(""),
        two_containers,
        &["spec.containers: Forbidden: pod updates may not add or remove containers"],
    );
}

#[test]
fn gated_pods_can_add_node_requirements() {
    let gated = |rest: &str| json_text!("schedulingGates": [{"name": "g"}], ..rest);
    let selector = |labels: &str| gated(&json_text!("nodeSelector": {..labels}));
    check_spec(&selector(r#""a":"1""#), &selector(r#""a":"1","b":"2""#), &[]);
    check_spec(
        &selector(r#""a":"1""#),
        &selector(r#""b":"2""#),
        &[
            r#"spec.nodeSelector: Invalid value: {"b":"2"}: only additions to spec.nodeSelector are allowed (no mutations or deletions)"#,
        ],
    );

    let required = "requiredDuringSchedulingIgnoredDuringExecution";
    let nodes = |terms: &str| {
        gated(&json_text!(
            "affinity": {"nodeAffinity": {(quoted!("{required}")): {"nodeSelectorTerms": [terms]}}}
        ))
    };
    let requiring = |keys: &[&str]| {
        let all: Vec<String> =
            keys.iter().map(|key| json_text!({"key": quoted!("{key}"), "operator": "Exists"})).collect();
        json_text!({"matchExpressions": [all.join(",")]})
    };

    check_spec(&gated(""), &nodes(&requiring(&["a"])), &[]);
    check_spec(&nodes(&requiring(&["a"])), &nodes(&requiring(&["a", "b"])), &[]);

    let path = format!("spec.affinity.nodeAffinity.{required}.nodeSelectorTerms");
    check_spec(
        &nodes(&requiring(&["a"])),
        &nodes(&requiring(&["b"])),
        &[&format!(
            r#"{path}[0]: Invalid value: {{"MatchExpressions":[{{"Key":"b","Operator":"Exists","Values":null}}],"MatchFields":null}}: only additions are allowed (no mutations or deletions)"#
        )],
    );
    check_spec(
        &nodes(&requiring(&["a"])),
        &gated(""),
        &[&format!(
            "{path}: Invalid value: null: no additions/deletions to non-empty NodeSelectorTerms list are allowed"
        )],
    );
}

#[test]
fn ephemeral_containers_cannot_be_removed() {
    let with_ephemeral = |containers: &str| pod(&format!(r#","ephemeralContainers":[{containers}]"#));
    let existing = r#"{"name":"e","image":"i"}"#;
    let added = r#"{"name":"f","image":"i"}"#;

    check_update(
        KIND,
        "ephemeralcontainers",
        &with_ephemeral(existing),
        &with_ephemeral(&format!("{added},{existing}")),
        &[],
    );
    check_update(
        KIND,
        "ephemeralcontainers",
        &with_ephemeral(existing),
        &with_ephemeral(added),
        &["spec.ephemeralContainers: Forbidden: existing ephemeral containers \"e\" may not be removed\n"],
    );
}

#[test]
fn resize_changes_only_cpu_and_memory() {
    let sized = |requests: &str, rest: &str| {
        json_text!({
            "spec": {
                "containers": [{"name": "c", "image": "i", "resources": {"requests": {..requests}}, ..rest}]
            },
            "status": {"qosClass": "Burstable"}
        })
    };
    let check = |old: &str, new: &str, wanted: &[&str]| check_update(KIND, "resize", old, new, wanted);
    let old = sized(r#""cpu":"1","memory":"1Gi""#, "");

    check(&old, &sized(r#""cpu":"2","memory":"1073741824""#, ""), &[]);
    check(
        &old,
        &sized(r#""cpu":"2""#, ""),
        &["spec.containers[0].resources.requests: Forbidden: resource requests cannot be removed"],
    );
    check(
        &old,
        &sized(r#""cpu":"2","memory":"1Gi","example.com/gpu":"1""#, ""),
        &[
            "spec.containers[0].resources.limits: Required value: Limit must be set for non overcommitable resources",
            "spec: Forbidden: only cpu and memory resources are mutable",
        ],
    );
    check(
        &old,
        &sized("", ""),
        &[
            "spec: Invalid value: \"Burstable\": Pod QOS Class may not change as a result of resizing",
            "spec.containers[0].resources.requests: Forbidden: resource requests cannot be removed",
        ],
    );
    check(
        &old,
        &old.replace(r#""name":"c""#, r#""name":"d""#),
        &["spec.containers[0].name: Forbidden: containers may not be renamed or reordered on resize"],
    );

    let claiming = |sizes: &str| {
        let claims = r#""resourceClaims":[{"name":"r","resourceClaimName":"x"}],"containers""#;
        let used = r#""resources":{"claims":[{"name":"r"}],"#;
        sized(sizes, "").replace(r#""containers""#, claims).replace(r#""resources":{"#, used)
    };
    check(
        &claiming(r#""cpu":"1""#),
        &claiming(r#""cpu":"2""#),
        &["spec: Forbidden: only cpu and memory resources are mutable"],
    );

    let ctx = ValidationContext { subresource: "resize", ..context_as(37) };
    check_update_with(ctx, KIND, &claiming(r#""cpu":"1""#), &claiming(r#""cpu":"2""#), &[]);
}

#[test]
fn node_allocatable_claims_limit_a_resize() {
    let check = |minor: u8, spec: &str, wanted: &[&str]| {
        let gates = gates_of(minor).with(Gate::DRANodeAllocatableResources, true);
        let ctx = ValidationContext { subresource: "resize", gates, ..ValidationContext::default() };
        let pod = with_status(spec, r#""nodeAllocatableResourceClaimStatuses":[{"resourceClaimName":"x"}]"#);
        check_update_with(ctx, KIND, &pod, &pod, wanted);
    };

    check(36, "", &["spec: Forbidden: pods with node allocatable resource claims cannot be resized"]);
    check(37, "", &[]);
    check(
        37,
        r#""resources":{"requests":{"cpu":"1"}}"#,
        &[
            "spec: Forbidden: pods with pod-level resources and node allocatable resource claims cannot be resized",
        ],
    );
}

#[test]
fn invalid_status_is_rejected() {
    check_status(
        "",
        "",
        r#""qosClass":"BestEffort","phase":"Running""#,
        &["status.qosClass: Invalid value: \"BestEffort\": field is immutable"],
    );

    check_status(
        r#","nodeName":"n""#,
        "",
        r#""conditions":[{"type":"Ready","status":"True"},{"type":"a b","status":"True","observedGeneration":-1}],
            "nominatedNodeName":"m","observedGeneration":-1"#,
        &[
            "status.conditions[1].observedGeneration: Invalid value: -1: must be a non-negative integer",
            "status.conditions[1].Type: Invalid value: \"a b\": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')",
            "status.nominatedNodeName: Forbidden: may not be set on pods that are already bound to a node",
            "status.observedGeneration: Invalid value: -1: must be a non-negative integer",
        ],
    );

    check_status(
        "",
        "",
        r#""resourceClaimStatuses":[{"name":"a"}],"extendedResourceClaimStatus":{"requestMappings":[{"containerName":"x","resourceName":"r","requestName":"q"}],"resourceClaimName":""}"#,
        &[
            "status.resourceClaimStatuses[0].name: Invalid value: \"a\": must match the name of an entry in `spec.resourceClaims`",
            "status.extendedResourceClaimStatus.requestMappings[0].containerName: Invalid value: \"x\": must match the name of an entry in spec.initContainers.name or spec.containers.name",
            "status.extendedResourceClaimStatus.resourceClaimName: Required value",
        ],
    );
}

#[test]
fn ips_have_different_families() {
    check_status(
        "",
        "",
        r#""podIPs":[{"ip":"1.2.3.4"},{"ip":"::1"}],"hostIP":"1.1.1.1","hostIPs":[{"ip":"1.1.1.1"}]"#,
        &[],
    );

    check_status(
        "",
        "",
        r#""podIPs":[{"ip":"1.2.3.4"},{"ip":"1.2.3.5"}],"hostIPs":[{"ip":"x"},{"ip":"::1"}]"#,
        &[
            r#"status.podIPs: Invalid value: [{"IP":"1.2.3.4"},{"IP":"1.2.3.5"}]: may specify no more than one IP for each IP family"#,
            "status.hostIPs[0].ip: Invalid value: \"x\": must be equal to `hostIP`",
            "status.hostIPs[0]: Invalid value: \"x\": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)",
            "status.hostIPs: Internal error: failed to check for dual stack with error:invalid IP[0]: x",
            r#"status.hostIPs: Invalid value: [{"IP":"x"},{"IP":"::1"}]: may specify no more than one IP for each IP family"#,
        ],
    );
}

#[test]
fn terminated_containers_restart_by_policy() {
    let state = |state: &str| {
        json_text!("containerStatuses": [
            {"name": "c", "image": "i", "imageID": "", "ready": false, "restartCount": 0, "state": {..state}}
        ])
    };
    let terminated = |code: u8| state(&json_text!("terminated": {"exitCode": code}));
    let running = state(r#""running":{}"#);
    let error =
        "status.containerStatuses[0].state: Forbidden: may not be transitioned to non-terminated state";

    for (policy, code, may_restart) in
        [("Always", 0, true), ("OnFailure", 1, true), ("OnFailure", 0, false), ("Never", 1, false)]
    {
        let wanted = if may_restart { &[][..] } else { &[error] };
        check_status(&format!(r#","restartPolicy":"{policy}""#), &terminated(code), &running, wanted);
    }
}

#[test]
fn user_and_allocated_resources_are_validated() {
    let status = |rest: &str| {
        json_text!("containerStatuses": [
            {"name": "c", "image": "i", "imageID": "", "ready": false, "restartCount": 0, ..rest}
        ])
    };

    check_status(
        "",
        "",
        &status(
            r#""user":{"linux":{"uid":-1,"gid":0}},"allocatedResourcesStatus":[{"name":"example.com/gpu","resources":[
            {"resourceID":"a","health":"Odd"},{"resourceID":"a","health":"Healthy","message":""}]}]"#,
        ),
        &[
            "status.containerStatuses[0].user.linux.uid: Invalid value: -1: must be between 0 and 2147483647, inclusive",
            "status.containerStatuses[0].allocatedResourcesStatus[0].name: Invalid value: \"example.com/gpu\": must match one of the container's resource requests",
            "status.containerStatuses[0].allocatedResourcesStatus[0].resources[0].health: Unsupported value: \"Odd\": supported values: \"Healthy\", \"Unhealthy\", \"Unknown\"",
            "status.containerStatuses[0].allocatedResourcesStatus[0].resources[1].message: Required value: must be non-empty if specified",
            "status.containerStatuses[0].allocatedResourcesStatus[0].resources[1].resourceID: Duplicate value: \"a\"",
        ],
    );
}

#[test]
fn large_user_ids_and_claims_of_extended_resources_are_valid_as_1_37() {
    let spec = r#""containers":[{"name":"c","image":"i","resources":{"limits":{"example.com/gpu":"1"}}}]"#;
    let status = |uid: &str, request: &str| {
        json_text!(
            "containerStatuses": [{
                "name": "c",
                "user": {"linux": {"uid": uid, "gid": 0}},
                "allocatedResourcesStatus": [{"name": quoted!("claim:x/{request}")}]
            }],
            "extendedResourceClaimStatus": {
                "resourceClaimName": "x",
                "requestMappings": [
                    {"containerName": "c", "resourceName": "example.com/gpu", "requestName": "r"}
                ]
            }
        )
    };

    check_status_as(37, spec, &status("4294967295", "r"), &[]);
    check_status_as(
        37,
        spec,
        &status("4294967296", "other"),
        &[
            "status.containerStatuses[0].user.linux.uid: Invalid value: 4294967296: must be between 0 and 4294967295, inclusive",
            "status.containerStatuses[0].allocatedResourcesStatus[0].name: Invalid value: \"claim:x/other\": must match one of the container's resource claims as 'claim:<claimName>/<requestName>' when container.resources.claims[*].request is set or 'claim:<claimName>' when it is empty",
        ],
    );
    check_status_as(
        36,
        spec,
        &status("0", "r"),
        &[
            "status.containerStatuses[0].allocatedResourcesStatus[0].name: Invalid value: \"claim:x/r\": must match one of the container's resource claims in a format 'claim:<claimName>/<request>' or 'claim:<claimName>' if request is empty",
        ],
    );
}

#[test]
fn volume_health_names_volumes_of_the_pod() {
    check_status_as(
        37,
        r#""containers":[{"name":"c","image":"i"}],"volumes":[{"name":"v"}]"#,
        r#""volumeHealth":[{"name":"v","healthConditions":[{"status":"Degraded","reason":"Slow"}]},
            {"name":"w","healthConditions":[{"status":"Odd"}]}]"#,
        &[
            r#"status.volumeHealth[1].name: Not found: "w""#,
            r#"status.volumeHealth[1].healthConditions[0].status: Unsupported value: "Odd": supported values: "DataLoss", "Degraded", "Inaccessible""#,
            "status.volumeHealth[1].healthConditions[0].reason: Required value",
        ],
    );
}

#[test]
fn node_allocatable_claims_have_mapping_and_overhead_as_1_37() {
    check_status_as(
        37,
        r#""containers":[{"name":"c","image":"i"}],"resourceClaims":[{"name":"r","resourceClaimName":"x"}]"#,
        r#""nodeAllocatableResourceClaimStatuses":[{"resourceClaimName":"x","containers":["c","c"],
            "mapping":[{"name":"cpu","quantity":"1"},{"name":"storage","quantity":"-1"}],"overhead":[{"name":"memory"}]}]"#,
        &[
            r#"status.nodeAllocatableResourceClaimStatuses[0].containers[1]: Duplicate value: "c""#,
            r#"status.nodeAllocatableResourceClaimStatuses[0].mapping[1].name: Invalid value: "storage": must be a node allocatable resource name"#,
            r#"status.nodeAllocatableResourceClaimStatuses[0].mapping[1].quantity: Invalid value: "-1": must be non-negative"#,
            r#"status.nodeAllocatableResourceClaimStatuses[0].overhead[0]: Invalid value: "": at least one of perPod or perContainer must be set"#,
        ],
    );
}

/// Line numbers are those of kube-apiserver, which prints its unversioned types.
#[test]
fn diff_has_line_numbers_of_unversioned_type() {
    let admitted = |container: &str, spec: &str| {
        json_text!({"spec": {
            "serviceAccountName": "default",
            "volumes": [{
                "name": "kube-api-access-x",
                "projected": {
                    "defaultMode": 420,
                    "sources": [
                        {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
                        {"configMap": {
                            "name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]
                        }},
                        {"downwardAPI": {"items": [{
                            "path": "namespace",
                            "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}
                        }]}}
                    ]
                }
            }],
            "containers": [{
                "name": "c", "image": "z:1",
                "volumeMounts": [{
                    "name": "kube-api-access-x", "readOnly": true,
                    "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount"
                }],
                ..container
            }],
            ..spec
        }})
    };
    let old = admitted("", "");

    check_update(
        KIND,
        "",
        &old,
        &admitted(r#","command":["a"]"#, ""),
        &[&format!(
            "{IMMUTABLE_SPEC}@@ -93,7 +93,9 @@\n   {{\n    \"Name\": \"c\",\n    \"Image\": \"z:1\",\n-   \"Command\": null,\n+   \"Command\": [\n+    \"a\"\n+   ],\n    \"Args\": null,\n    \"WorkingDir\": \"\",\n    \"Ports\": null,\n"
        )],
    );

    check_update(
        KIND,
        "",
        &old,
        &admitted("", r#","restartPolicy":"Never""#),
        &[&format!(
            "{IMMUTABLE_SPEC}@@ -133,7 +133,7 @@\n   }}\n  ],\n  \"EphemeralContainers\": null,\n- \"RestartPolicy\": \"Always\",\n+ \"RestartPolicy\": \"Never\",\n  \"TerminationGracePeriodSeconds\": 30,\n  \"ActiveDeadlineSeconds\": null,\n  \"DNSPolicy\": \"ClusterFirst\",\n"
        )],
    );
}
