//! Events expire with their storage leases.

use super::cluster::Cluster;
use pintle_storage::{KeyRange, RangeRequest, Storage};
use serde_json::json;
use std::time::Duration;
use tokio::time::sleep;

const EVENTS: &str = "/api/v1/namespaces/default/events";
const COUNT: usize = 30;
const TTL: Duration = Duration::from_secs(20);

#[tokio::test(flavor = "local", start_paused = true)]
async fn events_expire_in_storage_and_in_the_watch_cache() {
    let cluster = Cluster::new();
    let mut config = cluster.config(1);
    config.expiry.ttl = TTL;
    let server = cluster.start(config).await;

    for index in 0..COUNT {
        // The Events get several leases.
        sleep(Duration::from_millis(100)).await;
        let metadata = json!({"name": format!("e{index}")});
        server
            .ok("POST", EVENTS, json!({"metadata": metadata, "involvedObject": {"namespace": "default"}}))
            .await;
    }

    let all = RangeRequest::new(KeyRange::prefix("/registry/events/")).keys_only();
    let stored = async || cluster.storage.range(all.clone()).await.unwrap().kvs;
    assert!(stored().await.iter().all(|kv| kv.lease.is_some()));

    sleep(TTL / 2).await;
    assert_eq!(stored().await.len(), COUNT);
    sleep(TTL).await;
    assert_eq!(stored().await.len(), 0);
    // The watch cache has seen all deletions.
    let cached = server.ok("GET", &format!("{EVENTS}?resourceVersion=0"), "").await;
    assert_eq!(cached.items_at(&["items"]), []);
}
