//! Controllers on a server that is behind another one. They must wait for what they don't know yet.

use super::{garbage_collector, namespace_deletion};
use crate::background::{api_services, crds};
use pintle_handlers::{ControllerClient, Server, loopback, test_server};
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_resources::ResourceEndpoint;
use pintle_storage::memory::Memory;
use pintle_storage::{Op, Storage, StorageClusters, Txn};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

/// Simulated time within which the controllers do all that they can.
const SETTLE: Duration = Duration::from_secs(12);
const OBJECT: &str = r#"{"metadata":{"name":"a","namespace":"n"}}"#;
const TABS: &str = r#"{"metadata":{"name":"tabs.example.com"},"spec":{"group":"example.com","scope":"Namespaced",
    "names":{"plural":"tabs","kind":"Tab"},"versions":[{"name":"v1","served":true,"storage":true,
    "schema":{"openAPIV3Schema":{"type":"object"}}}]}}"#;

#[tokio::test(start_paused = true)]
async fn orphaning_waits_for_a_storage_watch_that_is_behind() {
    orphan_while_a_watch_is_paused(Cluster::start().await).await;
}

#[tokio::test(start_paused = true)]
async fn orphaning_waits_for_another_storage_cluster_that_is_behind() {
    orphan_while_a_watch_is_paused(Cluster::start_with_override("podtemplates").await).await;
}

async fn orphan_while_a_watch_is_paused(cluster: Cluster) {
    let owner = cluster.create("configmaps", OBJECT).await;

    cluster.storage.pause_watches("/registry/podtemplates/n/a");
    let template = json!({"template": {"spec": {"containers": [{"name": "c", "image": "i"}]}}});
    let dependent = cluster.create("podtemplates", &dependent_of(&owner, template)).await;
    cluster.delete("configmaps", &owner, "Orphan").await;
    sleep(SETTLE).await;
    cluster.storage.resume_watches();
    sleep(SETTLE).await;

    assert_eq!(cluster.get("configmaps", &owner).await, None);
    assert_eq!(cluster.get("podtemplates", &dependent).await.unwrap().owner_references(), []);
}

#[tokio::test(start_paused = true)]
async fn orphaning_waits_for_a_crd_that_is_not_served_yet() {
    orphan_before_a_crd_is_served(Cluster::start().await).await;
}

#[tokio::test(start_paused = true)]
async fn owner_in_another_storage_cluster_waits_for_a_crd_that_is_not_served_yet() {
    orphan_before_a_crd_is_served(Cluster::start_with_override("configmaps").await).await;
}

async fn orphan_before_a_crd_is_served(mut cluster: Cluster) {
    let owner = cluster.create("configmaps", OBJECT).await;

    cluster.define_tabs_on_the_other_server().await;
    let dependent = cluster.create("tabs", &dependent_of(&owner, json!({"kind": "Tab"}))).await;
    cluster.delete("configmaps", &owner, "Orphan").await;
    cluster.resume_crds_later().await;

    assert_eq!(cluster.get("configmaps", &owner).await, None);
    assert_eq!(cluster.get("tabs", &dependent).await.unwrap().owner_references(), []);
}

#[tokio::test(start_paused = true)]
async fn namespace_waits_for_a_crd_that_is_not_served_yet() {
    let mut cluster = Cluster::start().await;
    let namespace = cluster.get("namespaces", &loopback::named("", "n")).await.unwrap();

    cluster.define_tabs_on_the_other_server().await;
    let content = cluster.create("tabs", OBJECT).await;
    cluster.delete("namespaces", &namespace, "Background").await;
    cluster.resume_crds_later().await;

    assert_eq!(cluster.get("namespaces", &namespace).await, None);
    assert_eq!(cluster.get("tabs", &content).await, None);
}

#[tokio::test(start_paused = true)]
async fn owner_waits_for_a_dependent_that_cannot_be_decoded() {
    const KEY: &str = "/registry/secrets/n/a";

    for propagation in ["Foreground", "Orphan"] {
        let cluster = Cluster::start().await;
        let owner = cluster.create("configmaps", OBJECT).await;
        let mut truncated = dependent_of(&owner, json!({"type": "Opaque"}));
        truncated.pop();
        cluster.storage.txn(Txn::new().then(Op::put(KEY, truncated))).await.unwrap();

        cluster.delete("configmaps", &owner, propagation).await;
        sleep(SETTLE).await;
        assert!(cluster.get("configmaps", &owner).await.is_some(), "{propagation}");

        cluster.storage.txn(Txn::new().then(Op::delete(KEY))).await.unwrap();
        sleep(SETTLE * 2).await;
        assert_eq!(cluster.get("configmaps", &owner).await, None);
    }
}

#[tokio::test(start_paused = true)]
async fn content_of_a_namespace_stays_while_a_pod_cannot_be_read() {
    const KEY: &str = "/registry/pods/n/a";

    let cluster = Cluster::start().await;
    let namespace = cluster.get("namespaces", &loopback::named("", "n")).await.unwrap();
    let content = cluster.create("configmaps", OBJECT).await;
    cluster.storage.txn(Txn::new().then(Op::put(KEY, "damaged"))).await.unwrap();

    cluster.delete("namespaces", &namespace, "Background").await;
    sleep(SETTLE).await;
    assert!(cluster.get("configmaps", &content).await.is_some());

    cluster.storage.txn(Txn::new().then(Op::delete(KEY))).await.unwrap();
    sleep(SETTLE * 2).await;
    assert_eq!(cluster.get("namespaces", &namespace).await, None);
}

fn dependent_of(owner: &Value, mut object: serde_json::Value) -> String {
    let reference = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "a", "uid": owner.uid()});
    object["metadata"] = json!({"name": "a", "namespace": "n", "ownerReferences": [reference]});
    object.to_string()
}

/// Two servers on one storage, and the namespace `n`. One runs the controllers, and the other gets all
/// requests.
struct Cluster {
    storage: Arc<Memory>,
    leader: Arc<Server>,
    other: Arc<Server>,
    crds_of_leader: JoinSet<()>,
    _loops: JoinSet<()>,
    _shutdown: DropGuard,
}

impl Cluster {
    async fn start() -> Cluster {
        let storage = Arc::new(Memory::new());
        Cluster::run(Arc::clone(&storage), StorageClusters::from(storage)).await
    }

    /// Keeps one resource in a second cluster, whose revisions are higher. The field `storage` is that
    /// cluster.
    async fn start_with_override(prefix: &str) -> Cluster {
        let second = Arc::new(Memory::new());
        for _ in 0..100 {
            second.txn(Txn::new().then(Op::put("other", ""))).await.unwrap();
        }
        let clusters =
            StorageClusters::from(Arc::new(Memory::new())).with_override(second.clone(), &[prefix]);
        Cluster::run(second, clusters).await
    }

    async fn run(storage: Arc<Memory>, clusters: StorageClusters) -> Cluster {
        let halt = CancellationToken::new();
        let leader = test_server(clusters.clone(), &TaskTracker::new(), halt.clone());
        let other = test_server(clusters, &TaskTracker::new(), halt.clone());
        leader.storage.cache.wait_ready().await;
        other.storage.cache.wait_ready().await;

        let mut crds_of_leader = JoinSet::new();
        crds_of_leader.spawn(crds::run(Arc::clone(&leader)));
        let mut loops = JoinSet::new();
        loops.spawn(crds::run(Arc::clone(&other)));
        loops.spawn(api_services::run(Arc::clone(&leader)));
        loops.spawn(garbage_collector::run(Arc::clone(&leader)));
        loops.spawn(namespace_deletion::run(Arc::clone(&leader)));

        let cluster =
            Cluster { storage, leader, other, crds_of_leader, _loops: loops, _shutdown: halt.drop_guard() };
        cluster.create("namespaces", r#"{"metadata":{"name":"n"}}"#).await;
        sleep(SETTLE).await;
        cluster
    }

    /// The leader does not serve them, as while a webhook holds up its CRD controller.
    async fn define_tabs_on_the_other_server(&mut self) {
        self.crds_of_leader.shutdown().await;

        self.create("customresourcedefinitions", TABS).await;
        assert!(self.other.apis.crds.wait_for("example.com", "tabs").await.unwrap());
    }

    async fn resume_crds_later(&mut self) {
        sleep(SETTLE).await;
        self.crds_of_leader.spawn(crds::run(Arc::clone(&self.leader)));
        sleep(SETTLE).await;
    }

    fn endpoint(&self, plural: &str) -> ResourceEndpoint {
        let served = self.other.served();
        let groups = ["", "apiextensions.k8s.io", "example.com"];

        groups.into_iter().find_map(|group| served.preferred(group, plural)).unwrap()
    }

    async fn create(&self, plural: &str, object: &str) -> Value {
        let object = parse(object.as_bytes()).unwrap();

        Box::pin(loopback::create(&self.other, &self.endpoint(plural), object)).await.unwrap()
    }

    async fn get(&self, plural: &str, object: &Value) -> Option<Value> {
        loopback::get_stored(&self.other, &self.endpoint(plural), object).await.unwrap()
    }

    async fn delete(&self, plural: &str, object: &Value, propagation: &str) {
        let client = ControllerClient { server: &self.other, name: "generic-garbage-collector" };

        Box::pin(client.delete(&self.endpoint(plural), object, Some(propagation))).await.unwrap();
    }
}
