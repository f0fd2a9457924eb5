//! Writes of a server whose resources are in two storage clusters. The second one has higher revisions.

use super::test_server;
use crate::request::write::clients::loopback;
use crate::server::Server;
use futures_util::future::join_all;
use pintle_meta::value::parse;
use pintle_meta::{Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_storage::memory::{Memory, TxnHook};
use pintle_storage::{KeyRange, Op, RangeRequest, Storage, StorageClusters, Txn, TxnResponse};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

const SECOND: [&str; 3] = ["secrets", "serviceaccounts", "validatingwebhookconfigurations"];

#[tokio::test]
async fn object_and_its_charge_are_stored_in_their_own_clusters() {
    let cluster = Cluster::with_quota().await;

    cluster.create("secrets", "a").await.unwrap();
    assert_eq!(cluster.create("secrets", "a").await.unwrap_err().code, 409);

    assert_eq!(cluster.quota().await.text_at(&["status", "used", "secrets"]), "1");
    assert_eq!(count(&*cluster.main, "secrets").await, 0);
    assert_eq!(count(&*cluster.second, "secrets").await, 1);
    assert_eq!(count(&*cluster.second, "resourcequotas").await, 0);
}

#[tokio::test]
async fn number_of_objects_is_limited_although_a_count_has_lost_their_charges() {
    let cluster = Cluster::with_quota().await;
    let created = join_all(["a", "b", "c", "d"].map(|name| cluster.create("secrets", name))).await;
    assert_eq!(created.iter().filter(|outcome| outcome.is_ok()).count(), 2);

    cluster.reset_usage().await;
    let rejected = cluster.create("secrets", "e").await.unwrap_err();
    assert_eq!(
        rejected.message,
        "secrets \"e\" is forbidden: exceeded quota: q, requested: secrets=1, used: secrets=2, limited: secrets=2"
    );
}

#[tokio::test]
async fn create_of_another_server_after_the_count_is_noticed() {
    let cluster = Cluster::with_quota().await;
    cluster.create("secrets", "a").await.unwrap();

    cluster.second.holds_next.store(true, Ordering::SeqCst);
    let other_server = async {
        cluster.second.held.notified().await;
        cluster.second.memory.txn(Txn::new().then(Op::put("/registry/secrets/n/b", "{}"))).await.unwrap();
        cluster.second.resumed.notify_one();
    };
    let (created, ()) = tokio::join!(cluster.create("secrets", "c"), other_server);

    assert_eq!(created.unwrap_err().code, 403);
    assert_eq!(count(&*cluster.second, "secrets").await, 2);
}

#[tokio::test(start_paused = true)]
async fn hanging_cluster_does_not_hold_up_other_resources_of_the_quota() {
    let cluster = Cluster::with_quota().await;

    cluster.second.holds_next.store(true, Ordering::SeqCst);
    let other_resource = async {
        cluster.second.held.notified().await;
        tokio::time::timeout(Duration::from_secs(60), cluster.create("configmaps", "a")).await
    };
    tokio::select! {
        _ = cluster.create("secrets", "a") => panic!("the transaction was not held"),
        created = other_resource => {
            created.unwrap().unwrap();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn admission_does_not_wait_for_a_revision_of_another_cluster() {
    let cluster = Cluster::with_quota().await;
    let begun = Instant::now();

    cluster.create("serviceaccounts", "a").await.unwrap();
    let webhooks = cluster.endpoint("validatingwebhookconfigurations");
    loopback::create(&cluster.server, &webhooks, json(r#"{"metadata":{"name":"w"}}"#)).await.unwrap();
    cluster.create("configmaps", "a").await.unwrap();

    // The clock is paused. Each wait in vain would advance it by the timeout of a read.
    assert!(begun.elapsed() < pintle_watchcache::Timing::default().read_timeout);
}

fn json(text: &str) -> Value {
    parse(text.as_bytes()).unwrap()
}

async fn count(storage: &dyn Storage, prefix: &str) -> u64 {
    storage.range(RangeRequest::new(KeyRange::prefix(format!("/registry/{prefix}/")))).await.unwrap().count
}

struct Cluster {
    server: Arc<Server>,
    main: Arc<Memory>,
    second: Arc<HeldStorage>,
    _shutdown: DropGuard,
}

impl Cluster {
    /// Starts a server with the namespace `n`, whose quota allows two Secrets and two ConfigMaps.
    async fn with_quota() -> Cluster {
        let main = Arc::new(Memory::new());
        let second = Arc::new(HeldStorage {
            memory: Memory::new(),
            holds_next: AtomicBool::new(false),
            held: Notify::new(),
            resumed: Notify::new(),
        });
        for _ in 0..100 {
            second.txn(Txn::new().then(Op::put("other", ""))).await.unwrap();
        }

        let halt = CancellationToken::new();
        let clusters = StorageClusters::from(Arc::clone(&main)).with_override(second.clone(), &SECOND);
        let server = test_server(clusters, &TaskTracker::new(), halt.clone());
        for index in server.storage.clusters.indexes() {
            server.storage.cache.cluster(index).wait_ready().await;
        }

        let cluster = Cluster { server, main, second, _shutdown: halt.drop_guard() };
        let quota =
            r#"{"metadata":{"name":"q","namespace":"n"},"spec":{"hard":{"configmaps":"2","secrets":"2"}}}"#;
        for (plural, object) in [("namespaces", r#"{"metadata":{"name":"n"}}"#), ("resourcequotas", quota)] {
            loopback::create(&cluster.server, &cluster.endpoint(plural), json(object)).await.unwrap();
        }
        cluster.reset_usage().await;
        cluster
    }

    fn endpoint(&self, plural: &str) -> ResourceEndpoint {
        let served = self.server.served();
        ["", "admissionregistration.k8s.io"]
            .into_iter()
            .find_map(|group| served.preferred(group, plural))
            .unwrap()
    }

    async fn create(&self, plural: &str, name: &str) -> Result<Value, Status> {
        Box::pin(loopback::create(&self.server, &self.endpoint(plural), loopback::named("n", name))).await
    }

    async fn quota(&self) -> Value {
        let quotas = self.endpoint("resourcequotas");
        loopback::get_stored(&self.server, &quotas, &loopback::named("n", "q")).await.unwrap().unwrap()
    }

    /// Writes the status of the quota as after a count without objects, and waits until the watch cache has
    /// it.
    async fn reset_usage(&self) {
        let mut quota = self.quota().await;
        *quota.entry_at(&["status"]).unwrap() =
            json(r#"{"hard":{"configmaps":"2","secrets":"2"},"used":{"configmaps":"0","secrets":"0"}}"#);
        let status = self.endpoint("resourcequotas").with_subresource("status").unwrap();
        Box::pin(loopback::update(&self.server, &status, quota)).await.unwrap();

        let written = self.main.revision().await.unwrap();
        self.server.storage.cache.resource("resourcequotas").wait_for_revision(written).await.unwrap();
    }
}

/// Storage that can hold a transaction before it is applied.
struct HeldStorage {
    memory: Memory,
    holds_next: AtomicBool,
    held: Notify,
    resumed: Notify,
}

impl TxnHook for HeldStorage {
    fn memory(&self) -> &Memory {
        &self.memory
    }

    async fn on_txn(&self, txn: Txn) -> pintle_storage::Result<TxnResponse> {
        if self.holds_next.swap(false, Ordering::SeqCst) {
            self.held.notify_one();
            self.resumed.notified().await;
        }
        self.memory.txn(txn).await
    }
}
