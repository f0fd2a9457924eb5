//! A shutdown that begins while storage works on a write of the server.

use super::cluster::{Cluster, SLOW_WRITE};
use super::server::TestServer;
use super::{ENDPOINTS_KEY, addresses};
use pintle_storage::{Op, Storage, Txn};
use pintle_testkit::eventually;
use tokio::time::sleep;

const CONTROLLERS_LEASE_KEY: &str = "/registry/leases/kube-system/pintle-controllers";

/// Stops the server during its next write to `key`. Returns the value that stays.
async fn stop_during_write(cluster: &Cluster, server: TestServer, key: &str) -> String {
    cluster.storage.until_write_to(key).await;
    server.stop().await;
    sleep(10 * SLOW_WRITE).await;
    cluster.stored(key).await
}

async fn start_leader(cluster: &Cluster) -> TestServer {
    let leader = cluster.start(cluster.config_with_controllers(1)).await;
    eventually!(cluster.stored(CONTROLLERS_LEASE_KEY).await.contains(r#""holderIdentity":"#)).await;
    leader
}

#[track_caller]
fn assert_released(lease: &str) {
    assert!(lease.contains(r#""renewTime":"#) && !lease.contains(r#""holderIdentity":"#), "{lease}");
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn lease_of_the_controllers_is_released_during_its_first_claim() {
    let cluster = Cluster::new();
    let server = cluster.spawn(cluster.config_with_controllers(1));

    assert_released(&stop_during_write(&cluster, server, CONTROLLERS_LEASE_KEY).await);
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn lease_of_the_controllers_is_released_during_a_renewal() {
    let cluster = Cluster::new();
    let leader = start_leader(&cluster).await;

    assert_released(&stop_during_write(&cluster, leader, CONTROLLERS_LEASE_KEY).await);
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn lease_of_the_controllers_is_released_although_another_write_is_faster() {
    let cluster = Cluster::new();
    let leader = start_leader(&cluster).await;

    // As a renewal does that has timed out before the shutdown.
    let overtake_the_release = async {
        cluster.storage.until_write_to(CONTROLLERS_LEASE_KEY).await;
        let renewal = Op::put(CONTROLLERS_LEASE_KEY, cluster.stored(CONTROLLERS_LEASE_KEY).await);
        cluster.storage.txn(Txn::new().then(renewal)).await.unwrap();
    };
    tokio::join!(overtake_the_release, leader.stop());

    assert_released(&cluster.stored(CONTROLLERS_LEASE_KEY).await);
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn identity_lease_is_deleted_during_its_creation() {
    let cluster = Cluster::new();
    let config = cluster.config(1);
    let key = format!("/registry/leases/kube-system/{}", config.membership.server_id());

    assert_eq!(stop_during_write(&cluster, cluster.spawn(config), &key).await, "");
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn endpoint_is_removed_during_its_publication() {
    let cluster = Cluster::new();
    let server = cluster.spawn(cluster.config(1));

    let endpoints = stop_during_write(&cluster, server, ENDPOINTS_KEY).await;
    assert!(endpoints.contains("Endpoints") && addresses(&endpoints).is_empty(), "{endpoints}");
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn stop_returns_after_the_write_of_a_cancelled_loop() {
    let cluster = Cluster::new();
    let server = cluster.spawn(cluster.config(1));

    cluster.storage.until_write_to("/registry/namespaces/kube-system").await;
    server.stop().await;
    assert!(!cluster.storage.is_writing());
}
