//! kube-controller-manager and kube-scheduler, under their own accounts, with Pintle's API server. Pintle's
//! own controllers are off, and the test plays the kubelet.

use super::{Api, DEPLOYMENT, DEPLOYMENTS, config_map, exists, is_not_found};
use pintle_meta::value::parse;
use pintle_meta::{Object, Value, base64};
use pintle_testkit::pki::Subject;
use pintle_tests::Implementation::Pintle;
use pintle_tests::{Connection, ControlPlane, request};
use serde_json::json;
use std::collections::BTreeSet;
use std::fs;

const CSRS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
const PODS: &str = "/api/v1/namespaces/default/pods";
const REPLICA_SETS: &str = "/apis/apps/v1/namespaces/default/replicasets";

const AUDIT_POLICY: &str = "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}";
const NODE: &str = r#"{"metadata": {"name": "worker"}, "status": {
    "capacity": {"cpu": "2", "memory": "4Gi", "pods": "10"},
    "conditions": [{"type": "Ready", "status": "True"}]
}}"#;

#[tokio::test]
async fn controller_manager_and_scheduler_run_on_api_server() {
    if !ControlPlane::is_installed() {
        return;
    }

    let plane = ControlPlane::new().await;
    fs::write(plane.path("audit.yaml"), AUDIT_POLICY).unwrap();
    let _storage = plane.start_storage(Pintle).await;
    let flags = ["--audit-policy-file=audit.yaml", "--audit-log-path=audit.log"];
    let mut api = plane.start_apiserver(Pintle, &flags).await;
    let controller_manager = plane.start_controller_manager(api.server.address).await;
    let scheduler = plane.start_scheduler(api.server.address).await;

    for component in ["kube-controller-manager", "kube-scheduler"] {
        let has_holder = |lease: &Value| !lease.text_at(&["spec", "holderIdentity"]).is_empty();
        api.until(&format!("{LEASES}/{component}"), has_holder).await;
    }

    let mut kubelet = kubelet_certificate_is_signed(&plane, &mut api).await;
    kubelet_registers_only_its_node(&mut kubelet).await;
    deployment_becomes_bound_pods(&mut api).await;
    garbage_is_collected(&mut api, &mut kubelet).await;
    namespace_is_deleted_with_its_content(&mut api).await;

    for log in [controller_manager.log(), scheduler.log()] {
        let forbidden = log.lines().find(|line| line.to_lowercase().contains("forbidden"));
        assert_eq!(forbidden, None);
    }
    own_accounts_are_never_forbidden(&fs::read_to_string(plane.path("audit.log")).unwrap());
}

/// The controller manager approves and signs the request. Returns a connection with the new certificate.
async fn kubelet_certificate_is_signed(plane: &ControlPlane, api: &mut Api) -> Connection {
    let signing_request = Subject::default().user("system:node:worker", "system:nodes").request();
    let csr = json!({"metadata": {"name": "worker"}, "spec": {
        "request": base64::encode(signing_request.pem.as_bytes()),
        "signerName": "kubernetes.io/kube-apiserver-client-kubelet",
        "usages": ["digital signature", "client auth"],
    }});
    api.ok("POST", CSRS, &csr.to_string()).await;

    let is_signed = |csr: &Value| !csr.text_at(&["status", "certificate"]).is_empty();
    let signed = api.until(&format!("{CSRS}/worker"), is_signed).await;

    let certificate = base64::decode(signed.text_at(&["status", "certificate"]).as_bytes()).unwrap();
    fs::write(plane.path("kubelet.crt"), certificate).unwrap();
    fs::write(plane.path("kubelet.key"), signing_request.key).unwrap();
    plane.connect_to_apiserver(api.server.address, Some("kubelet")).await.unwrap()
}

async fn kubelet_registers_only_its_node(kubelet: &mut Connection) {
    let own = kubelet.post("/api/v1/nodes", NODE).await;
    assert_eq!(own.status, 201, "{}", own.text());

    let other = kubelet.post("/api/v1/nodes", NODE.replace("worker", "other")).await;
    assert_eq!(other.status, 403, "{}", other.text());
    assert!(other.text().contains("is not allowed to modify node"), "{}", other.text());
}

async fn deployment_becomes_bound_pods(api: &mut Api) {
    // Pods are forbidden until their ServiceAccount exists.
    api.until("/api/v1/namespaces/default/serviceaccounts/default", exists).await;
    api.ok("POST", DEPLOYMENTS, DEPLOYMENT).await;

    let bound = format!("{PODS}?fieldSelector=spec.nodeName%3Dworker");
    api.until(&bound, |pods| pods.items_at(&["items"]).len() == 2).await;
    let counts_pods = |deployment: &Value| deployment.at(&["status", "replicas"]) == Some(&Value::Int(2));
    api.until(&format!("{DEPLOYMENTS}/web"), counts_pods).await;
}

async fn garbage_is_collected(api: &mut Api, kubelet: &mut Connection) {
    assert_eq!(api.names(REPLICA_SETS).await.len(), 1);
    api.ok("DELETE", &format!("{DEPLOYMENTS}/web"), "").await;

    // A bound Pod stays until its kubelet confirms the deletion.
    let is_terminating = |pod: &Value| pod.at(&["metadata", "deletionTimestamp"]).is_some();
    let pods = api.until(PODS, |pods| pods.items_at(&["items"]).iter().all(is_terminating)).await;
    assert_eq!(pods.items_at(&["items"]).len(), 2);
    for pod in pods.items_at(&["items"]) {
        let path = format!("{PODS}/{}?gracePeriodSeconds=0", pod.name());
        let response = kubelet.send(request("DELETE", &path, &[], "")).await.unwrap();
        assert_eq!(response.status, 200, "{}", response.text());
    }

    assert_eq!(api.names(REPLICA_SETS).await, [""; 0]);
    assert_eq!(api.names(PODS).await, [""; 0]);
}

async fn namespace_is_deleted_with_its_content(api: &mut Api) {
    let namespace = "/api/v1/namespaces/shop";
    api.ok("POST", "/api/v1/namespaces", r#"{"metadata": {"name": "shop"}}"#).await;
    api.ok("POST", &format!("{namespace}/configmaps"), &config_map("prices", "shop")).await;
    let content = ["configmaps/prices", "configmaps/kube-root-ca.crt", "serviceaccounts/default"];
    for object in content {
        api.until(&format!("{namespace}/{object}"), exists).await;
    }

    api.ok("DELETE", namespace, "").await;
    api.until(namespace, is_not_found).await;
    for object in content {
        api.error(404, "GET", &format!("{namespace}/{object}"), "").await;
    }
}

/// The audit log also has the rejections that a peer does not log.
fn own_accounts_are_never_forbidden(audit_log: &str) {
    let mut users = BTreeSet::new();
    // The server may be writing the last line.
    for line in audit_log.split_inclusive('\n').filter(|line| line.ends_with('\n')) {
        let event = parse(line.as_bytes()).unwrap();
        assert_ne!(event.text_at(&["annotations", "authorization.k8s.io/decision"]), "forbid", "{line}");
        users.insert(event.text_at(&["user", "username"]).to_owned());
    }

    for user in [
        "system:kube-controller-manager",
        "system:kube-scheduler",
        "system:serviceaccount:kube-system:certificate-controller",
        "system:serviceaccount:kube-system:deployment-controller",
        "system:serviceaccount:kube-system:generic-garbage-collector",
        "system:serviceaccount:kube-system:namespace-controller",
        "system:serviceaccount:kube-system:replicaset-controller",
    ] {
        assert!(users.contains(user), "no request of {user} among those of {users:?}");
    }
}
