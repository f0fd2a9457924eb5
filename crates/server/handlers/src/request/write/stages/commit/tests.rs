//! Writes on storage that fails: none is applied twice, none that may be stored gets a client error, and what
//! a write allocates is released exactly if it is not stored.

use super::CommitOutcome;
use crate::request::read;
use crate::request::write::attempt::{self, UpdatedObjectInfo};
use crate::request::write::clients::loopback;
use crate::request::write::context::options::WriteOptions;
use crate::request::write::context::{Origin, WriteContext};
use crate::request::write::stages::allocator;
use crate::request::write::stages::live::LiveObject;
use crate::request::write::verbs::actions::{self, Action};
use crate::request::write::verbs::delete::{self, DeleteOptions};
use crate::server::Server;
use crate::test_server::test_server;
use parking_lot::Mutex;
use pintle_meta::value::parse;
use pintle_meta::{Object, ObjectMut, Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::decode;
use pintle_storage::memory::{Memory, TxnHook};
use pintle_storage::{Error, Op, Reason, Storage, Txn, TxnResponse};
use pintle_watchcache::Freshness;
use serde_json::json;
use std::sync::Arc;
use tokio::sync::Notify;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

const POD: &str =
    r#"{"metadata":{"name":"p","namespace":"n"},"spec":{"containers":[{"name":"c","image":"i"}]}}"#;
const SERVICE: &str =
    r#"{"metadata":{"name":"s","namespace":"n"},"spec":{"type":"NodePort","ports":[{"port":80}]}}"#;

#[tokio::test]
async fn update_whose_response_is_lost_is_applied_once() {
    let cluster = Cluster::start().await;
    let map = r#"{"metadata":{"name":"a","namespace":"n","finalizers":["x.io/a","x.io/b","x.io/c"]}}"#;
    let map = cluster.create("configmaps", map).await.unwrap();

    cluster.fail_next("configmaps", Fault::LoseResponse).await;
    let ctx = cluster.context(&cluster.endpoint("configmaps"), &map);
    assert_unconfirmed(attempt::update(&ctx, &RemoveFirstFinalizer, &WriteOptions::default()).await);
    let mut map = cluster.list("configmaps").await.remove(0);
    assert_eq!(map.finalizers().collect::<Vec<_>>(), ["x.io/b", "x.io/c"]);

    map.set_meta("labels", Value::from([("a", "b".into())]));
    cluster.fail_next("configmaps", Fault::LoseResponse).await;
    assert_unconfirmed(loopback::update_in(&ctx, map).await);
    assert_eq!(cluster.list("configmaps").await[0].text_at(&["metadata", "labels", "a"]), "b");
}

#[tokio::test]
async fn create_whose_response_is_lost_is_stored_and_charged_once() {
    let cluster = Cluster::start().await;
    cluster.create_quota("configmaps", 5).await;

    cluster.fail_next("configmaps", Fault::LoseResponse).await;
    assert_unconfirmed(
        cluster.create("configmaps", r#"{"metadata":{"generateName":"a","namespace":"n"}}"#).await,
    );

    assert_eq!(cluster.list("configmaps").await.len(), 1);
    assert_eq!(cluster.list("resourcequotas").await[0].text_at(&["status", "used", "configmaps"]), "1");
}

#[tokio::test]
async fn delete_whose_response_is_lost_is_not_reported_as_missing() {
    let cluster = Cluster::start().await;
    let map = cluster.create("configmaps", r#"{"metadata":{"name":"a","namespace":"n"}}"#).await.unwrap();
    let ctx = cluster.context(&cluster.endpoint("configmaps"), &map);
    cluster.fail_next("configmaps", Fault::LoseResponse).await;
    assert_unconfirmed(delete::delete_object(&ctx, "a", &DeleteOptions::default()).await);
    assert!(cluster.list("configmaps").await.is_empty());

    // With a finalizer, the delete is an update, and the last update is a delete.
    let map = r#"{"metadata":{"name":"a","namespace":"n","finalizers":["x.io/a"]}}"#;
    let map = cluster.create("configmaps", map).await.unwrap();
    let mut options = DeleteOptions::default();
    options.preconditions.resource_version = Some(map.resource_version().to_owned());
    cluster.fail_next("configmaps", Fault::LoseResponse).await;
    assert_unconfirmed(delete::delete_object(&ctx, "a", &options).await);

    cluster.fail_next("configmaps", Fault::LoseResponse).await;
    assert_unconfirmed(attempt::update(&ctx, &RemoveFirstFinalizer, &WriteOptions::default()).await);
    assert!(cluster.list("configmaps").await.is_empty());
}

#[tokio::test]
async fn write_is_not_sent_after_its_deadline() {
    let cluster = Cluster::start().await;
    let map = cluster.create("configmaps", r#"{"metadata":{"name":"a","namespace":"n"}}"#).await.unwrap();
    let mut ctx = cluster.context(&cluster.endpoint("configmaps"), &map);
    ctx.origin = crate::request::write::context::Origin::Client;
    ctx.deadline = Some(tokio::time::Instant::now());

    assert!(delete::delete_object(&ctx, "a", &DeleteOptions::default()).await.is_err());
    assert_eq!(cluster.list("configmaps").await.len(), 1);
}

#[tokio::test]
async fn dry_run_does_not_succeed_on_an_outdated_cache() {
    let cluster = Cluster::start().await;
    let map = cluster.create("configmaps", r#"{"metadata":{"name":"a","namespace":"n"}}"#).await.unwrap();
    let ctx = cluster.context(&cluster.endpoint("configmaps"), &map);
    assert_eq!(cluster.list("configmaps").await.len(), 1);

    let key = "/registry/configmaps/n/a";
    cluster.storage.memory.pause_watches(key);
    cluster.storage.memory.txn(Txn::new().then(Op::delete(key))).await.unwrap();

    let options = WriteOptions { dry_run: true, ..WriteOptions::default() };
    let updated = attempt::update(&ctx, &RemoveFirstFinalizer, &options).await;
    assert_eq!(updated.err().map(|status| status.code), Some(404));

    let options = DeleteOptions { dry_run: true, ..DeleteOptions::default() };
    let deleted = delete::delete_object(&ctx, "a", &options).await;
    assert_eq!(deleted.err().map(|status| status.code), Some(404));
}

#[tokio::test]
async fn binding_whose_response_is_lost_does_not_conflict_with_itself() {
    let cluster = Cluster::start().await;
    cluster.create("pods", POD).await.unwrap();

    cluster.fail_next("pods", Fault::LoseResponse).await;
    assert_unconfirmed(cluster.act(Action::Bind, json!({"target": {"kind": "Node", "name": "m"}})).await);

    assert_eq!(cluster.list("pods").await[0].text_at(&["spec", "nodeName"]), "m");
}

#[tokio::test]
async fn eviction_uses_the_budget_once() {
    let cluster = Cluster::start().await;
    let pod = cluster.create("pods", POD).await.unwrap();
    cluster
        .set_status("pods", pod, r#"{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}"#)
        .await;

    let budget = r#"{"metadata":{"name":"b","namespace":"n"},"spec":{"selector":{},"minAvailable":1}}"#;
    let budget = cluster.create("poddisruptionbudgets", budget).await.unwrap();
    cluster
        .set_status("poddisruptionbudgets", budget, r#"{"observedGeneration":1,"disruptionsAllowed":5}"#)
        .await;
    let status = async || cluster.list("poddisruptionbudgets").await[0]["status"].clone();
    let before = status().await;

    let rejected = cluster.act(Action::Evict, json!({"deleteOptions": {"propagationPolicy": "other"}})).await;
    assert_eq!(rejected.unwrap_err().code, 422);
    assert_eq!(status().await, before);

    for (plural, allowed) in [("poddisruptionbudgets", 4), ("pods", 3)] {
        cluster.fail_next(plural, Fault::LoseResponse).await;
        assert_unconfirmed(cluster.act(Action::Evict, json!({"deleteOptions": {}})).await);
        assert_eq!(status().await["disruptionsAllowed"].as_int(), Some(allowed), "{plural}");
    }
}

#[test]
fn failure_after_a_stored_write_is_a_server_error_without_retry() {
    let failures = [
        Status::bad_request("why"),
        Status::too_many_requests("why", 1),
        Status::service_unavailable("why").retry_after(1),
    ];
    for failure in failures {
        let CommitOutcome::<()>::Unconfirmed(status) = CommitOutcome::failed_after_store(failure) else {
            panic!("the outcome allows another attempt")
        };
        assert_eq!(status, Status::internal("why"));
    }
}

#[tokio::test]
async fn service_keeps_its_allocations_only_if_it_may_be_stored() {
    let cluster = Cluster::start().await;
    cluster.fail_next("services", Fault::Reject).await;
    assert_eq!(cluster.create("services", SERVICE).await.unwrap_err().code, 500);
    assert_eq!(cluster.allocations().await, (0, 0));

    cluster.create_quota("services.nodeports", 1).await;
    cluster.fail_next("services", Fault::LoseResponse).await;
    assert_unconfirmed(cluster.create("services", SERVICE).await);
    assert_eq!(cluster.allocations().await, (1, 1));

    let over_quota = cluster.create("services", &SERVICE.replace(r#""s""#, r#""t""#)).await.unwrap_err();
    assert!(over_quota.message.contains("exceeded quota"), "{over_quota}");
    assert_eq!(cluster.allocations().await, (1, 1));
}

#[tokio::test]
async fn cancelled_request_releases_its_allocations_unless_the_service_was_sent() {
    for (prefix, allocations) in [("ipaddresses", (0, 0)), ("ranges", (0, 0)), ("services", (1, 1))] {
        let cluster = Cluster::start().await;
        *cluster.storage.fault.lock() = Some((prefix, Fault::DelayResponse));
        tokio::select! {
            _ = cluster.create("services", SERVICE) => panic!("the response of storage was not delayed"),
            () = cluster.storage.delayed.notified() => {}
        }

        cluster.storage.resumed.notify_one();
        cluster.server.allocations.releases.close();
        cluster.server.allocations.releases.wait().await;
        // The result of the last task is dropped after its end.
        tokio::task::yield_now().await;
        cluster.server.allocations.releases.wait().await;
        assert_eq!(cluster.allocations().await, allocations, "{prefix}");
    }
}

#[track_caller]
fn assert_unconfirmed<T>(outcome: Result<T, Status>) {
    assert_eq!(outcome.err(), Some(Status::unclassified("etcdserver: request timed out")));
}

/// Like a JSON patch, it has another result each time it is applied.
struct RemoveFirstFinalizer;

impl UpdatedObjectInfo for RemoveFirstFinalizer {
    fn updated(&self, _: &WriteContext, live: &LiveObject, _: &WriteOptions) -> Result<Value, Status> {
        let mut object = live.object.clone();
        object.set_meta("finalizers", live.object.finalizers().skip(1).map(Value::from).collect::<Value>());
        Ok(object)
    }
}

struct Cluster {
    server: Arc<Server>,
    storage: Arc<FaultyStorage>,
    _shutdown: DropGuard,
}

impl Cluster {
    /// Starts a server with the namespace `n`, and what pods and Services need.
    async fn start() -> Cluster {
        let storage = Arc::new(FaultyStorage {
            memory: Memory::new(),
            fault: Mutex::default(),
            delayed: Notify::new(),
            resumed: Notify::new(),
        });
        let halt = CancellationToken::new();
        let server = test_server(Arc::<FaultyStorage>::clone(&storage), &TaskTracker::new(), halt.clone());
        server.storage.cache.wait_ready().await;

        let cluster = Cluster { server, storage, _shutdown: halt.drop_guard() };
        for (plural, object) in [
            ("namespaces", r#"{"metadata":{"name":"n"}}"#),
            ("serviceaccounts", r#"{"metadata":{"name":"default","namespace":"n"}}"#),
            ("servicecidrs", r#"{"metadata":{"name":"kubernetes"},"spec":{"cidrs":["10.0.0.0/24"]}}"#),
        ] {
            cluster.create(plural, object).await.unwrap();
        }
        cluster
    }

    fn endpoint(&self, plural: &str) -> ResourceEndpoint {
        let served = self.server.served();
        ["", "policy", "networking.k8s.io"]
            .into_iter()
            .find_map(|group| served.preferred(group, plural))
            .unwrap()
    }

    /// Context of a client's write.
    fn context(&self, endpoint: &ResourceEndpoint, object: &Value) -> WriteContext {
        WriteContext {
            origin: Origin::Client,
            ..WriteContext::loopback(&self.server, endpoint, object).unwrap()
        }
    }

    async fn create(&self, plural: &str, object: &str) -> Result<Value, Status> {
        let object = parse(object.as_bytes()).unwrap();
        let ctx = self.context(&self.endpoint(plural), &object);
        Box::pin(loopback::create_in(&ctx, object)).await
    }

    async fn set_status(&self, plural: &str, mut object: Value, status: &str) {
        *object.entry_at(&["status"]).unwrap() = parse(status.as_bytes()).unwrap();
        let endpoint = self.endpoint(plural).with_subresource("status").unwrap();
        Box::pin(loopback::update(&self.server, &endpoint, object)).await.unwrap();
    }

    async fn create_quota(&self, resource: &str, limit: u32) {
        let hard = json!({resource: limit.to_string()});
        let quota = json!({"metadata": {"name": "q", "namespace": "n"}, "spec": {"hard": hard}});
        let quota = self.create("resourcequotas", &quota.to_string()).await.unwrap();

        let status = json!({"hard": hard, "used": {resource: "0"}});
        self.set_status("resourcequotas", quota, &status.to_string()).await;
    }

    /// Posts a document for the pod `p`.
    async fn act(&self, action: Action, mut document: serde_json::Value) -> Result<(), Status> {
        let subresource = if action == Action::Bind { "binding" } else { "eviction" };
        let endpoint = self.endpoint("pods").with_subresource(subresource).unwrap();
        document["metadata"] = json!({"name": "p", "namespace": "n"});
        let document =
            decode::json(document.to_string().as_bytes(), endpoint.document_schema()).unwrap().value;
        let ctx = self.context(&endpoint, &document);
        Box::pin(actions::carry_out(ctx, action, document, endpoint, &WriteOptions::default())).await
    }

    async fn list(&self, plural: &str) -> Vec<Value> {
        read::all_objects(&self.server, &self.endpoint(plural), Freshness::Latest).await.unwrap()
    }

    /// Numbers of allocated ClusterIPs and node ports.
    async fn allocations(&self) -> (usize, usize) {
        let ports =
            allocator::repair_node_ports(&self.server, |ports, _| ports.iter().count()).await.unwrap();
        (self.list("ipaddresses").await.len(), ports)
    }

    /// Lets the next write of this resource fail. It starts from the watch cache, like most writes.
    async fn fail_next(&self, plural: &'static str, fault: Fault) {
        self.list(plural).await;
        *self.storage.fault.lock() = Some((plural, fault));
    }
}

#[derive(Clone, Copy)]
enum Fault {
    /// The write is not applied.
    Reject,
    /// It is applied, and its outcome is unknown.
    LoseResponse,
    /// It is applied, and the response waits until the test resumes it.
    DelayResponse,
}

struct FaultyStorage {
    memory: Memory,
    /// Fault of the next write below this prefix.
    fault: Mutex<Option<(&'static str, Fault)>>,
    delayed: Notify,
    resumed: Notify,
}

impl FaultyStorage {
    fn take_fault(&self, txn: &Txn) -> Option<Fault> {
        let writes_below = |prefix: &str| {
            let prefix = format!("/registry/{prefix}/");
            txn.success.iter().any(|op| match op {
                Op::Put { key, .. } => key.starts_with(prefix.as_bytes()),
                Op::Delete { range, .. } => range.start().starts_with(prefix.as_bytes()),
                Op::Range(_) | Op::Txn(_) => false,
            })
        };
        self.fault.lock().take_if(|(prefix, _)| writes_below(prefix)).map(|(_, fault)| fault)
    }
}

impl TxnHook for FaultyStorage {
    fn memory(&self) -> &Memory {
        &self.memory
    }

    async fn on_txn(&self, txn: Txn) -> pintle_storage::Result<TxnResponse> {
        match self.take_fault(&txn) {
            None => self.memory.txn(txn).await,
            Some(Fault::Reject) => Err(Error::NotApplied(Reason::NoLeader)),
            Some(Fault::LoseResponse) => {
                assert!(self.memory.txn(txn).await?.succeeded);
                Err(Error::Unknown(Reason::TimedOut))
            }
            Some(Fault::DelayResponse) => {
                let response = self.memory.txn(txn).await;
                self.delayed.notify_one();
                self.resumed.notified().await;
                response
            }
        }
    }
}
