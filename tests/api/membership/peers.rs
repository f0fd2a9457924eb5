//! API servers with different resources side by side. The older one lacks `batch/v1` and Deployments.

use crate::fixtures::{AGGREGATED, DEPLOYMENTS, RBAC, pod_spec};
use pintle_meta::Object;
use pintle_storage::{Op, Storage, Txn};
use pintle_testkit::process::Process;
use pintle_tests::member::{self, Plan};
use pintle_tests::{
    Apiserver, Cluster, Directory, JsonLines, Protocol, Reply, TOKEN, issue_clients, request,
};
use serde_json::json;
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

const OLDER: &str = "--runtime-config=batch/v1=false,apps/v1/deployments=false";
const JOBS: &str = "/apis/batch/v1/namespaces/default/jobs";
const FOREIGN_KEY: &str = "/registry/peerserverleases/apiserver-foreign";

/// Storage, and the certificate with which all servers are front proxies of each other.
struct Installation {
    storage: Plan,
    _member: Process,
    directory: Directory,
}

impl Installation {
    async fn start() -> Installation {
        let directory = Directory::new();
        issue_clients(directory.path(), &[("proxy", "front-proxy-client", "proxies")]);
        let (storage, member) = member::start_single(&directory).await;
        Installation { storage, _member: member, directory }
    }

    async fn server(&self, flags: &[&str]) -> Cluster {
        self.server_on(&self.storage.etcd_servers(), flags).await
    }

    async fn server_on(&self, storage: &str, flags: &[&str]) -> Cluster {
        let files = [
            self.directory.flag("--proxy-client-cert-file", "proxy.crt"),
            self.directory.flag("--proxy-client-key-file", "proxy.key"),
            self.directory.flag("--requestheader-client-ca-file", "ca.crt"),
        ];
        let mut all = vec![
            storage,
            "--requestheader-username-headers=X-Remote-User",
            "--requestheader-group-headers=X-Remote-Group",
            "--requestheader-extra-headers-prefix=X-Remote-Extra-",
        ];
        all.extend(files.iter().map(String::as_str));
        all.extend(flags);
        Cluster::start_with(&all).await
    }

    /// Writes a key as kube-apiserver does, without resources.
    async fn publish_foreign(&self, address: SocketAddr) {
        let subset =
            json!({"addresses": [{"ip": address.ip().to_string()}], "ports": [{"port": address.port()}]});
        let value = json!({"kind": "Endpoints", "apiVersion": "v1", "metadata": {}, "subsets": [subset]});

        let storage = self.storage.storage();
        let lease = storage.lease_grant(Duration::from_secs(3600), None).await.unwrap().id;
        storage.txn(Txn::new().then(Op::put_leased(FOREIGN_KEY, value.to_string(), lease))).await.unwrap();
    }
}

fn trusting(peer: &Apiserver) -> String {
    format!("--peer-ca-file={}", peer.certificate().display())
}

#[track_caller]
fn assert_try_again(reply: &Reply) {
    assert_eq!((reply.status, reply.header("retry-after")), (503, "1"), "{}", reply.text());
}

/// On a connection of its own, which the server closes afterwards.
async fn anonymous_status(server: &Apiserver, path: &str) -> u16 {
    server.connect(Protocol::H2).await.get(path, &[]).await.status
}

/// Aggregated discovery, with these further parameters in `Accept`.
async fn discovery(cluster: &mut Cluster, parameters: &str) -> Reply {
    let accept = format!("{AGGREGATED}{parameters}");
    cluster.client.get("/apis", &[("authorization", TOKEN), ("accept", &accept)]).await
}

#[tokio::test]
async fn resource_of_a_peer_gets_503_without_the_proxy() {
    let installation = Installation::start().await;
    let mut older = installation.server(&[OLDER]).await;
    assert_eq!(older.server.get(JOBS).await.status, 404);

    let newer = installation.server(&[]).await;
    older.server.until(JOBS, 503).await;
    for path in [JOBS, &format!("{DEPLOYMENTS}/web/scale"), "/apis/batch/v1", "/apis/batch"] {
        assert_try_again(&older.server.get(path).await);
    }
    for path in ["/apis/batch/v1/others", "/apis/batch/v2", &format!("{JOBS}/a/other"), "/api/v1/others"] {
        assert_eq!(older.server.get(path).await.status, 404, "{path}");
    }
    assert_eq!(anonymous_status(&older.server, JOBS).await, 403);
    assert!(!discovery(&mut older, "").await.text().contains("cronjobs"));

    // It may start again at once.
    newer.server.stop().await;
    assert_try_again(&older.server.get(JOBS).await);
    older.server.stop().await;
}

#[tokio::test]
async fn resource_of_a_later_kubernetes_version_gets_503() {
    const RULES: &str = "/apis/resource.k8s.io/v1/devicetaintrules";
    let installation = Installation::start().await;
    let older = installation.server(&[]).await;
    assert_eq!(older.server.get(RULES).await.status, 404);

    let newer = installation.server(&["--emulated-version=1.37"]).await;
    assert_eq!(newer.server.get(RULES).await.status, 200);
    older.server.until(RULES, 503).await;

    newer.server.stop().await;
    older.server.stop().await;
}

#[tokio::test]
async fn resource_of_a_peer_is_proxied() {
    let installation = Installation::start().await;
    let mut newer = installation.server(&[]).await;
    let mut older = installation.server(&[OLDER, &trusting(&newer.server)]).await;
    older.server.until(JOBS, 200).await;

    let watch = request("GET", &format!("{JOBS}?watch=true"), &[("authorization", TOKEN)], "");
    let mut events = JsonLines::new(older.client.open(watch).await.unwrap());
    let mut template = json!({"spec": pod_spec()});
    template["spec"]["restartPolicy"] = json!("Never");
    let job = json!({"metadata": {"name": "a"}, "spec": {"template": template}});
    let created = older.ok("POST", JOBS, &job).await;
    assert_eq!(newer.ok("GET", &format!("{JOBS}/a"), "").await.uid(), created.uid());
    assert_eq!(events.next().await.unwrap().unwrap()["object"].uid(), created.uid());

    assert_eq!(older.ok("GET", "/apis/batch/v1", "").await, newer.ok("GET", "/apis/batch/v1", "").await);
    assert_eq!(discovery(&mut older, "").await.json(), discovery(&mut newer, "").await.json());
    let own = discovery(&mut older, ";profile=nopeer").await;
    own.assert_contains(200, "daemonsets");
    assert!(!own.text().contains("cronjobs") && !own.text().contains("deployments"));

    let proxied_before = [("authorization", TOKEN), ("x-kubernetes-peer-proxied", "true")];
    assert_try_again(&older.client.get(JOBS, &proxied_before).await);
    assert_eq!(anonymous_status(&older.server, JOBS).await, 403);

    let metrics = older.server.get("/metrics").await;
    let rerouted =
        r#"apiserver_rerouted_request_total{code="201",group="batch",resource="jobs",version="v1"} 1"#;
    metrics.assert_contains(200, rerouted);
    metrics.assert_contains(200, "aggregator_discovery_nopeer_requests_total 1");
    assert!(!metrics.text().contains(r#"apiserver_rerouted_request_total{code="403""#));

    newer.server.kill();
    assert_try_again(&older.server.get(JOBS).await);
    older.server.stop().await;
}

#[tokio::test]
async fn peer_gets_the_uid_without_a_configured_header() {
    const REVIEWS: &str = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
    let installation = Installation::start().await;
    let mut newer = installation.server(&[]).await;
    let flags = ["--runtime-config=authentication.k8s.io/v1=false", &trusting(&newer.server)];
    let mut older = installation.server(&flags).await;
    older.server.until("/apis/authentication.k8s.io/v1", 200).await;

    let direct = newer.ok("POST", REVIEWS, "{}").await;
    assert_ne!(direct.text_at(&["status", "userInfo", "uid"]), "");
    assert_eq!(older.ok("POST", REVIEWS, "{}").await["status"], direct["status"]);

    let with_own_attribute = [
        ("authorization", TOKEN),
        ("content-type", "application/json"),
        ("impersonate-user", "alice"),
        ("impersonate-extra-pintle.io%2fpeer-uid", "chosen"),
    ];
    let reply = older.client.send(request("POST", REVIEWS, &with_own_attribute, "{}")).await.unwrap();
    reply.assert_contains(201, "alice");
    assert!(!reply.text().contains("chosen"), "{}", reply.text());
}

#[tokio::test]
async fn peer_that_publishes_no_resources_is_asked_for_them() {
    let installation = Installation::start().await;
    let foreign = installation.server_on(pintle_tests::MEMORY, &[]).await;
    let mut older = installation.server(&[OLDER, &trusting(&foreign.server)]).await;
    installation.publish_foreign(foreign.server.address()).await;
    older.server.until(JOBS, 200).await;

    // The peer has a storage of its own, without this binding.
    let binding = json!({
        "metadata": {"name": "alice"}, "subjects": [{"kind": "User", "name": "alice"}],
        "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
    });
    older.ok("POST", &format!("{RBAC}/clusterrolebindings"), &binding).await;
    let as_alice = [("authorization", TOKEN), ("impersonate-user", "alice")];
    assert_eq!(older.client.get("/api/v1/pods", &as_alice).await.status, 200);
    older.client.get(JOBS, &as_alice).await.assert_contains(403, "alice");

    // The key of a peer that hangs expires, while its connections stay open.
    let watch = request("GET", &format!("{JOBS}?watch=true"), &[("authorization", TOKEN)], "");
    let response = older.client.open(watch).await.unwrap();
    assert_eq!(response.status(), 200);
    installation.storage.storage().txn(Txn::new().then(Op::delete(FOREIGN_KEY))).await.unwrap();
    assert_eq!(JsonLines::new(response).next().await.unwrap(), None);
    assert_try_again(&older.server.get(JOBS).await);

    older.server.stop().await;
    foreign.server.stop().await;
}

#[tokio::test]
async fn object_that_an_unknown_peer_may_have_gets_503() {
    let installation = Installation::start().await;
    let older = installation.server(&[OLDER]).await;
    let job = format!("{JOBS}/a");
    assert_eq!(older.server.get(&job).await.status, 404);

    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    installation.publish_foreign(silent.local_addr().unwrap()).await;
    older.server.until(&job, 503).await;

    for path in [JOBS, "/apis/batch/v1", "/apis/batch/v1/others/a", "/api/v1/nodes/a/other"] {
        assert_eq!(older.server.get(path).await.status, 404, "{path}");
    }
    older.server.stop().await;
}

#[tokio::test]
async fn peer_that_never_responds_delays_no_other() {
    let installation = Installation::start().await;
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    installation.publish_foreign(silent.local_addr().unwrap()).await;

    let newer = installation.server(&[]).await;
    let older = installation.server(&[OLDER, &trusting(&newer.server)]).await;
    older.server.until(JOBS, 200).await;
    older.server.until("/apis/batch/v1/others", 404).await;

    let failed = r#"apiserver_peer_discovery_sync_errors_total{type="fetch_discovery"}"#;
    older.server.get("/metrics").await.assert_contains(200, failed);
    older.server.stop().await;
    newer.server.stop().await;
}

#[tokio::test]
async fn unusable_settings_of_the_proxy_stop_the_start() {
    let gate_off = "--feature-gates=UnknownVersionInteroperabilityProxy=false";
    for (flag, reason) in
        [(gate_off, "--peer-ca-file: it needs the feature gate"), ("--v=4", "--proxy-client-cert-file")]
    {
        Apiserver::run(&["--embedded-storage=memory", "--peer-ca-file=ca.crt", flag])
            .await
            .assert_failure(reason);
    }
}
