//! What the kubelet of the node `n1` may and may not write.

use super::*;
use crate::WatchedResource;
use crate::testing::{FakeLister, TestRequest, certificate_request};
use pintle_identity::NODES;

const NODE: &str = r#"{"metadata":{"name":"n1","uid":"node-uid"}}"#;

/// Runs the plugin for the kubelet of the node `n1`.
fn admit(request: TestRequest, lister: &FakeLister) -> Result<(), String> {
    request.by("system:node:n1", NODES).mutated(&NodeRestriction, lister).map(drop)
}

fn forbidden(object: &str, why: &str) -> Result<(), String> {
    Err(format!("{object} is forbidden: {why}"))
}

fn pod(metadata: &str, spec: &str) -> String {
    format!(r#"{{"metadata":{{"name":"p","uid":"pod-uid"{metadata}}},"spec":{{{spec}}}}}"#)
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
    const MIRROR: &str = r#","annotations":{"kubernetes.io/config.mirror":"x"}"#;
    let owned = |owners: &str| format!(r#"{MIRROR},"ownerReferences":[{owners}]"#);
    let owner = |name: &str, uid: &str, more: &str| {
        format!(r#"{{"apiVersion":"v1","kind":"Node","name":"{name}","uid":"{uid}"{more}}}"#)
    };
    let controller = owner("n1", "node-uid", r#","controller":true"#);
    let blocking = owner("n1", "node-uid", r#","controller":true,"blockOwnerDeletion":true"#);
    let recreated = owner("n1", "old-uid", r#","controller":true"#);
    let here = r#""nodeName":"n1""#;
    let lister = FakeLister::default().with(WatchedResource::Nodes, NODE);

    for (metadata, spec, why) in [
        (owned(&controller), here, ""),
        (
            String::new(),
            here,
            "pod does not have \"kubernetes.io/config.mirror\" annotation, node \"n1\" can only create mirror pods",
        ),
        (
            MIRROR.to_owned(),
            r#""nodeName":"n2""#,
            "node \"n1\" can only create pods with spec.nodeName set to itself",
        ),
        (MIRROR.to_owned(), here, "node \"n1\" can only create pods with an owner reference set to itself"),
        (
            owned(&format!("{controller},{controller}")),
            here,
            "node \"n1\" can only create pods with a single owner reference set to itself",
        ),
        (
            owned(&owner("n2", "node-uid", "")),
            here,
            "node \"n1\" can only create pods with an owner reference set to itself",
        ),
        (
            owned(&owner("n1", "node-uid", "")),
            here,
            "node \"n1\" can only create pods with a controller owner reference set to itself",
        ),
        (owned(&blocking), here, "node \"n1\" must not set blockOwnerDeletion on an owner reference"),
        (owned(&recreated), here, "node n1 UID mismatch: expected old-uid got node-uid"),
        // CVE-2025-4563
        (
            owned(&controller),
            r#""nodeName":"n1","resourceClaims":[{"name":"a","resourceClaimName":"b"}]"#,
            "node \"n1\" can not create pods that reference resourceclaims",
        ),
        // CVE-2024-3177
        (
            owned(&controller),
            r#""nodeName":"n1","containers":[{"name":"c","envFrom":[{"secretRef":{"name":"s"}}]}]"#,
            "node \"n1\" can not create pods that reference secrets",
        ),
    ] {
        let created = admit(TestRequest::create("v1/Pod", &pod(&metadata, spec)), &lister);
        let wanted = if why.is_empty() { Ok(()) } else { forbidden("pods \"p\"", why) };
        assert_eq!(created, wanted, "{metadata} {spec}");
    }

    let unregistered =
        admit(TestRequest::create("v1/Pod", &pod(&owned(&controller), here)), &FakeLister::default());
    assert_eq!(unregistered, Err("node \"n1\" not found".to_owned()));
}

#[test]
fn kubelets_change_only_pods_of_their_node() {
    let here = pod("", r#""nodeName":"n1""#);
    let there = pod("", r#""nodeName":"n2""#);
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

    let status = |old: &str, new: &str| TestRequest::update("v1/Pod", old, new).through("status");
    assert_eq!(
        admit(status(&there, &there), &lister),
        rejected("node \"n1\" can only update pod status for pods with spec.nodeName set to itself")
    );

    let running = here.replace("\"spec\"", r#""status":{"phase":"Running"},"spec""#);
    assert_eq!(admit(status(&here, &running), &lister), Ok(()));

    for (new, why) in [
        (pod(r#","labels":{"a":"b"}"#, r#""nodeName":"n1""#), "node \"n1\" cannot update labels through pod status"),
        (
            here.replace("\"spec\"", r#""status":{"resourceClaimStatuses":[{"name":"a"}]},"spec""#),
            "node \"n1\" cannot update resource claim statues",
        ),
        (
            here.replace(
                "\"spec\"",
                r#""status":{"extendedResourceClaimStatus":{"resourceClaimName":"a","requestMappings":[]}},"spec""#,
            ),
            "node \"n1\" cannot update extended resource claim status",
        ),
    ] {
        assert_eq!(admit(status(&here, &new), &lister), rejected(why), "{new}");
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
    let node =
        |metadata: &str, spec: &str| format!(r#"{{"metadata":{{"name":"n1"{metadata}}},"spec":{{{spec}}}}}"#);
    let create = |metadata: &str, spec: &str| {
        admit(TestRequest::create("v1/Node", &node(metadata, spec)), &FakeLister::default())
    };
    let update = |metadata: &str, spec: &str| {
        let old = node(r#","labels":{"kubernetes.io/x":"1"}"#, "");
        admit(TestRequest::update("v1/Node", &old, &node(metadata, spec)), &FakeLister::default())
    };
    let labels = r#","labels":{"kubernetes.io/x":"1","role":"a"}"#;
    let taints = r#""taints":[{"key":"a","effect":"NoSchedule"}]"#;
    let source = r#""configSource":{"configMap":{"namespace":"a","name":"b","kubeletConfigKey":"c"}}"#;

    assert_eq!(create(r#","labels":{"role":"a","kubernetes.io/os":"linux"}"#, taints), Ok(()));
    assert_eq!(update(labels, ""), Ok(()));

    let rejected = |why: &str| forbidden("nodes \"n1\"", why);
    let restricted = r#","labels":{"node-restriction.kubernetes.io/a":"b","a.k8s.io/x":"1"}"#;
    assert_eq!(
        create(restricted, ""),
        rejected(
            "node \"n1\" is not allowed to set the following labels: a.k8s.io/x, node-restriction.kubernetes.io/a"
        )
    );
    assert_eq!(
        create("", source),
        rejected("node \"n1\" is not allowed to create pods with a non-nil configSource")
    );
    assert_eq!(
        update(labels, source),
        rejected("node \"n1\" is not allowed to update configSource to a new non-nil configSource")
    );
    assert_eq!(update(labels, taints), rejected("node \"n1\" is not allowed to modify taints"));

    // CVE-2025-5187
    let owned = format!(
        r#"{labels},"ownerReferences":[{{"apiVersion":"v1","kind":"ConfigMap","name":"gone","uid":"1"}}]"#
    );
    assert_eq!(update(&owned, ""), rejected("node \"n1\" is not allowed to modify ownerReferences"));
    assert_eq!(update("", ""), rejected("is not allowed to modify labels: kubernetes.io/x"));
}

#[test]
fn kubelets_update_only_capacity_and_conditions_of_claims() {
    let claim = |metadata: &str, status: &str| {
        format!(
            r#"{{"metadata":{{"name":"c"{metadata}}},"spec":{{"volumeName":"v"}},"status":{{{status}}}}}"#
        )
    };
    let update = |metadata: &str, status: &str| {
        let old = claim("", r#""phase":"Bound""#);
        let request = TestRequest::update("v1/PersistentVolumeClaim", &old, &claim(metadata, status));
        admit(request.through("status"), &FakeLister::default())
    };

    let resized = r#""phase":"Bound","capacity":{"storage":"2Gi"},"conditions":[{"type":"Resizing","status":"True"}],
        "allocatedResources":{"storage":"2Gi"},"allocatedResourceStatuses":{"storage":"NodeResizeInProgress"}"#;
    assert_eq!(update(r#","resourceVersion":"7""#, resized), Ok(()));
    assert_eq!(
        update(r#","labels":{"a":"b"}"#, r#""phase":"Pending""#),
        forbidden(
            "persistentvolumeclaims \"c\"",
            "node \"n1\" is not allowed to update fields other than status.quantity and status.conditions: \
             metadata.labels, status.phase"
        )
    );

    let whole = TestRequest::create("v1/PersistentVolumeClaim", &claim("", ""));
    assert_eq!(
        admit(whole, &FakeLister::default()),
        forbidden("persistentvolumeclaims \"c\"", "may only update PVC status")
    );
}

#[test]
fn empty_values_differ_from_absent_ones_if_go_has_a_pointer() {
    let object = |members: &str| format!(r#"{{"metadata":{{"name":"n1"}},{members}}}"#);
    let is_admitted = |kind: &str, old: &str, new: &str| {
        let request = TestRequest::update(kind, &object(old), &object(new)).through("status");
        admit(request, &FakeLister::default()).is_ok()
    };

    assert!(!is_admitted("v1/Node", r#""spec":{}"#, r#""spec":{"configSource":{}}"#));
    assert!(is_admitted("v1/Node", r#""spec":{}"#, r#""spec":{"configSource":null,"taints":[]}"#));

    for (new, expected) in [
        (r#""status":{"currentVolumeAttributesClassName":""}"#, false),
        (r#""spec":{"storageClassName":""}"#, false),
        (r#""spec":{"selector":{}}"#, false),
        (r#""spec":{"volumeName":"","accessModes":[]},"status":{"phase":""}"#, true),
    ] {
        assert_eq!(is_admitted("v1/PersistentVolumeClaim", r#""spec":{}"#, new), expected, "{new}");
    }

    let pod = |mappings: &str| {
        format!(r#""spec":{{"nodeName":"n1"}},"status":{{"extendedResourceClaimStatus":{{{mappings}}}}}"#)
    };
    assert!(is_admitted("v1/Pod", &pod(""), &pod(r#""requestMappings":[]"#)));
    assert!(!is_admitted("v1/Pod", r#""spec":{"nodeName":"n1"}"#, &pod("")));
}

#[test]
fn kubelets_create_leases_csi_nodes_and_slices_of_their_node() {
    let lister = FakeLister::default();
    let lease = |name: &str| {
        TestRequest::create("coordination.k8s.io/v1/Lease", &format!(r#"{{"metadata":{{"name":"{name}"}}}}"#))
    };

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
        let object = format!(r#"{{"metadata":{{"name":"{name}"}},"spec":{{"drivers":[]}}}}"#);
        admit(TestRequest::create("storage.k8s.io/v1/CSINode", &object), &lister)
    };
    assert_eq!(csi("n1"), Ok(()));
    let rejected = "can only access CSINode with the same name as the requesting node";
    assert_eq!(csi("n2"), forbidden("csinodes.storage.k8s.io \"n2\"", rejected));

    let slice = |node: &str| {
        format!(
            r#"{{"metadata":{{"name":"s"}},"spec":{{"driver":"d","nodeName":"{node}","pool":{{"name":"p","generation":1,
                "resourceSliceCount":1}}}}}}"#
        )
    };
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
fn request_token(binding: &str, audiences: &str, volumes: &str, allowed: &str) -> Result<(), String> {
    let lister = FakeLister::default()
        .allowing(allowed)
        .with(WatchedResource::Pods, &pod("", &format!(r#""nodeName":"n1","volumes":[{volumes}]"#)))
        .with(
            WatchedResource::PersistentVolumeClaims,
            r#"{"metadata":{"name":"claim"},"spec":{"volumeName":"volume"}}"#,
        )
        .with(
            WatchedResource::PersistentVolumeClaims,
            r#"{"metadata":{"name":"p-e"},"spec":{"volumeName":"old"}}"#,
        )
        .with(
            WatchedResource::PersistentVolumes,
            r#"{"metadata":{"name":"volume"},"spec":{"csi":{"driver":"driver"}}}"#,
        )
        .with(
            WatchedResource::PersistentVolumes,
            r#"{"metadata":{"name":"old"},"spec":{"awsElasticBlockStore":{"volumeID":"v"}}}"#,
        )
        .with(
            WatchedResource::CsiDrivers,
            r#"{"metadata":{"name":"driver"},"spec":{"tokenRequests":[{"audience":"csi"}]}}"#,
        )
        .with(
            WatchedResource::CsiDrivers,
            r#"{"metadata":{"name":"ebs.csi.aws.com"},"spec":{"tokenRequests":[{"audience":"aws"}]}}"#,
        );

    let document = format!(r#"{{"spec":{{"audiences":[{audiences}],"boundObjectRef":{{{binding}}}}}}}"#);
    let account = TestRequest::create("v1/ServiceAccount", r#"{"metadata":{"name":"sa"}}"#);
    admit(account.post("token", "sa", "authentication.k8s.io/v1/TokenRequest", &document), &lister)
}

#[test]
fn kubelets_get_tokens_only_for_pods_of_their_node() {
    let rejected = |why: &str| forbidden("serviceaccounts \"sa\"", why);
    let bound = r#""apiVersion":"v1","kind":"Pod","name":"p""#;
    let token = r#"{"name":"t","projected":{"sources":[{"serviceAccountToken":{"path":"t"}}]}}"#;

    for (binding, outcome) in [
        (format!(r#"{bound},"uid":"pod-uid""#), Ok(())),
        (String::new(), rejected("node requested token not bound to a pod")),
        (
            r#""apiVersion":"v1","kind":"Secret","name":"p","uid":"pod-uid""#.to_owned(),
            rejected("node requested token not bound to a pod"),
        ),
        (bound.to_owned(), rejected("node requested token with a pod binding without a uid")),
        (bound.replace("\"p\"", "\"q\"") + r#","uid":"pod-uid""#, Err("pod \"q\" not found".to_owned())),
        (
            format!(r#"{bound},"uid":"old""#),
            rejected(
                "the UID in the bound object reference (old) does not match the UID in record. The object might have been \
                 deleted and then recreated",
            ),
        ),
    ] {
        assert_eq!(request_token(&binding, "", token, ""), outcome, "{binding}");
    }
}

#[test]
fn kubelets_get_tokens_only_for_audiences_of_the_pod() {
    let rejected = |why: &str| forbidden("serviceaccounts \"sa\"", why);
    let bound = r#""apiVersion":"v1","kind":"Pod","name":"p","uid":"pod-uid""#;
    let not_found = |audience: &str| {
        rejected(&format!(
            "audience \"{audience}\" not found in pod spec volume, system:node:n1 is not authorized to request tokens for \
             this audience"
        ))
    };

    for (audiences, volume, allowed, outcome) in [
        (
            r#""a""#,
            r#"{"name":"v","projected":{"sources":[{"serviceAccountToken":{"path":"t","audience":"a"}}]}}"#,
            "",
            Ok(()),
        ),
        (r#""csi""#, r#"{"name":"v","csi":{"driver":"driver"}}"#, "", Ok(())),
        (r#""csi""#, r#"{"name":"v","persistentVolumeClaim":{"claimName":"claim"}}"#, "", Ok(())),
        (r#""aws""#, r#"{"name":"e","ephemeral":{"volumeClaimTemplate":{"spec":{}}}}"#, "", Ok(())),
        (r#""aws""#, r#"{"name":"v","awsElasticBlockStore":{"volumeID":"v"}}"#, "", Ok(())),
        (r#""a""#, r#"{"name":"v","csi":{"driver":"driver"}}"#, "", not_found("a")),
        ("", r#"{"name":"v","emptyDir":{}}"#, "", not_found("")),
        (r#""a""#, r#"{"name":"v","emptyDir":{}}"#, "request-serviceaccounts-token-audience a sa", Ok(())),
        (
            r#""a","b""#,
            r#"{"name":"v","emptyDir":{}}"#,
            "",
            rejected("node may only request 0 or 1 audiences"),
        ),
        (
            r#""a""#,
            r#"{"name":"v","persistentVolumeClaim":{"claimName":"x"}}"#,
            "request-serviceaccounts-token-audience a sa",
            rejected("error validating audience \"a\": persistentvolumeclaim \"x\" not found"),
        ),
        (
            r#""a""#,
            r#"{"name":"v","csi":{"driver":"x"}},{"name":"w","persistentVolumeClaim":{"claimName":"x"}}"#,
            "",
            rejected(
                "error validating audience \"a\": [csidriver.storage.k8s.io \"x\" not found, persistentvolumeclaim \"x\" not \
                 found]",
            ),
        ),
    ] {
        assert_eq!(request_token(bound, audiences, volume, allowed), outcome, "{audiences} {volume}");
    }
}
