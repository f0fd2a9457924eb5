//! kubectl logs.

use super::cluster::{Cluster, everywhere};
use http_body_util::BodyExt;
use pintle_tests::{Kubectl, Protocol, TOKEN, request};

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_logs_supports_tail_and_follow() {
    if Kubectl::is_installed().await {
        everywhere(logs).await;
    }
}

async fn logs(cluster: Cluster) {
    let kubectl = cluster.kubectl();
    kubectl.run("logs p").await.is("main 1\nmain 2\nmain 3\n");
    kubectl.run("logs p --tail=1").await.is("main 3\n");
    kubectl.run("logs two -c a").await.is("a 1\na 2\na 3\n");

    let mut following = kubectl.follow("logs -f p --tail=1");
    for line in ["main 3", "main 4", "main 5", "main 6"] {
        assert_eq!(following.line().await, line);
    }
    kubectl
        .run("logs two -c gone")
        .await
        .assert_failure("Internal error occurred: container not found (\"gone\")");
}

#[tokio::test(flavor = "multi_thread")]
async fn log_request_to_unreachable_kubelet_returns_its_address() {
    let cluster = Cluster::start().await;
    let Cluster { server, kubelet, .. } = &cluster;
    let address = kubelet.address;
    let log = server.get("/api/v1/namespaces/default/pods/p/log?tailLines=2").await;
    assert_eq!((log.status, log.header("content-type"), log.text()), (200, "text/plain", "main 2\nmain 3\n"));

    let Cluster { server, kubelet, .. } = cluster;
    drop(kubelet);
    let log = server.get("/api/v1/namespaces/default/pods/p/log").await;
    let error = format!("dial tcp {address}: connect: connection refused");
    log.assert_contains(500, &error);
}

/// The shutdown waits for requests, but not for logs that clients follow, which have no end.
#[tokio::test(flavor = "multi_thread")]
async fn followed_log_ends_on_shutdown() {
    let Cluster { server, kubelet, .. } = Cluster::start().await;
    let path = "/api/v1/namespaces/default/pods/p/log?follow=true";
    let mut logs = Vec::new();
    for protocol in Protocol::ALL {
        let mut connection = server.connect(protocol).await;
        let log = connection.open(request("GET", path, &[("authorization", TOKEN)], "")).await.unwrap();
        assert_eq!(log.status(), 200);
        logs.push((connection, log.into_body()));
    }

    server.stop().await;
    for (_connection, log) in logs {
        assert!(log.collect().await.is_err(), "the client learns that the log is incomplete");
    }
    drop(kubelet);
}
