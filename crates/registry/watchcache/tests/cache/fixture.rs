//! Test fixtures: a store that can be paused, and a cache on it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use parking_lot::Mutex;
use pintle_meta::selector::LabelSelector;
use pintle_storage::memory::Memory;
use pintle_storage::{
    Error, Event, KeyRange, KeyValue, Lease, LeaseId, LeaseTimeToLive, Op, Payload, RangeRequest,
    RangeResponse, Reason, Revision, ScanStream, Status, Storage, StorageFuture, Txn, TxnResponse,
    WatchStream, WatchUpdate,
};
use pintle_watchcache::{
    CachedView, Config, Delivery, Entry, EventKind, Filter, Freshness, IndexedField, LabelHint, ListRequest,
    ResourceConfig, ResourceView, Snapshot, Start, Unreadable, WatchCache, WatchEvent, WatchRequest, Watcher,
};
use serde_json::json;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// In-memory store that can pause its watches and counts calls.
pub(crate) struct TestStorage {
    pub(crate) memory: Memory,
    /// Whether it offers scans. Most tests use pages.
    pub(crate) scans: AtomicBool,
    /// Whether it sends progress notifications.
    pub(crate) sends_progress: AtomicBool,
    /// Whether it ignores progress requests between the opening of a watch and the next write, like etcd 3.6.
    pub(crate) progress_needs_write: AtomicBool,
    /// Whether it rejects a watch of all keys, like etcd for a user with fewer permissions.
    pub(crate) denies_all_keys: AtomicBool,
    /// Whether ranges and watches return values as undecryptable.
    pub(crate) lacks_key: Arc<AtomicBool>,
    delivering: watch::Sender<bool>,
    pub(crate) ranges: AtomicU64,
    pub(crate) revisions: AtomicU64,
    pub(crate) progress: AtomicU64,
    pub(crate) watches: Mutex<Vec<pintle_storage::WatchRequest>>,
    /// Number of range requests after which all history is compacted.
    pub(crate) compact_after: Mutex<Option<u64>>,
}

impl TestStorage {
    pub(crate) fn new() -> Arc<TestStorage> {
        Arc::new(TestStorage {
            memory: Memory::new(),
            scans: AtomicBool::new(false),
            sends_progress: AtomicBool::new(true),
            progress_needs_write: AtomicBool::new(false),
            denies_all_keys: AtomicBool::new(false),
            lacks_key: Arc::default(),
            delivering: watch::Sender::new(true),
            ranges: AtomicU64::new(0),
            revisions: AtomicU64::new(0),
            progress: AtomicU64::new(0),
            watches: Mutex::default(),
            compact_after: Mutex::default(),
        })
    }

    /// Pauses or resumes all watches.
    pub(crate) fn deliver(&self, delivering: bool) {
        self.delivering.send_replace(delivering);
    }

    pub(crate) async fn put(&self, key: &str, value: impl AsRef<[u8]>) -> Revision {
        let op = Op::put(key.to_owned(), value.as_ref().to_vec());
        self.memory.txn(Txn::new().then(op)).await.unwrap().revision
    }

    pub(crate) async fn delete(&self, key: &str) -> Revision {
        self.memory.txn(Txn::new().then(Op::delete(key.to_owned()))).await.unwrap().revision
    }

    pub(crate) async fn compact(&self) {
        let revision = self.memory.revision().await.unwrap();
        match self.memory.compact(revision).await {
            Ok(_) | Err(Error::Compacted { .. }) => {}
            Err(error) => panic!("{error}"),
        }
    }
}

fn decrypt(kv: &mut KeyValue, lacks_key: &AtomicBool) {
    if lacks_key.load(Ordering::SeqCst) {
        kv.payload = Payload::Undecryptable("no key".into());
    }
}

impl Storage for TestStorage {
    fn scan(&self, range: KeyRange, revision: Revision) -> StorageFuture<'_, Option<ScanStream>> {
        if self.scans.load(Ordering::SeqCst) {
            return self.memory.scan(range, revision);
        }
        Box::pin(async { Ok(None) })
    }

    fn range(&self, request: RangeRequest) -> StorageFuture<'_, RangeResponse> {
        Box::pin(async move {
            self.ranges.fetch_add(1, Ordering::SeqCst);
            let mut response = self.memory.range(request).await;
            for kv in response.iter_mut().flat_map(|response| &mut response.kvs) {
                decrypt(kv, &self.lacks_key);
            }

            let due = {
                let mut after = self.compact_after.lock();
                *after = after.map(|left| left.saturating_sub(1));
                after.take_if(|left| *left == 0).is_some()
            };
            if due {
                self.put("/registry/configmaps/ns/late", "{}").await;
                self.compact().await;
            }
            response
        })
    }

    fn txn(&self, txn: Txn) -> StorageFuture<'_, TxnResponse> {
        self.memory.txn(txn)
    }

    fn watch(&self, request: pintle_storage::WatchRequest) -> StorageFuture<'_, WatchStream> {
        Box::pin(async move {
            if self.denies_all_keys.load(Ordering::SeqCst) && request.range == KeyRange::all() {
                return Err(Error::NotApplied(Reason::Unavailable("permission denied".into())));
            }

            self.watches.lock().push(request.clone());
            let stream = self.memory.watch(request).await?;
            let delivering = self.delivering.subscribe();
            let lacks_key = Arc::clone(&self.lacks_key);
            Ok(stream
                .then(move |mut update| {
                    if let Ok(WatchUpdate::Events(events)) = &mut update {
                        for event in events {
                            if let Event::Put { kv, .. } = event {
                                decrypt(kv, &lacks_key);
                            }
                        }
                    }

                    let mut delivering = delivering.clone();
                    async move {
                        delivering.wait_for(|delivering| *delivering).await.unwrap();
                        update
                    }
                })
                .boxed())
        })
    }

    fn reports_progress(&self) -> bool {
        self.sends_progress.load(Ordering::SeqCst)
    }

    fn request_progress(&self) -> StorageFuture<'_, ()> {
        if !self.reports_progress() {
            return Box::pin(async { Ok(()) });
        }

        self.progress.fetch_add(1, Ordering::SeqCst);
        if !self.progress_needs_write.load(Ordering::SeqCst) {
            return self.memory.request_progress();
        }

        Box::pin(async {
            let starts = self.watches.lock().iter().filter_map(|watch| watch.from).max();
            if self.memory.revision().await? < starts.unwrap_or_default() {
                return Ok(());
            }
            self.memory.request_progress().await
        })
    }

    fn revision(&self) -> StorageFuture<'_, Revision> {
        self.revisions.fetch_add(1, Ordering::SeqCst);
        self.memory.revision()
    }

    fn compact(&self, revision: Revision) -> StorageFuture<'_, Revision> {
        self.memory.compact(revision)
    }

    fn lease_grant(&self, ttl: Duration, id: Option<LeaseId>) -> StorageFuture<'_, Lease> {
        self.memory.lease_grant(ttl, id)
    }

    fn lease_revoke(&self, id: LeaseId) -> StorageFuture<'_, Revision> {
        self.memory.lease_revoke(id)
    }

    fn lease_keep_alive(&self, id: LeaseId) -> StorageFuture<'_, Lease> {
        self.memory.lease_keep_alive(id)
    }

    fn lease_time_to_live(&self, id: LeaseId, keys: bool) -> StorageFuture<'_, LeaseTimeToLive> {
        self.memory.lease_time_to_live(id, keys)
    }

    fn status(&self) -> StorageFuture<'_, Status> {
        self.memory.status()
    }
}

/// A cache on a test store. Stopped when it is dropped.
pub(crate) struct Fixture {
    pub(crate) storage: Arc<TestStorage>,
    pub(crate) cache: Arc<WatchCache>,
    pub(crate) tasks: TaskTracker,
    pub(crate) stop: CancellationToken,
}

impl Fixture {
    pub(crate) async fn new() -> Fixture {
        Fixture::with_config(config()).await
    }

    pub(crate) async fn with_config(config: Config) -> Fixture {
        Fixture::on(TestStorage::new(), config).await
    }

    /// Starts a cache and waits until it is ready.
    pub(crate) async fn on(storage: Arc<TestStorage>, config: Config) -> Fixture {
        let fixture = Fixture::start(storage, config);
        fixture.cache.wait_ready().await;
        fixture
    }

    pub(crate) fn start(storage: Arc<TestStorage>, config: Config) -> Fixture {
        let tasks = TaskTracker::new();
        let stop = CancellationToken::new();
        let cache = WatchCache::start(storage.clone(), config, &tasks, stop.clone());
        Fixture { storage, cache, tasks, stop }
    }

    pub(crate) fn pods(&self) -> CachedView {
        self.cache.resource("pods").cached().unwrap()
    }

    /// Watches all pods from now on.
    pub(crate) async fn watch_pods(&self) -> Watcher {
        self.pods().watch(live()).await.unwrap()
    }

    pub(crate) async fn put(&self, key: &str, value: impl AsRef<[u8]>) -> Revision {
        self.storage.put(key, value).await
    }

    pub(crate) async fn delete(&self, key: &str) -> Revision {
        self.storage.delete(key).await
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

pub(crate) fn config() -> Config {
    let node_name = IndexedField {
        name: "spec.nodeName".into(),
        json: vec!["spec".into(), "nodeName".into()],
        protobuf: vec![2, 10],
    };
    let pods = ResourceConfig { prefix: "pods".to_owned(), fields: vec![node_name] };
    let others = ["configmaps", "services/specs", "events"].map(ResourceConfig::new);
    Config { resources: [pods].into_iter().chain(others).collect(), ..Config::default() }
}

/// Pod in JSON, with one label and a node.
pub(crate) fn pod(app: &str, node: &str) -> String {
    json!({"metadata": {"labels": {"app": app}}, "spec": {"nodeName": node}}).to_string()
}

/// Request for the events from now on.
pub(crate) fn live() -> WatchRequest {
    WatchRequest::new(Start::Live(Freshness::Any))
}

pub(crate) fn app_is(app: &'static str) -> impl Fn(&Entry) -> bool + Send + Sync + 'static {
    move |entry| entry.labels().unwrap().get("app") == Some(app)
}

/// Filter of a label selector. Unlike a closure, it has a hint.
pub(crate) struct LabelFilter(pub(crate) &'static str);

impl Filter for LabelFilter {
    fn matches(&self, entry: &Entry) -> Result<bool, Unreadable> {
        let labels = entry.labels()?;
        Ok(LabelSelector::parse(self.0).unwrap().matches_by(|key| labels.get(key)))
    }

    fn label_hint(&self) -> Option<LabelHint> {
        LabelHint::of(&LabelSelector::parse(self.0).unwrap())
    }
}

/// Type of an event, namespace and name, its revision, and that of the object.
pub(crate) type EventSummary = (EventKind, String, Revision, Revision);

pub(crate) fn summary(event: &WatchEvent) -> EventSummary {
    let name = format!("{}/{}", event.entry.namespace(), event.entry.name());
    (event.kind, name, event.revision, event.entry.mod_revision())
}

pub(crate) async fn next_event(watcher: &mut Watcher) -> EventSummary {
    match watcher.next().await {
        Delivery::Event(event) => summary(&event),
        other => panic!("no event but {other:?}"),
    }
}

/// All items that are available.
pub(crate) fn drain(watcher: &mut Watcher) -> Vec<Delivery> {
    std::iter::from_fn(|| watcher.try_next()).take_while(|item| !matches!(item, Delivery::Ended(_))).collect()
}

/// Lists all objects of a resource.
pub(crate) async fn list_all(view: &ResourceView, freshness: Freshness) -> Snapshot {
    view.cached().unwrap().list(ListRequest::new(view.range(None), freshness)).await.unwrap()
}

/// Waits until the cache has every write.
pub(crate) async fn settle(view: &ResourceView) {
    if view.is_cached() {
        list_all(view, Freshness::Latest).await;
    } else {
        view.wait_for_revision(view.current_revision().await.unwrap()).await.unwrap();
    }
}

pub(crate) fn names(snapshot: &Snapshot) -> Vec<String> {
    snapshot.iter().map(|entry| format!("{}/{}", entry.namespace(), entry.name())).collect()
}
