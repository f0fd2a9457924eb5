//! Interrupted bootstrap: a server stops after any number of writes, and the next one completes the objects.

use super::*;
use pintle_handlers::test_server;
use pintle_meta::value::{parse, to_json};
use pintle_storage::memory::{Memory, TxnHook};
use pintle_storage::{KeyRange, Op, RangeRequest, Storage, Txn, TxnResponse};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Fields that differ between two starts.
const VOLATILE_FIELDS: [&str; 5] =
    ["uid", "creationTimestamp", "time", "lastTransitionTime", "resourceVersion"];

/// Storage that blocks after a number of writes, so that the test can kill the API server at that point.
pub(in crate::background) struct BlockingStorage {
    memory: Arc<Memory>,
    writes_left: AtomicU64,
    pub(in crate::background) blocked: Notify,
    unblocked: Notify,
}

impl BlockingStorage {
    pub(in crate::background) fn new(memory: &Arc<Memory>, writes: u64) -> Arc<BlockingStorage> {
        let memory = Arc::clone(memory);
        let writes_left = AtomicU64::new(writes);
        Arc::new(BlockingStorage { memory, writes_left, blocked: Notify::new(), unblocked: Notify::new() })
    }

    /// Lets the pending writes and all later ones pass.
    pub(in crate::background) fn unblock(&self) {
        self.writes_left.store(u64::MAX, Ordering::SeqCst);
        self.unblocked.notify_waiters();
    }
}

#[tokio::test]
async fn concurrent_bootstraps_both_finish() {
    let memory = Arc::new(Memory::new());
    let (one, other) = tokio::join!(bootstraps(&memory, u64::MAX), bootstraps(&memory, u64::MAX));
    assert!(one && other);

    let uninterrupted = Arc::new(Memory::new());
    assert!(bootstraps(&uninterrupted, u64::MAX).await);
    assert_eq!(stored_objects(&memory).await, stored_objects(&uninterrupted).await);
}

#[tokio::test]
async fn restart_keeps_hardened_roles_and_bindings_closed() {
    let annotations = json!({"rbac.authorization.kubernetes.io/autoupdate": "false"});
    let protected = |name: &str| json!({"name": name, "annotations": annotations});
    let subjects = json!([{"kind": "Group", "apiGroup": RBAC, "name": "staff"}]);
    let role_ref = json!({"apiGroup": RBAC, "kind": "ClusterRole", "name": "system:discovery"});
    let binding =
        json!({"metadata": protected("system:discovery"), "subjects": subjects, "roleRef": role_ref});
    let rules = json!([{"verbs": ["get"], "apiGroups": [""], "resources": ["pods"]}]);
    let role = json!({"metadata": protected("edit"), "rules": rules});
    let value = |json: serde_json::Value| parse(json.to_string().as_bytes()).unwrap();

    let memory = Arc::new(Memory::new());
    let tasks = TaskTracker::new();
    let halt = CancellationToken::new();
    let earlier = test_server(Arc::<Memory>::clone(&memory), &tasks, halt.clone());
    earlier.storage.cache.wait_ready().await;
    for (resource, object) in [("clusterrolebindings", binding), ("clusterroles", role)] {
        let endpoint = earlier.served().preferred(RBAC, resource).unwrap();
        let creation = loopback::create(&earlier, &endpoint, value(object));
        loopback::without_webhooks(creation).await.unwrap();
    }
    halt.cancel();

    assert!(bootstraps(&memory, u64::MAX).await);

    let all = stored_objects(&memory).await;
    let stored = |key: &str| parse(all[&format!("/registry/{key}")].as_bytes()).unwrap();
    let binding = stored("clusterrolebindings/system:public-info-viewer");
    assert_eq!(binding["subjects"], value(subjects));
    assert_eq!(binding.text_at(&["roleRef", "name"]), "system:public-info-viewer");
    assert_eq!(stored("clusterroles/system:aggregate-to-edit")["rules"], value(rules));
}

/// Runs a server until all bootstrap objects exist, or until its first write after `writes` others. Returns
/// whether it finished.
pub(in crate::background) async fn bootstraps(memory: &Arc<Memory>, writes: u64) -> bool {
    let storage = BlockingStorage::new(memory, writes);
    let tasks = TaskTracker::new();
    let halt = CancellationToken::new();
    let server = test_server(Arc::<BlockingStorage>::clone(&storage), &tasks, halt.clone());

    let finished = async {
        while !server.is_bootstrapped() {
            tokio::task::yield_now().await;
        }
    };
    let finished = tokio::select! {
        () = run(Arc::clone(&server), ConfigController::new(&server)) => unreachable!("it never returns"),
        () = finished => true,
        () = storage.blocked.notified() => false,
    };
    if finished {
        let has_default_levels =
            server.flows.priority.levels().iter().any(|level| level.name == "workload-low");
        assert!(has_default_levels, "the server is ready before its priority levels are in effect");
    }

    halt.cancel();
    tasks.close();
    tasks.wait().await;
    finished
}

/// All objects by key, without the fields in [`VOLATILE_FIELDS`].
async fn stored_objects(memory: &Memory) -> BTreeMap<String, String> {
    let found = memory.range(RangeRequest::new(KeyRange::prefix("/registry/"))).await.unwrap();

    let object = |kv: pintle_storage::KeyValue| {
        let mut object = parse(kv.bytes().unwrap()).unwrap();
        remove_volatile_fields(&mut object);
        (String::from_utf8(kv.key.to_vec()).unwrap(), String::from_utf8(to_json(&object)).unwrap())
    };
    found.kvs.into_iter().map(object).collect()
}

fn remove_volatile_fields(value: &mut Value) {
    if let Some(map) = value.as_map_mut() {
        for name in VOLATILE_FIELDS {
            map.remove(name);
        }
        for (_, value) in map.iter_mut() {
            remove_volatile_fields(value);
        }
    }
    if let Some(list) = value.as_list_mut() {
        for item in list.make_mut() {
            remove_volatile_fields(item);
        }
    }
}

impl TxnHook for BlockingStorage {
    fn memory(&self) -> &Memory {
        &self.memory
    }

    async fn on_txn(&self, txn: Txn) -> pintle_storage::Result<TxnResponse> {
        let is_write = txn.success.iter().any(|op| !matches!(op, Op::Range(_)));
        if is_write {
            let decrement = |left: u64| left.checked_sub(1);
            let counted = self.writes_left.fetch_update(Ordering::SeqCst, Ordering::SeqCst, decrement);
            if counted.is_err() {
                self.blocked.notify_one();
                self.unblocked.notified().await;
            }
        }

        self.memory.txn(txn).await
    }
}

mod long {
    use super::*;

    #[tokio::test]
    async fn restart_completes_bootstrap_interrupted_at_any_write() {
        let uninterrupted = Arc::new(Memory::new());
        assert!(bootstraps(&uninterrupted, u64::MAX).await);
        let expected = stored_objects(&uninterrupted).await;
        assert!(expected.keys().any(|key| key.starts_with("/registry/servicecidrs/")));

        let mut writes = 0;
        loop {
            let memory = Arc::new(Memory::new());
            let finished = bootstraps(&memory, writes).await;

            assert!(bootstraps(&memory, u64::MAX).await);
            assert_eq!(stored_objects(&memory).await, expected, "after {writes} writes");
            if finished {
                break;
            }
            writes += 1;
        }

        // One write for each object, and a second one for some that have a status.
        assert!(writes > u64::try_from(expected.len()).unwrap(), "{writes}");
    }
}
