//! Controllers on a server that does not serve some resources, whose objects are in storage.

use super::{expiry, garbage_collector, namespace_deletion};
use crate::background::{api_services, crds};
use pintle_config::{FeatureGates, RuntimeConfig};
use pintle_handlers::{Server, loopback, test_server};
use pintle_meta::value::parse;
use pintle_meta::{ObjectMut, Value};
use pintle_resources::{Peers, ResourceEndpoint, ServedResources};
use pintle_storage::memory::Memory;
use pintle_storage::{Op, Txn};
use serde_json::json;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use tokio::task::JoinSet;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

/// Simulated time within which the controllers do all that they can.
const SETTLE: Duration = Duration::from_secs(12);

#[tokio::test(start_paused = true)]
async fn namespace_deletion_covers_exactly_the_served_resources() {
    let cluster = Cluster::start_without(&["/v1/pods", "/v1/events", "/v1/secrets"]).await;
    cluster.create("serviceaccounts", r#"{"metadata":{"name":"default"}}"#).await;
    // It would wait for a kubelet, which can't delete it.
    let pod = r#"{"metadata":{"name":"a"},"spec":{"nodeName":"a","containers":[{"name":"c","image":"i"}]}}"#;
    let pod = cluster.create("pods", pod).await;
    let secret = cluster.create("secrets", r#"{"metadata":{"name":"a"}}"#).await;
    // It is still served in events.k8s.io.
    let event =
        cluster.create("events", r#"{"metadata":{"name":"a"},"involvedObject":{"namespace":"n"}}"#).await;

    let namespace = loopback::named("", "n");
    loopback::delete_named(&cluster.server, &cluster.endpoint("namespaces"), "", "n").await.unwrap();
    tokio::time::sleep(SETTLE).await;

    assert_eq!(cluster.get("namespaces", &namespace).await, None);
    assert_eq!(cluster.get("events", &event).await, None);
    assert_eq!(cluster.get("pods", &pod).await, Some(pod));
    assert_eq!(cluster.get("secrets", &secret).await, Some(secret));
}

#[tokio::test(start_paused = true)]
async fn namespace_waits_for_the_objects_that_only_a_peer_serves() {
    // The key of a kube-apiserver names no resources. Widgets stand for those of a later release.
    for (published, key) in [
        (Some("/v1:configmaps,secrets"), "/registry/secrets/n/a"),
        (None, "/registry/secrets/n/a"),
        (Some("later.k8s.io/v1:widgets"), "/registry/widgets/n/a"),
    ] {
        let cluster = Cluster::start_without(&["/v1/secrets"]).await;
        cluster.add_peer(published).await;
        cluster.write(Op::put(key, "{}")).await;
        cluster.write(Op::put(key.replace("/n/", "/next/"), "{}")).await;
        let served = cluster.create("configmaps", r#"{"metadata":{"name":"a"}}"#).await;

        let waiting = cluster.delete_namespace().await.expect("the namespace waits");
        let conditions = format!("{:?}", waiting["status"]["conditions"]);
        assert!(conditions.contains("has 1 resource instances"), "{conditions}");
        assert!(conditions.contains("delete these objects through another API server"), "{conditions}");
        assert_eq!(cluster.get("configmaps", &served).await, None);

        cluster.write(Op::delete(key)).await;
        tokio::time::sleep(SETTLE).await;
        assert_eq!(cluster.get("namespaces", &waiting).await, None, "{published:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn pods_that_only_a_peer_serves_go_first() {
    let cluster = Cluster::start_without(&["/v1/pods"]).await;
    cluster.add_peer(Some("/v1:pods")).await;
    cluster.write(Op::put("/registry/pods/n/a", "{}")).await;
    let served = cluster.create("configmaps", r#"{"metadata":{"name":"a"}}"#).await;

    let waiting = cluster.delete_namespace().await.expect("the namespace waits");
    assert!(cluster.get("configmaps", &served).await.is_some());

    cluster.write(Op::delete("/registry/pods/n/a")).await;
    tokio::time::sleep(SETTLE).await;
    assert_eq!(cluster.get("namespaces", &waiting).await, None);
}

#[tokio::test(start_paused = true)]
async fn namespace_does_not_wait_for_what_it_can_delete_or_nobody_serves() {
    let cluster = Cluster::start_without(&["/v1/events", "/v1/secrets"]).await;
    cluster.add_peer(Some("/v1:events /v2:configmaps")).await;
    cluster.create("secrets", r#"{"metadata":{"name":"a"}}"#).await;
    cluster.create("configmaps", r#"{"metadata":{"name":"a"}}"#).await;
    cluster.create("events", r#"{"metadata":{"name":"a"},"involvedObject":{"namespace":"n"}}"#).await;

    assert_eq!(cluster.delete_namespace().await, None);
}

#[tokio::test(start_paused = true)]
async fn objects_that_are_not_served_are_neither_collected_nor_expired() {
    let cluster = Cluster::start_without(&["/v1/secrets"]).await;
    let metadata = r#""metadata":{"name":"a","ownerReferences":[
        {"apiVersion":"v1","kind":"ConfigMap","name":"gone","uid":"gone"}]}"#;
    let garbage = cluster.create("configmaps", &format!("{{{metadata}}}")).await;
    let dependent = cluster.create("secrets", &format!("{{{metadata}}}")).await;

    cluster.create_in("", "namespaces", r#"{"metadata":{"name":"kube-system"}}"#).await;
    let token = r#"{"metadata":{"name":"bootstrap-token-abcdef"},"type":"bootstrap.kubernetes.io/token",
        "stringData":{"expiration":"2000-01-01T00:00:00Z"}}"#;
    let token = cluster.create_in("kube-system", "secrets", token).await;
    tokio::time::sleep(SETTLE).await;

    assert_eq!(cluster.get("configmaps", &garbage).await, None);
    assert!(cluster.get("secrets", &dependent).await.is_some());
    assert!(cluster.get("secrets", &token).await.is_some());
}

/// A server with its controllers, and the namespace `n`. Loopback requests also reach the resources that are
/// off.
struct Cluster {
    server: Arc<Server>,
    _loops: JoinSet<()>,
    _shutdown: DropGuard,
}

impl Cluster {
    async fn start_without(keys: &[&str]) -> Cluster {
        let mut runtime_config = RuntimeConfig::default();
        for key in keys {
            runtime_config.set(key, false).unwrap();
        }

        let halt = CancellationToken::new();
        let mut server = test_server(Arc::new(Memory::new()), &TaskTracker::new(), halt.clone());
        server.change_served(|_| ServedResources::new(&runtime_config, FeatureGates::default(), UNIX_EPOCH));
        let peers = Peers::new(&server.config, &server.served()).unwrap();
        Arc::get_mut(&mut server).unwrap().apis.peers = peers;
        server.storage.cache.wait_ready().await;

        let mut loops = JoinSet::new();
        loops.spawn(crds::run(Arc::clone(&server)));
        loops.spawn(api_services::run(Arc::clone(&server)));
        loops.spawn(expiry::run(Arc::clone(&server)));
        loops.spawn(garbage_collector::run(Arc::clone(&server)));
        loops.spawn(namespace_deletion::run(Arc::clone(&server)));

        let cluster = Cluster { server, _loops: loops, _shutdown: halt.drop_guard() };
        cluster.create_in("", "namespaces", r#"{"metadata":{"name":"n"}}"#).await;
        cluster
    }

    /// Stores the key of another server, with the resources that it publishes.
    async fn add_peer(&self, resources: Option<&str>) {
        let mut object = json!({"apiVersion": "v1", "kind": "Endpoints", "metadata": {}});
        if let Some(resources) = resources {
            object["metadata"]["annotations"] = json!({"pintle.dev/resources": resources});
        }

        let storage = self.server.storage.clusters.main();
        let lease = storage.lease_grant(Duration::from_secs(3600), None).await.unwrap();
        self.write(Op::put_leased("/registry/peerserverleases/peer", object.to_string(), lease.id)).await;
    }

    async fn write(&self, write: Op) {
        self.server.storage.clusters.main().txn(Txn::new().then(write)).await.unwrap();
    }

    /// Deletes the namespace `n`, and returns what the controller leaves of it.
    async fn delete_namespace(&self) -> Option<Value> {
        loopback::delete_named(&self.server, &self.endpoint("namespaces"), "", "n").await.unwrap();
        tokio::time::sleep(SETTLE).await;
        self.get("namespaces", &loopback::named("", "n")).await
    }

    fn endpoint(&self, plural: &str) -> ResourceEndpoint {
        self.server.served().preferred("", plural).unwrap()
    }

    async fn create(&self, plural: &str, object: &str) -> Value {
        self.create_in("n", plural, object).await
    }

    async fn create_in(&self, namespace: &str, plural: &str, object: &str) -> Value {
        let mut object = parse(object.as_bytes()).unwrap();
        object.set_meta("namespace", namespace);

        Box::pin(loopback::create(&self.server, &self.endpoint(plural), object)).await.unwrap()
    }

    async fn get(&self, plural: &str, object: &Value) -> Option<Value> {
        loopback::get_stored(&self.server, &self.endpoint(plural), object).await.unwrap()
    }
}
