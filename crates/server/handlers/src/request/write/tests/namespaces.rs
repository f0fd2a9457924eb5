//! Creates whose namespace changes before they are stored. Another server makes the changes.

use super::test_server;
use crate::request::write::attempt;
use crate::request::write::clients::loopback::{self, ManagedLoopback, named};
use crate::request::write::context::WriteContext;
use crate::request::write::stages::commit::CommitOptions;
use crate::request::write::stages::mutating_admission;
use crate::server::Server;
use parking_lot::Mutex;
use pintle_admission::is_about_terminating_namespace;
use pintle_meta::value::parse;
use pintle_meta::{Object, ObjectMut, Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_storage::memory::{Memory, TxnHook};
use pintle_storage::{KeyRange, Op, RangeRequest, Storage, StorageClusters, Txn, TxnResponse};
use pintle_watchcache::Freshness;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

const NAMESPACE_KEY: &str = "/registry/namespaces/n";
const ACTIVE: &str =
    r#"{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"n"},"status":{"phase":"Active"}}"#;
const TERMINATING: &str = r#"{"apiVersion":"v1","kind":"Namespace",
    "metadata":{"name":"n","deletionTimestamp":"2020-01-01T00:00:00Z"},"status":{"phase":"Terminating"}}"#;

/// The changes that end a namespace, each with the code that a create gets.
const ENDS: [(Change, u16); 3] = [(Change::Terminate, 403), (Change::Remove, 404), (Change::Replace, 404)];
const WAYS: [Way; 5] = [Way::Post, Way::GenerateName, Way::Event, Way::Put, Way::Apply];

#[tokio::test(start_paused = true)]
async fn create_is_not_stored_after_the_end_of_its_namespace() {
    for (change, code) in ENDS {
        for way in WAYS {
            let cluster = Cluster::start(&[]).await;
            cluster.main.before_writes([change]);

            let status = cluster.create(way).await.unwrap_err();
            assert_eq!(status.code, code, "{change:?} {way:?}: {status}");
            assert_eq!(is_about_terminating_namespace(&status), code == 403);
            assert_eq!(cluster.stored(way).await, 0, "{change:?} {way:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn commit_rejects_with_the_status_of_admission() {
    for change in [Change::Terminate, Change::Remove] {
        let cluster = Cluster::start(&[]).await;
        cluster.main.before_writes([change]);

        let of_commit = cluster.create(Way::Post).await.unwrap_err();
        cluster.catch_up().await;
        assert_eq!(cluster.create(Way::Post).await, Err(of_commit));
    }
}

#[tokio::test(start_paused = true)]
async fn stale_cache_lets_no_create_into_a_namespace_that_has_ended() {
    for overrides in [&[][..], &["secrets"], &["namespaces"]] {
        for (change, code) in ENDS {
            let cluster = Cluster::start(overrides).await;
            cluster.namespaces.pause_watches(NAMESPACE_KEY);
            change.apply(&cluster.namespaces).await;

            assert_eq!(cluster.create(Way::Post).await.unwrap_err().code, code, "{overrides:?} {change:?}");
            assert_eq!(cluster.stored(Way::Post).await, 0);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn stale_cache_rejects_no_create_in_a_new_or_edited_namespace() {
    for overrides in [&[][..], &["secrets"], &["namespaces"]] {
        for (known, unknown) in [
            (Change::Edit, Change::Edit),
            (Change::Remove, Change::Replace),
            (Change::Terminate, Change::Replace),
        ] {
            let cluster = Cluster::start(overrides).await;
            known.apply(&cluster.namespaces).await;
            cluster.catch_up().await;
            cluster.namespaces.pause_watches(NAMESPACE_KEY);
            unknown.apply(&cluster.namespaces).await;

            assert_eq!(cluster.create(Way::Post).await, Ok(()), "{overrides:?} {known:?}");
        }
    }
}

/// Validating admission sees the later namespace, and has no objection.
#[tokio::test(start_paused = true)]
async fn create_stays_with_the_namespace_of_its_first_stage() {
    for overrides in [&[][..], &["secrets"]] {
        let cluster = Cluster::start(overrides).await;
        let object = named("n", "a");
        let ctx = WriteContext::loopback(&cluster.server, &cluster.endpoint("secrets"), &object).unwrap();
        let mutated = mutating_admission::create(&ctx, object, false).await.unwrap();

        Change::Replace.apply(&cluster.namespaces).await;
        cluster.catch_up().await;

        let status = attempt::create(&ctx, mutated, CommitOptions::default()).await.unwrap_err();
        assert_eq!(status.message, r#"namespaces "n" not found"#);
    }
}

#[tokio::test(start_paused = true)]
async fn apply_does_not_go_on_with_the_object_of_a_later_namespace() {
    let cluster = Cluster::start(&[]).await;
    cluster.main.before_writes([Change::ReplaceWithSecret]);

    assert_eq!(cluster.create(Way::Apply).await.unwrap_err().code, 404);
    let secrets = cluster.endpoint("secrets");
    let theirs = loopback::get_stored(&cluster.server, &secrets, &named("n", "a")).await.unwrap().unwrap();
    assert!(theirs.labels().is_none(), "{theirs:?}");
}

#[tokio::test(start_paused = true)]
async fn create_succeeds_although_an_edit_precedes_each_transaction() {
    for way in WAYS {
        let cluster = Cluster::start(&[]).await;
        cluster.main.before_writes([Change::Edit; 100]);

        assert_eq!(cluster.create(way).await, Ok(()), "{way:?}");
        assert_eq!(cluster.stored(way).await, 1);
        assert_eq!(cluster.main.changes.lock().len(), 95, "four transactions fail");
    }
}

#[tokio::test(start_paused = true)]
async fn end_of_a_namespace_is_noticed_after_edits() {
    for (edits, (change, code)) in [(1, ENDS[0]), (3, ENDS[0]), (4, ENDS[1]), (4, ENDS[2])] {
        let cluster = Cluster::start(&[]).await;
        cluster.main.before_writes(vec![Change::Edit; edits]);
        cluster.main.before_writes([change]);

        assert_eq!(cluster.create(Way::Post).await.unwrap_err().code, code, "{edits} {change:?}");
        assert_eq!(cluster.stored(Way::Post).await, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn repeated_transaction_charges_its_quota_once() {
    let cluster = Cluster::start(&[]).await;
    let quotas = cluster.endpoint("resourcequotas");
    let quota = json(r#"{"metadata":{"name":"q","namespace":"n"},"spec":{"hard":{"secrets":"2"}}}"#);
    let mut quota = Box::pin(loopback::create(&cluster.server, &quotas, quota)).await.unwrap();
    *quota.entry_at(&["status"]).unwrap() = json(r#"{"hard":{"secrets":"2"},"used":{"secrets":"0"}}"#);
    let status = quotas.clone().with_subresource("status").unwrap();
    Box::pin(loopback::update(&cluster.server, &status, quota)).await.unwrap();

    cluster.main.before_writes([Change::Edit; 2]);
    cluster.create(Way::Post).await.unwrap();

    let quota = loopback::get_stored(&cluster.server, &quotas, &named("n", "q")).await.unwrap().unwrap();
    assert_eq!(quota.text_at(&["status", "used", "secrets"]), "1");
}

#[tokio::test(start_paused = true)]
async fn update_needs_no_active_namespace() {
    let cluster = Cluster::start(&[]).await;
    cluster.create(Way::Post).await.unwrap();

    cluster.main.before_writes([Change::Terminate]);
    assert_eq!(cluster.create(Way::Apply).await, Ok(()));
}

fn json(text: &str) -> Value {
    parse(text.as_bytes()).unwrap()
}

/// A way to create an object.
#[derive(Clone, Copy, Debug)]
enum Way {
    Post,
    GenerateName,
    Event,
    Put,
    Apply,
}

impl Way {
    fn plural(self) -> &'static str {
        match self {
            Way::Post | Way::GenerateName | Way::Apply => "secrets",
            Way::Event => "events",
            Way::Put => "leases",
        }
    }
}

/// A change of the namespace `n`.
#[derive(Clone, Copy, Debug)]
enum Change {
    Edit,
    Terminate,
    Remove,
    /// Another namespace gets its name.
    Replace,
    /// That one also has the Secret `a`.
    ReplaceWithSecret,
}

impl Change {
    async fn apply(self, storage: &Memory) {
        let remove = Op::delete(NAMESPACE_KEY);
        let put = Op::put(NAMESPACE_KEY, ACTIVE);
        let secret =
            r#"{"apiVersion":"v1","kind":"Secret","metadata":{"name":"a","namespace":"n","uid":"u"}}"#;
        let writes = match self {
            Change::Edit => vec![put],
            Change::Terminate => vec![Op::put(NAMESPACE_KEY, TERMINATING)],
            Change::Remove => vec![remove],
            Change::Replace => vec![remove, put],
            Change::ReplaceWithSecret => vec![remove, put, Op::put("/registry/secrets/n/a", secret)],
        };
        for write in writes {
            storage.txn(Txn::new().then(write)).await.unwrap();
        }
    }
}

struct Cluster {
    server: Arc<Server>,
    main: Arc<RacedStorage>,
    /// The storage cluster that has the namespaces.
    namespaces: Arc<Memory>,
    _shutdown: DropGuard,
}

impl Cluster {
    /// Starts a server with the namespace `n`. The resources of `overrides` are in a second storage cluster.
    async fn start(overrides: &[&str]) -> Cluster {
        let main = Arc::new(RacedStorage::default());
        let second = Arc::new(Memory::new());
        let mut clusters = StorageClusters::from(Arc::clone(&main));
        if !overrides.is_empty() {
            clusters = clusters.with_override(second.clone(), overrides);
        }

        let namespaces = if overrides.contains(&"namespaces") { second } else { Arc::clone(&main.memory) };
        Change::Replace.apply(&namespaces).await;

        let halt = CancellationToken::new();
        let server = test_server(clusters, &TaskTracker::new(), halt.clone());
        for index in server.storage.clusters.indexes() {
            server.storage.cache.cluster(index).wait_ready().await;
        }
        Cluster { server, main, namespaces, _shutdown: halt.drop_guard() }
    }

    fn endpoint(&self, plural: &str) -> ResourceEndpoint {
        let served = self.server.served();
        ["", "coordination.k8s.io"].into_iter().find_map(|group| served.preferred(group, plural)).unwrap()
    }

    async fn create(&self, way: Way) -> Result<(), Status> {
        let server = &self.server;
        let endpoint = &self.endpoint(way.plural());
        let mut object = named("n", "a");

        match way {
            Way::Post => {}
            Way::GenerateName => object = json(r#"{"metadata":{"generateName":"a-","namespace":"n"}}"#),
            Way::Event => *object.entry_at(&["involvedObject", "namespace"]).unwrap() = "n".into(),
            Way::Put => return Box::pin(loopback::update(server, endpoint, object)).await.map(drop),
            Way::Apply => {
                object.set_meta("labels", Value::from([("team", "a".into())]));
                return ManagedLoopback { server, endpoint, manager: "test" }.apply(object).await;
            }
        }
        Box::pin(loopback::create(server, endpoint, object)).await.map(drop)
    }

    async fn stored(&self, way: Way) -> u64 {
        let all = RangeRequest::new(KeyRange::prefix(format!("/registry/{}/", way.plural())));
        self.server.storage.clusters.for_prefix(way.plural()).range(all).await.unwrap().count
    }

    /// Waits until the watch cache has all changes of the namespace.
    async fn catch_up(&self) {
        let freshness = Freshness::NotOlderThan(self.namespaces.revision().await.unwrap());
        let cached = self.server.storage.cache.resource("namespaces");
        cached.get(NAMESPACE_KEY.as_bytes(), freshness).await.unwrap();
    }
}

/// Storage in which changes of the namespace overtake the transactions of the server.
#[derive(Default)]
struct RacedStorage {
    memory: Arc<Memory>,
    changes: Mutex<VecDeque<Change>>,
}

impl RacedStorage {
    /// Lets one change precede each of the next transactions.
    fn before_writes(&self, changes: impl IntoIterator<Item = Change>) {
        self.changes.lock().extend(changes);
    }
}

impl TxnHook for RacedStorage {
    fn memory(&self) -> &Memory {
        &self.memory
    }

    async fn on_txn(&self, txn: Txn) -> pintle_storage::Result<TxnResponse> {
        let change = self.changes.lock().pop_front();
        if let Some(change) = change {
            change.apply(&self.memory).await;
        }
        self.memory.txn(txn).await
    }
}
