//! Storage outages: the API server keeps running, reports that it is not ready, and recovers by itself.

use super::{config_map, resource_version};
use crate::support::CONFIG_MAPS;
use pintle_tests::member::Plan;
use pintle_tests::{Apiserver, Directory, Etcd};

#[tokio::test]
async fn api_server_recovers_from_an_etcd_outage() {
    if !Etcd::is_installed() {
        return;
    }

    let mut etcd = Etcd::start();
    // etcd is already down when the server starts.
    etcd.kill();
    let server = Apiserver::start(&[&format!("--etcd-servers={}", etcd.url())]);
    assert_unready(&server).await;

    etcd.restart();
    server.until("/readyz", 200).await;
    let written = resource_version(server.post(CONFIG_MAPS, config_map("before")).await.text());

    etcd.kill();
    assert_unready(&server).await;
    assert_eq!(server.get("/livez?exclude=etcd").await.status, 200);
    // A write during the outage fails.
    let rejected = server.post(CONFIG_MAPS, config_map("meanwhile")).await;
    assert!(matches!(rejected.status, 500 | 503 | 504), "{} {}", rejected.status, rejected.text());

    etcd.restart();
    server.until("/readyz", 200).await;
    let read = server.get(&format!("{CONFIG_MAPS}/before")).await;
    assert_eq!((read.status, resource_version(read.text())), (200, written));
    assert_eq!(server.post(CONFIG_MAPS, config_map("after")).await.status, 201);
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retries_without_a_leader_are_not_logged() {
    let directory = Directory::new();
    let plan = Plan::new(2, "outage");
    let _first = plan.start(0, &directory.path().join("first"));
    let second = plan.start(1, &directory.path().join("second"));
    let server = Apiserver::ready(&[&format!("--etcd-servers={}", plan.clients[0])]).await;

    drop(second);
    server.until_logged("etcd watch stream", 100).await;

    // One line for each watch that was open.
    let log = server.log();
    let lines = log.lines().filter(|line| line.contains("etcd watch stream") && !line.contains("DEBUG"));
    assert!(lines.count() < 10);

    // Nor are probes. A check of storage and the watch cache may still begin to fail.
    server.until("/readyz", 500).await;
    let logged = || server.log().matches("health check failed; responding").count();
    let before = logged();
    for _ in 0..10 {
        assert_eq!(server.get("/readyz").await.status, 500);
    }
    assert!(logged() - before < 5);
}

async fn assert_unready(server: &Apiserver) {
    let unready = server.until("/readyz", 500).await;
    assert!(unready.text().contains("[-]etcd-readiness failed: reason withheld"), "{}", unready.text());
    assert_eq!(server.get("/livez").await.status, 500);
    assert_eq!(server.get("/healthz").await.status, 500);
}
