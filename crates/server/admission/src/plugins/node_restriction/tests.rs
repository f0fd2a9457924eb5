//! What the kubelet of the node `n1` may and may not write.

use super::*;
use crate::WatchedResource;
use crate::testing::{FakeLister, Json, TestRequest, certificate_request, json, named};
use pintle_identity::NODES;

const NODE: &str = r#"{"metadata":{"name":"n1","uid":"node-uid"}}"#;

/// Runs the plugin for the kubelet of the node `n1`.
fn admit(request: TestRequest, lister: &FakeLister) -> Result<(), String> {
    request.by("system:node:n1", NODES).mutated(&NodeRestriction, lister).map(drop)
}

fn forbidden(object: &str, why: &str) -> Result<(), String> {
    Err(format!("{object} is forbidden: {why}"))
}

fn pod(mut metadata: Json, spec: &Json) -> Json {
    metadata["uid"] = json!("pod-uid");
    named("p", json!({"metadata": metadata, "spec": spec}))
}

#[test]
fn only_kubelets_are_restricted() {
    let other = || TestRequest::create("v1/Node", r#"{"metadata":{"name":"n2"}}"#);
    let admit = |name: &str, group: &str| {
        other().by(name, group).mutated(&NodeRestriction, &FakeLister::default()).map(drop)
    };

    assert_eq!(admit("bob", "dev"), Ok(()));
    assert_eq!(admit("system:node:n1", "dev"), Ok(()));
    let rejected = forbidden("nodes \"n2\"", "node \"n1\" is not allowed to modify node \"n2\"");
    assert_eq!(admit("system:node:n1", NODES), rejected);
    let unknown = forbidden("nodes \"n2\"", "could not determine node from user \"system:node:\"");
    assert_eq!(admit("system:node:", NODES), unknown);
}

#[test]
fn kubelets_create_only_mirror_pods_owned_by_their_node() {
    let annotations = json!({"kubernetes.io/config.mirror": "x"});
    let mirror = |owners: &[&Json]| json!({"annotations": annotations, "ownerReferences": owners});
    let owner = |name: &str| json!({"apiVersion": "v1", "kind": "Node", "name": name, "uid": "node-uid"});
    let with = |mut object: Json, field: &str, value: Json| {
        object[field] = value;
        object
    };
    let controller = with(owner("n1"), "controller", json!(true));
    let blocking = with(controller.clone(), "blockOwnerDeletion", json!(true));
    let recreated = with(controller.clone(), "uid", json!("old-uid"));
    let here = json!({"nodeName": "n1"});

    let lister = FakeLister::default().with(WatchedResource::Nodes, NODE);
    let create =
        |metadata: Json, spec: &Json| admit(TestRequest::create("v1/Pod", &pod(metadata, spec)), &lister);
    let rejected = |why: &str| forbidden("pods \"p\"", &format!("node \"n1\" {why}"));
    assert_eq!(create(mirror(&[&controller]), &here), Ok(()));

    for (metadata, why) in [
        (mirror(&[]), "can only create pods with an owner reference set to itself"),
        (mirror(&[&controller; 2]), "can only create pods with a single owner reference set to itself"),
        (mirror(&[&owner("n2")]), "can only create pods with an owner reference set to itself"),
        (mirror(&[&owner("n1")]), "can only create pods with a controller owner reference set to itself"),
        (mirror(&[&blocking]), "must not set blockOwnerDeletion on an owner reference"),
    ] {
        assert_eq!(create(metadata, &here), rejected(why));
    }

    let no_mirror = "pod does not have \"kubernetes.io/config.mirror\" annotation, \
                     node \"n1\" can only create mirror pods";
    assert_eq!(create(json!({}), &here), forbidden("pods \"p\"", no_mirror));
    let elsewhere = create(mirror(&[]), &json!({"nodeName": "n2"}));
    assert_eq!(elsewhere, rejected("can only create pods with spec.nodeName set to itself"));
    let mismatch = "node n1 UID mismatch: expected old-uid got node-uid";
    assert_eq!(create(mirror(&[&recreated]), &here), forbidden("pods \"p\"", mismatch));

    for (field, value, resource) in [
        // CVE-2025-4563
        ("resourceClaims", json!([{"name": "a", "resourceClaimName": "b"}]), "resourceclaims"),
        // CVE-2024-3177
        ("containers", json!([{"name": "c", "envFrom": [{"secretRef": {"name": "s"}}]}]), "secrets"),
    ] {
        let created = create(mirror(&[&controller]), &with(here.clone(), field, value));
        assert_eq!(created, rejected(&format!("can not create pods that reference {resource}")));
    }

    let unregistered = TestRequest::create("v1/Pod", &pod(mirror(&[&controller]), &here));
    assert_eq!(admit(unregistered, &FakeLister::default()), Err("node \"n1\" not found".to_owned()));
}

#[test]
fn kubelets_change_only_pods_of_their_node() {
    let here = pod(json!({}), &json!({"nodeName": "n1"}));
    let there = pod(json!({}), &json!({"nodeName": "n2"}));
    let lister = FakeLister::default().with(WatchedResource::Pods, &here);
    let elsewhere = FakeLister::default().with(WatchedResource::Pods, &there);
    let rejected = |why: &str| forbidden("pods \"p\"", why);

    assert_eq!(admit(TestRequest::delete("v1/Pod", &here), &lister), Ok(()));
    assert_eq!(
        admit(TestRequest::delete("v1/Pod", &there), &lister),
        rejected("node \"n1\" can only delete pods with spec.nodeName set to itself")
    );
    assert_eq!(
        admit(TestRequest::update("v1/Pod", &here, &here), &lister),
        rejected("unexpected operation \"UPDATE\", node \"n1\" can only create and delete mirror pods")
    );

    let status = |old: &Json, new: &Json| TestRequest::update("v1/Pod", old, new).through("status");
    assert_eq!(
        admit(status(&there, &there), &lister),
        rejected("node \"n1\" can only update pod status for pods with spec.nodeName set to itself")
    );

    let with_status =
        |status: Json| json!({"metadata": here["metadata"], "spec": here["spec"], "status": status});
    assert_eq!(admit(status(&here, &with_status(json!({"phase": "Running"}))), &lister), Ok(()));

    let extended = json!({"extendedResourceClaimStatus": {"resourceClaimName": "a", "requestMappings": []}});
    for (new, what) in [
        (pod(json!({"labels": {"a": "b"}}), &here["spec"]), "labels through pod status"),
        (with_status(json!({"resourceClaimStatuses": [{"name": "a"}]})), "resource claim statues"),
        (with_status(extended), "extended resource claim status"),
    ] {
        let why = format!("node \"n1\" cannot update {what}");
        assert_eq!(admit(status(&here, &new), &lister), rejected(&why), "{new}");
    }

    let evict = || TestRequest::create("v1/Pod", r#"{"metadata":{"name":"p"}}"#).through("eviction");
    assert_eq!(admit(evict(), &lister), Ok(()));
    assert_eq!(
        admit(evict(), &elsewhere),
        rejected("node n1 can only evict pods with spec.nodeName set to itself")
    );
    assert_eq!(admit(evict(), &FakeLister::default()), Err("pod \"p\" not found".to_owned()));

    assert_eq!(
        admit(TestRequest::create("v1/Pod", &here).through("binding"), &lister),
        rejected("unexpected pod subresource \"binding\", only 'status' and 'eviction' are allowed")
    );
}

#[test]
fn kubelets_do_not_decide_what_runs_on_their_node() {
    let node = |metadata: &Json, spec: &Json| named("n1", json!({"metadata": metadata, "spec": spec}));
    let create = |metadata: &Json, spec: &Json| {
        admit(TestRequest::create("v1/Node", &node(metadata, spec)), &FakeLister::default())
    };
    let empty = &json!({});
    let update = |metadata: &Json, spec: &Json| {
        let old = node(&json!({"labels": {"kubernetes.io/x": "1"}}), empty);
        admit(TestRequest::update("v1/Node", &old, &node(metadata, spec)), &FakeLister::default())
    };
    let labels = &json!({"labels": {"kubernetes.io/x": "1", "role": "a"}});
    let taints = &json!({"taints": [{"key": "a", "effect": "NoSchedule"}]});
    let source =
        &json!({"configSource": {"configMap": {"namespace": "a", "name": "b", "kubeletConfigKey": "c"}}});

    assert_eq!(create(&json!({"labels": {"role": "a", "kubernetes.io/os": "linux"}}), taints), Ok(()));
    assert_eq!(update(labels, empty), Ok(()));

    let rejected = |why: &str| forbidden("nodes \"n1\"", why);
    let restricted = &json!({"labels": {"node-restriction.kubernetes.io/a": "b", "a.k8s.io/x": "1"}});
    assert_eq!(
        create(restricted, empty),
        rejected(
            "node \"n1\" is not allowed to set the following labels: a.k8s.io/x, node-restriction.kubernetes.io/a"
        )
    );
    assert_eq!(
        create(empty, source),
        rejected("node \"n1\" is not allowed to create pods with a non-nil configSource")
    );
    assert_eq!(
        update(labels, source),
        rejected("node \"n1\" is not allowed to update configSource to a new non-nil configSource")
    );
    assert_eq!(update(labels, taints), rejected("node \"n1\" is not allowed to modify taints"));

    // CVE-2025-5187
    let mut owned = labels.clone();
    owned["ownerReferences"] = json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": "gone", "uid": "1"}]);
    assert_eq!(update(&owned, empty), rejected("node \"n1\" is not allowed to modify ownerReferences"));
    assert_eq!(update(empty, empty), rejected("is not allowed to modify labels: kubernetes.io/x"));
}

#[test]
fn kubelets_update_only_capacity_and_conditions_of_claims() {
    let claim = |metadata: Json, status: Json| {
        named("c", json!({"metadata": metadata, "spec": {"volumeName": "v"}, "status": status}))
    };
    let update = |metadata: Json, status: Json| {
        let old = claim(json!({}), json!({"phase": "Bound"}));
        let request = TestRequest::update("v1/PersistentVolumeClaim", &old, &claim(metadata, status));
        admit(request.through("status"), &FakeLister::default())
    };

    let resized = json!({
        "phase": "Bound", "capacity": {"storage": "2Gi"}, "conditions": [{"type": "Resizing", "status": "True"}],
        "allocatedResources": {"storage": "2Gi"}, "allocatedResourceStatuses": {"storage": "NodeResizeInProgress"},
    });
    assert_eq!(update(json!({"resourceVersion": "7"}), resized), Ok(()));
    assert_eq!(
        update(json!({"labels": {"a": "b"}}), json!({"phase": "Pending"})),
        forbidden(
            "persistentvolumeclaims \"c\"",
            "node \"n1\" is not allowed to update fields other than status.quantity and status.conditions: \
             metadata.labels, status.phase"
        )
    );

    let whole = TestRequest::create("v1/PersistentVolumeClaim", &claim(json!({}), json!({})));
    assert_eq!(
        admit(whole, &FakeLister::default()),
        forbidden("persistentvolumeclaims \"c\"", "may only update PVC status")
    );
}

#[test]
fn empty_values_differ_from_absent_ones_if_go_has_a_pointer() {
    let is_admitted = |kind: &str, old: Json, new: Json| {
        let request = TestRequest::update(kind, &named("n1", old), &named("n1", new)).through("status");
        admit(request, &FakeLister::default()).is_ok()
    };

    assert!(!is_admitted("v1/Node", json!({"spec": {}}), json!({"spec": {"configSource": {}}})));
    assert!(is_admitted(
        "v1/Node",
        json!({"spec": {}}),
        json!({"spec": {"configSource": null, "taints": []}})
    ));

    for (new, expected) in [
        (json!({"status": {"currentVolumeAttributesClassName": ""}}), false),
        (json!({"spec": {"storageClassName": ""}}), false),
        (json!({"spec": {"selector": {}}}), false),
        (json!({"spec": {"volumeName": "", "accessModes": []}, "status": {"phase": ""}}), true),
    ] {
        assert_eq!(
            is_admitted("v1/PersistentVolumeClaim", json!({"spec": {}}), new.clone()),
            expected,
            "{new}"
        );
    }

    let pod =
        |claim: Json| json!({"spec": {"nodeName": "n1"}, "status": {"extendedResourceClaimStatus": claim}});
    assert!(is_admitted("v1/Pod", pod(json!({})), pod(json!({"requestMappings": []}))));
    assert!(!is_admitted("v1/Pod", json!({"spec": {"nodeName": "n1"}}), pod(json!({}))));
}

#[test]
fn kubelets_create_leases_csi_nodes_and_slices_of_their_node() {
    let lister = FakeLister::default();
    let lease = |name: &str| TestRequest::create("coordination.k8s.io/v1/Lease", &named(name, json!({})));

    assert_eq!(admit(lease("n1").in_namespace("kube-node-lease"), &lister), Ok(()));
    assert_eq!(
        admit(lease("n2").in_namespace("kube-node-lease"), &lister),
        forbidden(
            "leases.coordination.k8s.io \"n2\"",
            "can only access node lease with the same name as the requesting node"
        )
    );
    assert_eq!(
        admit(lease("n1"), &lister),
        forbidden(
            "leases.coordination.k8s.io \"n1\"",
            "can only access leases in the \"kube-node-lease\" system namespace"
        )
    );

    let csi = |name: &str| {
        let object = named(name, json!({"spec": {"drivers": []}}));
        admit(TestRequest::create("storage.k8s.io/v1/CSINode", &object), &lister)
    };
    assert_eq!(csi("n1"), Ok(()));
    let rejected = "can only access CSINode with the same name as the requesting node";
    assert_eq!(csi("n2"), forbidden("csinodes.storage.k8s.io \"n2\"", rejected));

    let pool = json!({"name": "p", "generation": 1, "resourceSliceCount": 1});
    let slice = |node: &str| named("s", json!({"spec": {"driver": "d", "nodeName": node, "pool": pool}}));
    let kind = "resource.k8s.io/v1/ResourceSlice";
    assert_eq!(admit(TestRequest::create(kind, &slice("n1")), &lister), Ok(()));
    assert_eq!(admit(TestRequest::delete(kind, &slice("n1")), &lister), Ok(()));

    let rejected = |verb: &str| {
        let why = format!("can only {verb} ResourceSlice with the same NodeName as the requesting node");
        forbidden("resourceslices.resource.k8s.io \"s\"", &why)
    };
    assert_eq!(admit(TestRequest::create(kind, &slice("n2")), &lister), rejected("create"));
    assert_eq!(admit(TestRequest::delete(kind, &slice("n2")), &lister), rejected("delete"));
}

#[test]
fn kubelets_request_certificates_in_their_name() {
    let create = |signer: &str, user: &str| {
        let request = certificate_request(signer, user, NODES);
        let kind = "certificates.k8s.io/v1/CertificateSigningRequest";
        admit(TestRequest::create(kind, &request), &FakeLister::default())
    };
    let rejected = |why: &str| forbidden("certificatesigningrequests.certificates.k8s.io \"c\"", why);

    for signer in ["kubernetes.io/kubelet-serving", "kubernetes.io/kube-apiserver-client-kubelet"] {
        assert_eq!(create(signer, "system:node:n1"), Ok(()));
        let other = rejected("can only create a node CSR with CN=system:node:n1");
        assert_eq!(create(signer, "system:node:n2"), other);
    }
    assert_eq!(create("example.com/signer", "system:node:n2"), Ok(()));

    let invalid =
        r#"{"metadata":{"name":"c"},"spec":{"request":"YQ==","signerName":"kubernetes.io/kubelet-serving"}}"#;
    let kind = "certificates.k8s.io/v1/CertificateSigningRequest";
    assert_eq!(
        admit(TestRequest::create(kind, invalid), &FakeLister::default()),
        rejected("unable to parse csr: PEM block type must be CERTIFICATE REQUEST")
    );
}

/// Requests a token with this binding and these audiences for a pod with these volumes.
fn request_token(binding: &Json, audiences: &[&str], volumes: &[Json], allowed: &str) -> Result<(), String> {
    use WatchedResource::{CsiDrivers, PersistentVolumeClaims, PersistentVolumes, Pods};

    let object = |name: &str, spec: Json| named(name, json!({"spec": spec}));
    let lister = FakeLister::default()
        .allowing(allowed)
        .with(Pods, &pod(json!({}), &json!({"nodeName": "n1", "volumes": volumes})))
        .with(PersistentVolumeClaims, &object("claim", json!({"volumeName": "volume"})))
        .with(PersistentVolumeClaims, &object("p-e", json!({"volumeName": "old"})))
        .with(PersistentVolumes, &object("volume", json!({"csi": {"driver": "driver"}})))
        .with(PersistentVolumes, &object("old", json!({"awsElasticBlockStore": {"volumeID": "v"}})))
        .with(CsiDrivers, &object("driver", json!({"tokenRequests": [{"audience": "csi"}]})))
        .with(CsiDrivers, &object("ebs.csi.aws.com", json!({"tokenRequests": [{"audience": "aws"}]})));

    let document = json!({"spec": {"audiences": audiences, "boundObjectRef": binding}});
    let account = TestRequest::create("v1/ServiceAccount", r#"{"metadata":{"name":"sa"}}"#);
    admit(account.post("token", "sa", "authentication.k8s.io/v1/TokenRequest", &document), &lister)
}

#[test]
fn kubelets_get_tokens_only_for_pods_of_their_node() {
    let rejected = |why: &str| forbidden("serviceaccounts \"sa\"", why);
    let bound = |kind, name, uid| json!({"apiVersion": "v1", "kind": kind, "name": name, "uid": uid});
    let token = [json!({"name": "t", "projected": {"sources": [{"serviceAccountToken": {"path": "t"}}]}})];
    let recreated = "the UID in the bound object reference (old) does not match the UID in record. \
                     The object might have been deleted and then recreated";

    for (binding, outcome) in [
        (bound("Pod", "p", "pod-uid"), Ok(())),
        (json!({}), rejected("node requested token not bound to a pod")),
        (bound("Secret", "p", "pod-uid"), rejected("node requested token not bound to a pod")),
        (bound("Pod", "p", ""), rejected("node requested token with a pod binding without a uid")),
        (bound("Pod", "q", "pod-uid"), Err("pod \"q\" not found".to_owned())),
        (bound("Pod", "p", "old"), rejected(recreated)),
    ] {
        assert_eq!(request_token(&binding, &[], &token, ""), outcome, "{binding}");
    }
}

#[test]
fn kubelets_get_tokens_only_for_audiences_of_the_pod() {
    let rejected = |why: &str| forbidden("serviceaccounts \"sa\"", why);
    let bound = json!({"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "pod-uid"});
    let not_found = |audience: &str| {
        rejected(&format!(
            "audience \"{audience}\" not found in pod spec volume, system:node:n1 is not authorized to request tokens for \
             this audience"
        ))
    };

    let token = json!({"serviceAccountToken": {"path": "t", "audience": "a"}});
    for (audience, volume, outcome) in [
        ("a", json!({"name": "v", "projected": {"sources": [token]}}), Ok(())),
        ("csi", json!({"name": "v", "csi": {"driver": "driver"}}), Ok(())),
        ("csi", json!({"name": "v", "persistentVolumeClaim": {"claimName": "claim"}}), Ok(())),
        ("aws", json!({"name": "e", "ephemeral": {"volumeClaimTemplate": {"spec": {}}}}), Ok(())),
        ("aws", json!({"name": "v", "awsElasticBlockStore": {"volumeID": "v"}}), Ok(())),
        ("a", json!({"name": "v", "csi": {"driver": "driver"}}), not_found("a")),
    ] {
        let volumes = [volume];
        assert_eq!(request_token(&bound, &[audience], &volumes, ""), outcome, "{audience} {volumes:?}");
    }

    let allowed = "request-serviceaccounts-token-audience a sa";
    let empty_dir = [json!({"name": "v", "emptyDir": {}})];
    assert_eq!(request_token(&bound, &[], &empty_dir, ""), not_found(""));
    assert_eq!(request_token(&bound, &["a"], &empty_dir, allowed), Ok(()));
    let too_many = rejected("node may only request 0 or 1 audiences");
    assert_eq!(request_token(&bound, &["a", "b"], &empty_dir, ""), too_many);

    let claim = |name: &str| json!({"name": name, "persistentVolumeClaim": {"claimName": "x"}});
    let why = "error validating audience \"a\": persistentvolumeclaim \"x\" not found";
    assert_eq!(request_token(&bound, &["a"], &[claim("v")], allowed), rejected(why));

    let volumes = [json!({"name": "v", "csi": {"driver": "x"}}), claim("w")];
    let why = "error validating audience \"a\": \
               [csidriver.storage.k8s.io \"x\" not found, persistentvolumeclaim \"x\" not found]";
    assert_eq!(request_token(&bound, &["a"], &volumes, ""), rejected(why));
}

#[test]
fn kubelets_request_certificates_only_of_the_signers_of_the_pod() {
    let source = json!({"podCertificate": {"signerName": "a.io/mounted", "keyType": "ED25519"}});
    let volumes = json!([{"name": "v", "projected": {"sources": [source]}}]);
    let spec = json!({"nodeName": "n1", "serviceAccountName": "sa", "volumes": volumes});
    let lister = FakeLister::default()
        .allowing("request-serviceaccounts-podcertificate-signer a.io:granted sa")
        .with(WatchedResource::Nodes, NODE)
        .with(WatchedResource::Pods, &pod(json!({}), &spec))
        .with(WatchedResource::ServiceAccounts, r#"{"metadata":{"name":"sa","uid":"sa-uid"}}"#);

    let create = |minor: u8, signer: &str| {
        let spec = json!({
            "signerName": signer, "nodeName": "n1", "nodeUID": "node-uid", "podName": "p",
            "podUID": "pod-uid", "serviceAccountName": "sa", "serviceAccountUID": "sa-uid",
        });
        let kind = "certificates.k8s.io/v1beta1/PodCertificateRequest";
        let request = TestRequest::create(kind, &named("c", json!({"spec": spec})));
        admit(request.in_version(minor).enabling(Gate::PodCertificateRequest), &lister)
    };

    assert_eq!(create(37, "a.io/mounted"), Ok(()));
    assert_eq!(create(37, "a.io/granted"), Ok(()));
    let why = "pod \"ns/p\" does not mount a podCertificate projected volume for signer \"a.io/other\"";
    assert_eq!(create(37, "a.io/other"), forbidden("podcertificaterequests.certificates.k8s.io \"c\"", why));
    assert_eq!(create(36, "a.io/other"), Ok(()));
}

#[test]
fn kubelets_do_not_change_node_allocatable_claims_since_1_37() {
    let old = pod(json!({}), &json!({"nodeName": "n1"}));
    let mut new = old.clone();
    new["status"] = json!({"nodeAllocatableResourceClaimStatuses": [{"resourceClaimName": "a"}]});
    let update = |minor: u8, old: &Json| {
        let request = TestRequest::update("v1/Pod", old, &new).through("status");
        admit(request.in_version(minor), &FakeLister::default())
    };

    let why = "node \"n1\" cannot update node allocatable resource claim statuses";
    assert_eq!(update(37, &old), forbidden("pods \"p\"", why));
    assert_eq!(update(37, &new), Ok(()));
    assert_eq!(update(36, &old), Ok(()));
}

#[test]
fn status_of_a_csi_node_needs_its_gate_and_keeps_the_spec() {
    let status = |drivers: Json| {
        let old = named("n1", json!({"spec": {"drivers": []}}));
        let new = named("n1", json!({"spec": {"drivers": drivers}}));
        TestRequest::update("storage.k8s.io/v1/CSINode", &old, &new).through("status").in_version(37)
    };
    let lister = FakeLister::default();
    let rejected = |why: &str| forbidden("csinodes.storage.k8s.io \"n1\"", why);

    assert_eq!(admit(status(json!([])), &lister), rejected("CSIVolumeHealth feature gate is disabled"));
    assert_eq!(admit(status(json!([])).enabling(Gate::CSIVolumeHealth), &lister), Ok(()));

    let changed = status(json!([{"name": "d", "nodeID": "n"}])).enabling(Gate::CSIVolumeHealth);
    assert_eq!(
        admit(changed, &lister),
        rejected("node \"n1\" is not allowed to modify CSINode spec via status")
    );
}
