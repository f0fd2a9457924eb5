//! Servers with different overrides on the same storage: none of them takes an object for deleted.

use super::close_fence;
use crate::background::crds;
use pintle_handlers::{Server, StorageHealth, loopback, test_server};
use pintle_meta::value::parse;
use pintle_meta::{Status, Str, Value};
use pintle_resources::{PeerKey, ResourceEndpoint};
use pintle_storage::memory::{Memory, TxnHook};
use pintle_storage::{KeyRange, Op, RangeRequest, Storage, StorageClusters, Txn, TxnResponse};
use pintle_watchcache::Placement;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::{JoinSet, yield_now};
use tokio::time::sleep;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

/// Simulated time within which a server does all that it can.
const SETTLE: Duration = Duration::from_secs(12);
const TABS: &str = "/registry/example.com/tabs/";
const CRD: &str = "/registry/apiextensions.k8s.io/customresourcedefinitions/tabs.example.com";
const RECORD: &str = "/registry/apiextensions-placements/example.com/tabs";
const FENCE: &str = "/registry/apiextensions-fences/example.com/tabs/1";

#[tokio::test(start_paused = true)]
async fn resource_is_only_served_from_its_cluster_until_its_crd_is_deleted() {
    let main = Arc::new(Memory::new());
    let second = Arc::new(Memory::new());
    let server = TestServer::start(with_override(&main, second.clone())).await;
    server.define("tabs", "example.com").await;
    server.create("a").await.unwrap();
    assert_eq!((count(&*main, TABS).await, count(&*second, TABS).await), (0, 1));

    let without = TestServer::start(Arc::clone(&main).into()).await;
    let wrong = TestServer::start(with_override(&main, Arc::new(Memory::new()))).await;
    for other in [&without, &wrong] {
        assert_eq!(other.get("a").await.unwrap_err().code, 503);
        assert_eq!(other.create("b").await.unwrap_err().code, 503);
    }
    drop(wrong);

    server.delete_crd().await;
    sleep(SETTLE).await;
    assert_eq!(count(&*second, "/registry/").await, 0);

    drop(server);
    without.define("tabs", "example.com").await;
    without.create("a").await.unwrap();
    assert_eq!(count(&*main, TABS).await, 1);
}

#[tokio::test(start_paused = true)]
async fn resource_stays_in_the_main_cluster_while_it_has_objects() {
    let main = Arc::new(Memory::new());
    let second = Arc::new(Memory::new());
    let mut behind = TestServer::start(Arc::clone(&main).into()).await;
    behind.define("tabs", "example.com").await;
    let object = behind.create("a").await.unwrap();
    behind.crds.shutdown().await;

    let server = TestServer::start(with_override(&main, second.clone())).await;
    assert!(server.get("a").await.unwrap().is_some());

    loopback::delete(&server.server, &server.tabs(), &object).await.unwrap();
    sleep(crds::RESYNC_INTERVAL + SETTLE).await;
    server.create("b").await.unwrap();

    assert_eq!(behind.create("c").await.unwrap_err().code, 503);
    assert_eq!((count(&*main, TABS).await, count(&*second, TABS).await), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn served_resource_only_moves_to_revisions_that_no_client_has_seen() {
    for (main_writes, moves) in [(100, true), (20_000, false)] {
        let main = Arc::new(Memory::new());
        let earlier = TestServer::start(Arc::clone(&main).into()).await;
        earlier.define("tabs", "example.com").await;
        drop(earlier);
        for _ in 0..main_writes {
            main.txn(Txn::new().then(Op::put("/other", ""))).await.unwrap();
        }
        let seen = main.revision().await.unwrap();

        let second = Arc::new(Memory::new());
        let server = TestServer::start(with_override(&main, second.clone())).await;
        match server.server.storage.cache.placement("example.com/tabs") {
            Placement::Override(fence) => assert!(moves && fence.created > seen, "{fence:?} after {seen}"),
            placement => assert!(!moves && placement == Placement::Default, "{placement:?}"),
        }

        // No client knows a new CRD, so it needs no higher revision.
        server.define("pages", "example.com").await;
        server.server.storage.cache.resource("example.com/pages").check_reachable().unwrap();
        assert_ne!(server.server.storage.cache.placement("example.com/pages"), Placement::Default);
    }
}

#[tokio::test(start_paused = true)]
async fn objects_do_not_seem_deleted_after_the_main_cluster_has_lost_their_record() {
    let second = Arc::new(Memory::new());
    let server = TestServer::start(with_override(&Arc::new(Memory::new()), second.clone())).await;
    server.define("tabs", "example.com").await;
    server.create("a").await.unwrap();
    drop(server);

    // The backup is from before the CRD, from before the first object, or has an object.
    for (has_crd, has_object) in [(false, false), (true, false), (true, true)] {
        let main = Arc::new(Memory::new());
        if has_crd {
            let earlier = TestServer::start(Arc::clone(&main).into()).await;
            earlier.define("tabs", "example.com").await;
            if has_object {
                earlier.create("old").await.unwrap();
            }
        }

        let restored = TestServer::start(with_override(&main, second.clone())).await;
        if !has_crd {
            restored.define("tabs", "example.com").await;
        }

        let rejected = restored.get("a").await.unwrap_err();
        assert_eq!(rejected.code, 503);
        assert!(rejected.message.contains("move-resources --merge"), "{rejected}");
        assert_eq!(restored.create("b").await.unwrap_err().code, 503);

        // As that command does.
        second.txn(Txn::new().then(Op::put(FENCE, ""))).await.unwrap();
        let switch = Txn::new().then(Op::put(RECORD, FENCE)).then(Op::delete_range(KeyRange::prefix(TABS)));
        main.txn(switch).await.unwrap();
        sleep(SETTLE).await;
        assert!(restored.get("a").await.unwrap().is_some());
    }
}

#[tokio::test(start_paused = true)]
async fn running_server_never_serves_a_resource_as_empty_when_its_record_is_lost() {
    let main = Arc::new(Memory::new());
    let server = TestServer::start(with_override(&main, Arc::new(Memory::new()))).await;
    server.define("tabs", "example.com").await;
    server.create("a").await.unwrap();

    main.txn(Txn::new().then(Op::delete(RECORD))).await.unwrap();
    for _ in 0..1000 {
        assert_ne!(server.server.storage.cache.placement("example.com/tabs"), Placement::Default);
        yield_now().await;
    }

    sleep(SETTLE).await;
    assert!(server.get("a").await.unwrap_err().message.contains("move-resources --merge"));
}

#[tokio::test(start_paused = true)]
async fn record_that_is_lost_with_its_crd_counts_until_the_objects_are_gone() {
    let main = Arc::new(Memory::new());
    let second = Arc::new(Memory::new());
    let server = TestServer::start(with_override(&main, second.clone())).await;
    server.define("tabs", "example.com").await;
    server.create("a").await.unwrap();

    main.txn(Txn::new().then(Op::delete(RECORD)).then(Op::delete(CRD))).await.unwrap();
    sleep(SETTLE).await;
    assert!(!server.server.served().is_served("example.com", "tabs"));
    assert_ne!(server.server.storage.cache.placement("example.com/tabs"), Placement::Default);

    second.txn(Txn::new().then(Op::delete_range(KeyRange::prefix(TABS)))).await.unwrap();
    server.define("tabs", "example.com").await;
    server.create("b").await.unwrap();
    assert_eq!((count(&*main, TABS).await, count(&*second, TABS).await), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn unused_fence_does_not_stop_a_resource_of_the_main_cluster() {
    let main = Arc::new(Memory::new());
    let earlier = TestServer::start(Arc::clone(&main).into()).await;
    earlier.define("tabs", "example.com").await;
    earlier.create("a").await.unwrap();
    drop(earlier);

    // The override leads to a cluster without objects, and then to the main one.
    for other in [Arc::new(Memory::new()), Arc::clone(&main)] {
        other.txn(Txn::new().then(Op::put(FENCE, ""))).await.unwrap();
        let server = TestServer::start(with_override(&main, other)).await;
        assert!(server.get("a").await.unwrap().is_some());
    }
}

#[tokio::test(start_paused = true)]
async fn objects_in_both_clusters_are_neither_hidden_nor_brought_back() {
    let main = Arc::new(Memory::new());
    let second = Arc::new(Memory::new());
    let stray = || Txn::new().then(Op::put(format!("{TABS}stray"), "{}"));

    second.txn(stray()).await.unwrap();
    let server = TestServer::start(with_override(&main, second.clone())).await;
    server.define("tabs", "example.com").await;
    assert_eq!(server.get("stray").await, Ok(None));

    second.txn(Txn::new().then(Op::delete(format!("{TABS}stray")))).await.unwrap();
    sleep(crds::RESYNC_INTERVAL + SETTLE).await;
    main.txn(stray()).await.unwrap();

    let restarted = TestServer::start(with_override(&main, second)).await;
    assert_eq!(restarted.get("stray").await.unwrap_err().code, 503);
}

#[tokio::test(start_paused = true)]
async fn resource_only_moves_if_the_other_servers_have_an_override() {
    for (overrides, moved) in [(None, 0), (Some(""), 0), (Some("example.com/others,example.com/tabs"), 1)] {
        let second = Arc::new(Memory::new());
        let server = TestServer::start(with_override(&Arc::new(Memory::new()), second.clone())).await;
        let peer = PeerKey { custom_overrides: overrides.map(str::to_owned), ..PeerKey::default() };
        server.server.apis.peers.sync(BTreeMap::from([(Str::from("peer"), peer)]));

        server.define("tabs", "example.com").await;
        server.create("a").await.unwrap();
        assert_eq!(count(&*second, TABS).await, moved, "{overrides:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn closed_fence_stops_a_server_that_has_not_seen_the_deletion_of_the_crd() {
    let second = Arc::new(Memory::new());
    let mut behind = TestServer::start(with_override(&Arc::new(Memory::new()), second.clone())).await;
    behind.define("tabs", "example.com").await;
    behind.create("a").await.unwrap();
    behind.crds.shutdown().await;

    behind.delete_crd().await;
    close_fence(&behind.server.storage.cache.resource("example.com/tabs")).await.unwrap();

    assert_eq!(behind.create("b").await.unwrap_err().code, 503);
    assert_eq!(count(&*second, TABS).await, 1);
}

#[tokio::test(start_paused = true)]
async fn only_its_own_new_crds_wait_for_a_cluster_that_hangs() {
    let second = Arc::new(Hanging { memory: Memory::new(), hangs: AtomicBool::new(true) });
    let server = TestServer::start(with_override(&Arc::new(Memory::new()), second.clone())).await;

    server.define("tabs", "example.com").await;
    server.define("pages", "example.org").await;
    assert!(!server.server.served().is_served("example.com", "tabs"));
    assert!(server.server.served().is_served("example.org", "pages"));

    second.hangs.store(false, Ordering::SeqCst);
    sleep(SETTLE).await;
    server.create("a").await.unwrap();
    assert_eq!(count(&*second, TABS).await, 1);
}

#[tokio::test(start_paused = true)]
async fn resource_without_a_record_is_not_served_until_its_other_cluster_has_responded() {
    let main = Arc::new(Memory::new());
    let earlier = TestServer::start(Arc::clone(&main).into()).await;
    earlier.define("tabs", "example.com").await;
    earlier.create("a").await.unwrap();
    drop(earlier);

    let second = Arc::new(Down(Hanging { memory: Memory::new(), hangs: AtomicBool::new(true) }));
    let server = TestServer::start(with_override(&main, second.clone())).await;
    assert_eq!(server.get("b").await.unwrap_err().code, 503);
    assert_eq!(server.create("b").await.unwrap_err().code, 503);

    second.0.hangs.store(false, Ordering::SeqCst);
    sleep(SETTLE).await;
    assert!(server.get("a").await.unwrap().is_some());

    // A later outage changes nothing.
    second.0.hangs.store(true, Ordering::SeqCst);
    sleep(crds::RESYNC_INTERVAL + SETTLE).await;
    assert!(server.get("a").await.unwrap().is_some());
}

fn with_override(main: &Arc<Memory>, second: Arc<dyn Storage>) -> StorageClusters {
    StorageClusters::from(Arc::clone(main)).with_override(second, &["example.com/*"])
}

async fn count(storage: &dyn Storage, prefix: &'static str) -> u64 {
    storage.range(RangeRequest::new(KeyRange::prefix(prefix))).await.unwrap().count
}

/// Server that runs the CRD controller, and knows of no other servers.
struct TestServer {
    server: Arc<Server>,
    crds: JoinSet<()>,
    _shutdown: DropGuard,
}

impl TestServer {
    async fn start(clusters: StorageClusters) -> TestServer {
        let halt = CancellationToken::new();
        let server = test_server(clusters, &TaskTracker::new(), halt.clone());
        server.apis.peers.sync(BTreeMap::new());
        for cluster in server.storage.clusters.indexes() {
            server.storage.set_health(cluster, StorageHealth { health: Ok(()), readiness: Ok(()) });
        }

        let mut crds = JoinSet::new();
        crds.spawn(crds::run(Arc::clone(&server)));
        sleep(SETTLE).await;
        TestServer { server, crds, _shutdown: halt.drop_guard() }
    }

    async fn define(&self, plural: &str, group: &str) {
        let schema = json!({"openAPIV3Schema": {"type": "object"}});
        let version = json!({"name": "v1", "served": true, "storage": true, "schema": schema});
        let names = json!({"plural": plural, "kind": "Tab"});
        let spec = json!({"group": group, "scope": "Cluster", "names": names, "versions": [version]});
        let crd = json!({"metadata": {"name": format!("{plural}.{group}")}, "spec": spec});

        let crd = parse(crd.to_string().as_bytes()).unwrap();
        Box::pin(loopback::create(&self.server, &crds::endpoint(&self.server).unwrap(), crd)).await.unwrap();
        sleep(SETTLE).await;
    }

    async fn delete_crd(&self) {
        let endpoint = crds::endpoint(&self.server).unwrap();
        Box::pin(loopback::delete_named(&self.server, &endpoint, "", "tabs.example.com")).await.unwrap();
    }

    fn tabs(&self) -> ResourceEndpoint {
        self.server.served().preferred("example.com", "tabs").unwrap()
    }

    async fn create(&self, name: &str) -> Result<Value, Status> {
        Box::pin(loopback::create(&self.server, &self.tabs(), crds::named(name))).await
    }

    async fn get(&self, name: &str) -> Result<Option<Value>, Status> {
        loopback::get_stored(&self.server, &self.tabs(), &crds::named(name)).await
    }
}

/// Storage whose transactions can hang.
struct Hanging {
    memory: Memory,
    hangs: AtomicBool,
}

impl TxnHook for Hanging {
    fn memory(&self) -> &Memory {
        &self.memory
    }

    async fn on_txn(&self, txn: Txn) -> pintle_storage::Result<TxnResponse> {
        if self.hangs.load(Ordering::SeqCst) {
            std::future::pending::<()>().await;
        }
        self.memory.txn(txn).await
    }
}

/// Storage that responds neither to transactions nor to reads while it hangs.
struct Down(Hanging);

impl TxnHook for Down {
    fn memory(&self) -> &Memory {
        &self.0.memory
    }

    async fn on_txn(&self, txn: Txn) -> pintle_storage::Result<TxnResponse> {
        self.0.on_txn(txn).await
    }

    fn do_reads_hang(&self) -> bool {
        self.0.hangs.load(Ordering::SeqCst)
    }
}
