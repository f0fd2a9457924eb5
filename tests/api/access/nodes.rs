//! Kubelets: what their certificates allow under `--authorization-mode=Node,RBAC`, and who signs them.

use crate::fixtures::{PODS, RBAC, SECRETS, SERVICE_ACCOUNTS, named, role, role_binding, rule};
use pintle_testkit::pki::{Subject, private_key};
use pintle_tests::{Apiserver, Directory, Protocol, Reply, issue_clients, request};
use serde_json::{Value as Json, json};

const REQUESTS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";

/// Server with two kubelets, and a user without rights.
struct Cluster {
    server: Apiserver,
    files: Directory,
}

impl Cluster {
    async fn start() -> Cluster {
        let files = Directory::new();
        let nodes = "system:nodes";
        issue_clients(
            files.path(),
            &[("n1", "system:node:n1", nodes), ("n2", "system:node:n2", nodes), ("bob", "bob", "dev")],
        );

        let key = files.write("tokens.key", &private_key());
        let server = Apiserver::in_memory(&[
            "--service-account-issuer=https://kubernetes.test",
            &format!("--service-account-key-file={}", key.display()),
            &format!("--service-account-signing-key-file={}", key.display()),
            "--authorization-mode=Node,RBAC",
            "--enable-admission-plugins=NodeRestriction",
            "--disable-admission-plugins=ServiceAccount",
            &files.flag("--client-ca-file", "ca.crt"),
        ])
        .await;
        Cluster { server, files }
    }

    /// Sends a request as the user of a certificate. A PATCH is a merge patch.
    async fn send(&self, client: &str, method: &str, path: &str, body: &str) -> Reply {
        let certificate = self.files.path().join(format!("{client}.crt"));
        let content = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let mut connection = self.server.connect_as(&certificate, Protocol::H2).await;
        connection.send(request(method, path, &[("content-type", content)], body.to_owned())).await.unwrap()
    }

    /// Sends a request, and checks the status and a part of the response.
    async fn expect(&self, client: &str, request: &str, body: &str, status: u16, text: &str) -> Reply {
        let (method, path) = request.split_once(' ').unwrap();
        let reply = self.send(client, method, path, body).await;
        assert_eq!(reply.status, status, "{client} {request}: {}", reply.text());
        assert!(reply.text().contains(text), "{client} {request}: {}", reply.text());
        reply
    }
}

/// Pod on a node that uses a Secret.
fn pod(name: &str, node: &str, secret: &str) -> Json {
    let container = json!({"name": "c", "image": "i", "envFrom": [{"secretRef": {"name": secret}}]});
    json!({"metadata": {"name": name}, "spec": {"nodeName": node, "containers": [container]}})
}

#[tokio::test]
async fn kubelet_certificate_works_for_its_node() {
    let cluster = Cluster::start().await;
    let lease = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
    let csi = "/apis/storage.k8s.io/v1/csinodes";
    cluster.expect("n1", "GET /apis", "", 200, "").await;

    cluster.expect("n1", "GET /api/v1/nodes/n1", "", 404, "not found").await;
    cluster.expect("n1", "POST /api/v1/nodes", r#"{"metadata":{"name":"n1"}}"#, 201, "").await;
    cluster.expect("n1", "GET /api/v1/nodes?fieldSelector=metadata.name%3Dn1", "", 200, "").await;
    let ready = r#"{"status":{"conditions":[{"type":"Ready","status":"True"}]}}"#;
    cluster.expect("n1", "PATCH /api/v1/nodes/n1/status", ready, 200, "").await;

    cluster.expect("n1", &format!("POST {lease}"), r#"{"metadata":{"name":"n1"}}"#, 201, "").await;
    cluster.expect("n1", &format!("GET {lease}/n1"), "", 200, "").await;
    let csi_node = r#"{"metadata":{"name":"n1"},"spec":{"drivers":[]}}"#;
    cluster.expect("n1", &format!("POST {csi}"), csi_node, 201, "").await;
    cluster.expect("n1", "GET /api/v1/services", "", 200, "").await;

    // A new pod's secret is readable at once, which the graph of kube-apiserver does not guarantee.
    for name in ["a", "b", "c"] {
        cluster.server.create(SECRETS, &named(name)).await;
        cluster.server.create(PODS, &pod(name, "n1", name)).await;
        cluster.expect("n1", &format!("GET {SECRETS}/{name}"), "", 200, "").await;
    }

    cluster.expect("n1", "GET /api/v1/pods?fieldSelector=spec.nodeName%3Dn1", "", 200, "PodList").await;
    cluster.expect("n1", &format!("GET {PODS}/a"), "", 200, "").await;
    let running = r#"{"status":{"phase":"Running"}}"#;
    cluster.expect("n1", &format!("PATCH {PODS}/a/status"), running, 200, "").await;
    cluster.expect("n1", &format!("DELETE {PODS}/a?gracePeriodSeconds=0"), "", 200, "").await;
    cluster.expect("n1", &format!("GET {SECRETS}/a"), "", 403, "no relationship found").await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn kubelet_has_no_access_to_other_nodes() {
    let cluster = Cluster::start().await;
    cluster.server.create("/api/v1/nodes", r#"{"metadata":{"name":"n2"}}"#).await;
    cluster.server.create(SECRETS, r#"{"metadata":{"name":"s"}}"#).await;
    cluster.server.create(PODS, &pod("p", "n2", "s")).await;
    cluster.expect("n2", &format!("GET {SECRETS}/s"), "", 200, "").await;

    let rejected = "no relationship found between node 'n1' and this object";
    cluster.expect("n1", &format!("GET {SECRETS}/s"), "", 403, rejected).await;
    cluster.expect("n1", &format!("GET {SECRETS}"), "", 403, "No Object name found").await;
    cluster.expect("n1", &format!("GET {PODS}/p"), "", 403, rejected).await;

    let selector = "can only list/watch pods with spec.nodeName field selector";
    cluster.expect("n1", "GET /api/v1/pods", "", 403, selector).await;
    cluster.expect("n1", "GET /api/v1/pods?fieldSelector=spec.nodeName%3Dn2", "", 403, selector).await;
    // Selectors of this old form of a watch are not used.
    cluster.expect("n1", "GET /api/v1/watch/pods?fieldSelector=spec.nodeName%3Dn1", "", 403, selector).await;

    cluster.expect("n1", "GET /api/v1/nodes/n2", "", 403, "only its own Node object").await;
    cluster.expect("n1", "DELETE /api/v1/nodes/n1", "", 403, "cannot delete").await;
    let label = r#"{"metadata":{"labels":{"a":"b"}}}"#;
    cluster.expect("n1", "PATCH /api/v1/nodes/n2", label, 403, "is not allowed to modify node").await;

    let status = r#"{"status":{"phase":"Failed"}}"#;
    cluster.expect("n1", &format!("PATCH {PODS}/p/status"), status, 403, "can only update pod status").await;
    cluster.expect("n1", &format!("DELETE {PODS}/p"), "", 403, "can only delete pods").await;
    let eviction = r#"{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"p"}}"#;
    cluster.expect("n1", &format!("POST {PODS}/p/eviction"), eviction, 403, "can only evict pods").await;
    let own_pod = pod("q", "n1", "s").to_string();
    cluster.expect("n1", &format!("POST {PODS}"), &own_pod, 403, "can only create mirror pods").await;

    cluster.expect("bob", "GET /api/v1/services", "", 403, "bob").await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn kubelet_gets_tokens_for_its_pods() {
    let cluster = Cluster::start().await;
    cluster.server.create(SERVICE_ACCOUNTS, r#"{"metadata":{"name":"sa"}}"#).await;
    let mut uids = Vec::new();
    for node in ["n1", "n2"] {
        let source = json!({"serviceAccountToken": {"path": "t", "audience": "vault"}});
        let mut pod = pod(node, node, "s");
        pod["spec"]["serviceAccountName"] = json!("sa");
        pod["spec"]["volumes"] = json!([{"name": "t", "projected": {"sources": [source]}}]);
        cluster.server.create(PODS, &pod).await;
        uids.push(
            cluster
                .server
                .get(&format!("{PODS}/{node}"))
                .await
                .json()
                .text_at(&["metadata", "uid"])
                .to_owned(),
        );
    }

    let path = "POST /api/v1/namespaces/default/serviceaccounts/sa/token";
    let token = |audience: &str, pod: usize| {
        let bound =
            json!({"apiVersion": "v1", "kind": "Pod", "name": format!("n{}", pod + 1), "uid": uids[pod]});
        json!({"spec": {"audiences": [audience], "boundObjectRef": bound}}).to_string()
    };
    cluster.expect("n1", path, &token("vault", 0), 201, "\"token\"").await;
    cluster.expect("n1", path, &token("vault", 1), 403, "bound to a pod scheduled on a different node").await;
    let audience = "system:node:n1 is not authorized to request tokens for this audience";
    cluster.expect("n1", path, &token("other", 0), 403, audience).await;
    cluster.expect("n1", path, r#"{"spec":{}}"#, 403, "node requested token not bound to a pod").await;
    cluster.server.stop().await;
}

/// CVE-2025-5187: the garbage collector deleted a node that had named a missing owner.
#[tokio::test]
async fn kubelet_can_not_delete_its_node_through_an_owner() {
    let cluster = Cluster::start().await;
    cluster.expect("n1", "POST /api/v1/nodes", r#"{"metadata":{"name":"n1"}}"#, 201, "").await;
    let owner = r#"{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"ConfigMap","name":"gone","uid":"1"}]}}"#;
    let error = "is not allowed to modify ownerReferences";
    for path in ["/api/v1/nodes/n1", "/api/v1/nodes/n1/status"] {
        cluster.expect("n1", &format!("PATCH {path}"), owner, 403, error).await;
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn certificates_are_approved_and_signed_with_rights_for_the_signer() {
    let cluster = Cluster::start().await;
    let csr = Subject::default().request().pem;
    let csr = pintle_meta::base64::encode(csr.as_bytes());
    let spec = json!({
        "request": csr, "signerName": "example.com/signer", "usages": ["client auth"],
        "username": "admin", "groups": ["system:masters"],
    });
    let status = json!({"conditions": [{"type": "Approved", "status": "True"}]});
    let object = json!({"metadata": {"name": "c"}, "spec": spec, "status": status}).to_string();

    let grant_to_bob = async |name: &str, verbs: &str, resources: &str, names: &str| {
        let role = role(name, &rule(verbs, "certificates.k8s.io", resources, names));
        cluster.server.create(&format!("{RBAC}/clusterroles"), &role).await;
        let binding = role_binding(name, "ClusterRole", name, "bob");
        cluster.server.create(&format!("{RBAC}/clusterrolebindings"), &binding).await;
    };
    let resources = ["", "/approval", "/status"].map(|part| format!("certificatesigningrequests{part}"));
    grant_to_bob("writer", "create,patch", &resources.join(","), "").await;

    // The requesting user is not what the client claims, and a new request is not approved.
    let created =
        cluster.expect("bob", &format!("POST {REQUESTS}"), &object, 201, r#""username":"bob""#).await;
    let text = created.text();
    assert!(!text.contains("system:masters") && !text.contains("Approved"), "{text}");

    let approved =
        r#"{"status":{"conditions":[{"type":"Approved","status":"True","reason":"R","message":"M"}]}}"#;
    let failed =
        r#"{"status":{"conditions":[{"type":"Failed","status":"True","reason":"R","message":"M"}]}}"#;
    let approve = format!("PATCH {REQUESTS}/c/approval");
    let sign = format!("PATCH {REQUESTS}/c/status");
    let rejected = "user not permitted to approve requests with signerName";
    cluster.expect("bob", &approve, approved, 403, rejected).await;
    cluster.expect("bob", &sign, failed, 403, "user not permitted to sign requests with signerName").await;

    grant_to_bob("signer", "approve,sign", "signers", "example.com/*").await;
    cluster.expect("bob", &approve, approved, 200, "lastTransitionTime").await;

    // A condition of the approval can't be removed or added through the status.
    cluster.expect("bob", &sign, failed, 422, "may not remove a condition of type").await;
    cluster.server.stop().await;
}
