//! A control plane with the users, webhooks and priority levels that the workload needs.

use pintle_meta::base64;
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::{
    Cluster, ControlPlane, ControlPlaneServer, Directory, Implementation, Planned, Reply, Scrape, TOKEN,
    WebhookServer, request,
};
use serde_json::{Value as Json, json};
use std::net::SocketAddr;
use tokio::net::TcpSocket;

pub(super) const TEMPLATES: &str = "/api/v1/namespaces/default/podtemplates";
pub(super) const SUMS: &str = "/apis/example.com/v1/sums";
const FLOW_CONTROL: &str = "/apis/flowcontrol.apiserver.k8s.io/v1";

/// Users with all rights. Each has a FlowSchema of its name; the levels of the last two have a single seat.
const USERS: [&str; 3] = ["load", "rejected", "queued"];

pub(super) struct Setup {
    admin: Cluster<ControlPlaneServer>,
    pub(super) storage: Process,
    /// Never responds.
    pub(super) hanging: WebhookServer,
    _denying: WebhookServer,
    /// Refuses connections.
    _dead: TcpSocket,
    plane: ControlPlane,
}

impl Setup {
    pub(super) async fn start(implementation: Implementation, slow_webhook_seconds: u32) -> Setup {
        let plane = ControlPlane::new().await;
        let mut tokens = std::fs::read_to_string(plane.path("pki/tokens.csv")).unwrap().trim_end().to_owned();
        for user in USERS.into_iter().chain(["stranger"]) {
            tokens += &format!("\n{user},{user},{user}");
        }
        std::fs::write(plane.path("pki/tokens.csv"), tokens).unwrap();

        let storage = plane.start_storage(implementation).await;
        let version = format!("--emulated-version={}", plane.kube_apiserver_version().await);
        let mut admin = plane.start_apiserver(implementation, &[&version]).await;

        let directories = [Directory::new(), Directory::new()];
        let hanging = WebhookServer::start_with_tls(Planned::Never, directories[0].path()).await;
        let denying = WebhookServer::start_with_tls(Planned::Computed(denial), directories[1].path()).await;
        let dead = TcpSocket::new_v4().unwrap();
        dead.bind("127.0.0.1:0".parse().unwrap()).unwrap();

        let webhooks = [
            webhook("slow", hanging.address(), &directories[0], "Ignore", slow_webhook_seconds),
            webhook("hanging", hanging.address(), &directories[0], "Fail", 30),
            webhook("dead", dead.local_addr().unwrap(), &directories[0], "Fail", 30),
            webhook("denying", denying.address(), &directories[1], "Fail", 30),
        ];
        let configuration = json!({"metadata": {"name": "all"}, "webhooks": webhooks});
        admin
            .ok(
                "POST",
                "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations",
                &configuration,
            )
            .await;
        admin.ok("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", &expensive_crd()).await;
        let schemas = create_users(&mut admin).await;

        let setup = Setup { admin, storage, hanging, _denying: denying, _dead: dead, plane };
        for (user, schema) in USERS.into_iter().zip(schemas) {
            eventually!({
                let reply = setup.send(user, "POST", TEMPLATES, template("probe", "denying")).await.await;
                reply.text().contains("denied the request")
                    && reply.header("x-kubernetes-pf-flowschema-uid") == schema
            })
            .await;
        }
        eventually!(setup.send("load", "GET", SUMS, String::new()).await.await.status == 200).await;
        setup
    }

    /// Opens a connection, and returns the exchange on it. Dropping that gives the request up.
    pub(super) async fn send(
        &self,
        user: &str,
        method: &str,
        path: &str,
        body: String,
    ) -> impl Future<Output = Reply> + Send + use<> {
        let mut connection = self.plane.connect_to_apiserver(self.admin.server.address, None).await.unwrap();
        let content_type =
            if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let token = format!("Bearer {user}");
        let request =
            request(method, path, &[("authorization", &token), ("content-type", content_type)], body);
        async move { connection.send(request).await.unwrap() }
    }

    pub(super) async fn scrape(&self) -> Scrape {
        Scrape::parse(&self.read("/metrics").await)
    }

    /// Gets a path as the administrator, whom flow control exempts.
    pub(super) async fn read(&self, path: &str) -> String {
        let mut connection = self.plane.connect_to_apiserver(self.admin.server.address, None).await.unwrap();
        let reply = connection.get(path, &[("authorization", TOKEN)]).await;
        assert_eq!(reply.status, 200, "{}", reply.text());
        reply.text().to_owned()
    }
}

/// PodTemplate that is sent to the webhook of this name. No server writes this resource by itself.
pub(super) fn template(name: &str, webhook: &str) -> String {
    let pod = json!({"spec": {"containers": [{"name": "a", "image": "a:1"}]}});
    json!({"metadata": {"name": name, "labels": {"webhook": webhook}}, "template": pod}).to_string()
}

fn webhook(name: &str, address: SocketAddr, certificates: &Directory, policy: &str, seconds: u32) -> Json {
    let ca = base64::encode(&std::fs::read(certificates.path().join("ca.crt")).unwrap());
    json!({
        "name": format!("{name}.example.com"), "sideEffects": "None", "admissionReviewVersions": ["v1"],
        "timeoutSeconds": seconds, "failurePolicy": policy, "objectSelector": {"matchLabels": {"webhook": name}},
        "clientConfig": {"url": format!("https://{address}/{name}"), "caBundle": ca},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["podtemplates"]}],
    })
}

fn denial(review: &str) -> String {
    let review: Json = serde_json::from_str(review).unwrap();
    let response = json!({"uid": review["request"]["uid"], "allowed": false});
    json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response}).to_string()
}

/// CRD whose rule takes so long that writes in parallel wait for a processor.
fn expensive_crd() -> Json {
    let numbers = json!({
        "type": "array", "maxItems": 300, "items": {"type": "integer"},
        "x-kubernetes-validations": [{"rule": "self.all(a, self.all(b, a + b >= 0))"}],
    });
    let schema = json!({"openAPIV3Schema": {"type": "object", "properties": {"numbers": numbers}}});
    json!({"metadata": {"name": "sums.example.com"}, "spec": {
        "group": "example.com", "scope": "Cluster", "names": {"plural": "sums", "kind": "Sum"},
        "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}],
    }})
}

/// Returns the UIDs of their FlowSchemas.
async fn create_users(admin: &mut Cluster<ControlPlaneServer>) -> Vec<String> {
    let binding = json!({
        "metadata": {"name": "users"}, "subjects": USERS.map(|name| json!({"kind": "User", "name": name})),
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
    });
    admin.ok("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", &binding).await;

    let mut schemas = Vec::new();
    for (name, (shares, response)) in USERS.into_iter().zip([(1000, "Queue"), (1, "Reject"), (1, "Queue")]) {
        let mut limited = json!({
            "nominalConcurrencyShares": shares, "borrowingLimitPercent": 0, "limitResponse": {"type": response},
        });
        if response == "Queue" {
            limited["limitResponse"]["queuing"] =
                json!({"queues": 1, "handSize": 1, "queueLengthLimit": 100});
        }
        let level = json!({"metadata": {"name": name}, "spec": {"type": "Limited", "limited": limited}});
        admin.ok("POST", &format!("{FLOW_CONTROL}/prioritylevelconfigurations"), &level).await;

        let everything = json!({"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"], "clusterScope": true});
        let schema = json!({"metadata": {"name": name}, "spec": {
            "priorityLevelConfiguration": {"name": name}, "matchingPrecedence": 100,
            "rules": [{"subjects": [{"kind": "User", "user": {"name": name}}], "resourceRules": [everything]}],
        }});
        let created = admin.ok("POST", &format!("{FLOW_CONTROL}/flowschemas"), &schema).await;
        schemas.push(created.text_at(&["metadata", "uid"]).to_owned());
    }
    schemas
}
