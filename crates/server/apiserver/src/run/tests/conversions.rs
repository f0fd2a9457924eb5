//! How long the results of a conversion webhook are reused.

use super::cluster::Cluster;
use super::server::TestServer;
use pintle_config::{Egress, EgressSelector};
use pintle_meta::value::parse;
use pintle_storage::{Op, Storage, Txn};
use serde_json::json;
use std::io;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::time::sleep;
use tokio_util::task::TaskTracker;

const CRD_KEY: &str = "/registry/apiextensions.k8s.io/customresourcedefinitions/disks.example.com";
const V1: &str = "/apis/example.com/v1/disks";
const V2: &str = "/apis/example.com/v2/disks";

/// The size that the webhook gives each object.
static SIZE: AtomicU32 = AtomicU32::new(0);

/// Responds to one review of one object.
async fn webhook(mut socket: DuplexStream) -> io::Result<()> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(socket.read_u8().await?.to_ascii_lowercase().into());
    }
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
    let mut body = vec![0; length.parse().unwrap()];
    socket.read_exact(&mut body).await?;

    let review = parse(&body).unwrap();
    let metadata = &review.items_at(&["request", "objects"])[0]["metadata"];
    let disk = json!({
        "apiVersion": "example.com/v2", "kind": "Disk", "size": SIZE.load(Ordering::Relaxed),
        "metadata": {"name": metadata.text_at(&["name"]), "uid": metadata.text_at(&["uid"])},
    });
    let uid = review.text_at(&["request", "uid"]);
    let response = json!({"uid": uid, "result": {"status": "Success"}, "convertedObjects": [disk]});
    let review =
        json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "ConversionReview", "response": response});

    let head = "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\nconnection: close\r\n\r\n";
    socket.write_all(format!("{head}{review}").as_bytes()).await
}

/// Starts a server with one object that is stored in v1.
async fn start(cluster: &Cluster) -> TestServer {
    let schema = json!({"type": "object", "properties": {"size": {"type": "integer"}}});
    let version = |name: &str| {
        let mut version = json!({"name": name, "served": true, "storage": name == "v1", "schema": {"openAPIV3Schema": schema}});
        if name == "v2" {
            // Versions with equal schemas may not have different selectable fields.
            version["schema"]["openAPIV3Schema"]["description"] = json!("converted");
            version["selectableFields"] = json!([{"jsonPath": ".size"}]);
        }
        version
    };
    let client = json!({"url": "https://webhook.test/"});
    let spec = json!({
        "group": "example.com", "scope": "Cluster", "names": {"plural": "disks", "kind": "Disk"},
        "versions": [version("v1"), version("v2")],
        "conversion": {"strategy": "Webhook", "webhook": {"conversionReviewVersions": ["v1"], "clientConfig": client}},
    });

    let first = cluster.start(cluster.config(1)).await;
    let crd = json!({"metadata": {"name": "disks.example.com"}, "spec": spec});
    first.ok("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd).await;
    first
        .ok("POST", V1, json!({"apiVersion": "example.com/v1", "kind": "Disk", "metadata": {"name": "a"}}))
        .await;
    first.stop().await;

    // The webhook has no TLS, which validation would demand.
    let crd = cluster.stored(CRD_KEY).await.replace("https://", "http://");
    cluster.storage.txn(Txn::new().then(Op::put(CRD_KEY, crd))).await.unwrap();

    let mut config = cluster.config(1);
    config.egress = EgressSelector::all(Egress::InProcess(|_| {
        let (client, socket) = duplex(4096);
        TaskTracker::new().spawn(webhook(socket));
        Box::pin(std::future::ready(Ok(client)))
    }));
    cluster.start(config).await
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn corrected_webhook_counts_within_a_minute() {
    let cluster = Cluster::new();
    let server = start(&cluster).await;
    let streaming = "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&timeoutSeconds=1";

    for (size, method, query) in [
        (1, "GET", ""),
        (2, "GET", streaming),
        (3, "GET", "fieldSelector=size=3"),
        (4, "GET", "limit=1"),
        (5, "DELETE", "fieldSelector=size=5"),
    ] {
        let has_size = async |method: &str, query: &str, size: u32| {
            let reply = server.send(method, &format!("{V2}?{query}"), "").await;
            assert!(reply.text.contains(&format!(r#""size":{size}"#)), "{method} {query}: {}", reply.text);
        };
        has_size("GET", "", size - 1).await;
        SIZE.store(size, Ordering::Relaxed);

        // A result is reused, and that does not prolong its life.
        sleep(Duration::from_secs(50)).await;
        has_size("GET", "", size - 1).await;
        sleep(Duration::from_secs(10)).await;
        has_size(method, query, size).await;
    }
}
