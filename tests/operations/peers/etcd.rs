//! Pintle's API server on etcd.

use super::checks::{self, Watch};
use super::{CONFIG_MAPS, config_map, resource_version};
use pintle_tests::Implementation::{Pintle, Stock};
use pintle_tests::{ControlPlane, Etcd};

#[tokio::test]
async fn api_server_runs_on_etcd() {
    if !ControlPlane::is_here() || !Etcd::is_here() {
        return;
    }
    let plane = ControlPlane::new().await;
    let etcd = plane.start_storage(Stock).await;
    let mut api = plane.start_apiserver(Pintle, &[]).await;

    checks::storage_requires_client_certificate(&plane).await;
    checks::writes_are_stored_and_watched(&mut api).await;
    checks::pages_are_one_snapshot(&mut api).await;
    let etcd = checks::server_outlives_storage(&plane, &mut api, etcd, Stock).await;

    // Kill both, so that only etcd's files remain.
    let before = api.ok("GET", CONFIG_MAPS, "").await;
    drop(api);
    drop(etcd);
    let _etcd = plane.start_storage(Stock).await;
    let mut api = plane.start_apiserver(Pintle, &[]).await;
    let after = api.ok("GET", CONFIG_MAPS, "").await;
    assert_eq!(after.items_at(&["items"]), before.items_at(&["items"]));

    // A server learns of the writes of another one only from etcd.
    let mut other = plane.start_apiserver(Pintle, &[]).await;
    let mut watch = Watch::open(&mut api, CONFIG_MAPS, resource_version(&after)).await;
    let created = other.ok("POST", CONFIG_MAPS, &config_map("from-other", "other")).await;
    assert_eq!(watch.next("ADDED").await, created);
    checks::lists_are_consistent(&mut other, &mut api).await;
}
