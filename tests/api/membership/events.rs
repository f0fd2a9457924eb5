//! Events of both API groups expire, however many there are.

use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::{KeyRange, RangeRequest, Storage};
use pintle_tests::{Apiserver, Directory, Protocol};
use serde_json::json;

const CORE: &str = "/api/v1/namespaces/default/events";
const EVENTS: &str = "/apis/events.k8s.io/v1/namespaces/default/events";
const KEYS: &str = "/registry/events/";

fn core(name: &str) -> String {
    let metadata = json!({"name": name, "namespace": "default"});
    json!({"metadata": metadata, "involvedObject": {"namespace": "default"}, "reason": "A"}).to_string()
}

fn event(name: &str) -> String {
    let event = json!({
        "metadata": {"name": name, "namespace": "default"}, "regarding": {"namespace": "default"},
        "eventTime": "2026-01-01T00:00:00.000000Z", "reason": "A", "action": "B", "type": "Normal",
        "reportingController": "example.com/c", "reportingInstance": "c-1",
    });
    event.to_string()
}

/// Client of the storage that is embedded in a server with this directory.
fn embedded_storage(directory: &Directory) -> Etcd {
    let url = format!("unix://{}", directory.path().join("etcd.sock").display());
    Etcd::new(Options::new([url])).unwrap()
}

#[tokio::test]
async fn events_of_both_groups_get_storage_leases() {
    let directory = Directory::new();
    let server = Apiserver::ready(&[&format!("--embedded-storage={}", directory.path().display())]).await;
    for (path, body) in [(CORE, core("a")), (EVENTS, event("b")), (CORE, core("updated"))] {
        server.create(path, &body).await;
    }

    let storage = embedded_storage(&directory);
    let leases = async || {
        let found = storage.range(RangeRequest::new(KeyRange::prefix(KEYS))).await.unwrap();
        found.kvs.into_iter().map(|kv| kv.lease).collect::<Vec<_>>()
    };
    let created = leases().await;
    // All three share one, which lasts for an hour.
    assert_eq!(created.len(), 3);
    assert!(created[0].is_some() && created.iter().all(|lease| *lease == created[0]), "{created:?}");
    let left = storage.lease_time_to_live(created[0].unwrap(), false).await.unwrap();
    assert_eq!(left.granted.as_secs(), 3660);

    // An operator revokes it. The next Events get another one, and so does an update.
    storage.lease_revoke(created[0].unwrap()).await.unwrap();
    assert_eq!(server.post(CORE, core("c")).await.status, 201);
    let stored = server.get(&format!("{CORE}/c")).await;
    let mut connection = server.connect(Protocol::H2).await;
    let changed = stored.text().replace(r#""reason":"A""#, r#""reason":"B""#);
    let updated = connection.send_as_admin("PUT", &format!("{CORE}/c"), &changed).await;
    assert_eq!((updated.status, updated.json()["reason"].as_str()), (200, Some("B")));
    let now = leases().await;
    assert!(now.len() == 1 && now[0].is_some() && now[0] != created[0], "{now:?}");
    server.stop().await;
}

mod long {
    use super::*;
    use crate::membership::cluster::items;
    use crate::membership::until;
    use std::collections::BTreeMap;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tokio::task::JoinSet;

    /// Number of Events, which need many leases.
    const MANY: usize = 20_000;
    /// Connections that create them.
    const CLIENTS: usize = 16;

    #[tokio::test]
    async fn many_events_expire_under_load() {
        let directory = Directory::new();
        let storage = format!("--embedded-storage={}", directory.path().display());
        let server = Arc::new(Apiserver::ready(&[&storage, "--event-ttl=20s"]).await);

        let next = Arc::new(AtomicUsize::new(0));
        let mut clients = JoinSet::new();
        for _ in 0..CLIENTS {
            let server = Arc::clone(&server);
            let next = Arc::clone(&next);
            clients.spawn(async move {
                let mut connection = server.connect(Protocol::H2).await;
                loop {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    if index >= MANY {
                        return;
                    }
                    let created = connection.send_as_admin("POST", CORE, &core(&format!("e{index}"))).await;
                    assert_eq!(created.status, 201, "{}", created.text());
                }
            });
        }

        let storage = embedded_storage(&directory);
        while let Some(ended) = clients.join_next().await {
            ended.unwrap();
            let found = storage.range(RangeRequest::new(KeyRange::prefix(KEYS)).keys_only()).await.unwrap();
            let mut objects: BTreeMap<_, u32> = BTreeMap::new();
            for kv in &found.kvs {
                *objects.entry(kv.lease).or_default() += 1;
            }
            assert!(
                objects.values().all(|count| *count <= 1000) && !objects.contains_key(&None),
                "{objects:?}"
            );
        }

        let count = async || {
            storage.range(RangeRequest::new(KeyRange::prefix(KEYS)).count_only()).await.unwrap().count
        };
        until(0, count).await;
        // The watch cache has seen all deletions.
        until(0, || async { items(&server.get(CORE).await.body).len() }).await;
    }
}
