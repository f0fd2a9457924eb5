//! Fails each reservation of memory of a request in turn. If one fails, the request waits and succeeds. If all fail from
//! one on, it gets 429 with `Retry-After`, and has changed nothing.

use super::{V1, V2, add_webhook, tab};
use crate::fixtures::{CONFIG_MAPS, CRDS};
use futures_util::future::join_all;
use pintle_meta::Object;
use pintle_tests::{Apiserver, Cluster, MEMORY, Protocol, Reply, TOKEN, WebhookServer, request};
use serde_json::json;

const JSON: &str = "application/json";
const MERGE: &str = "application/merge-patch+json";
const APPLY: &str = "application/apply-patch+yaml";
const METADATA: &str = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
const TABLE: &str = "application/json;as=Table;g=meta.k8s.io;v=v1";
/// More than any of these requests makes.
const RESERVATIONS_MAX: u32 = 40;

/// A request about the object `one`.
struct Case {
    method: &'static str,
    path: String,
    /// `Content-Type` of a write, or `Accept` of a read.
    media_type: &'static str,
    body: String,
}

fn read(path: String, accept: &'static str) -> Case {
    Case { method: "GET", path, media_type: accept, body: String::new() }
}

fn write(method: &'static str, path: String, media_type: &'static str, body: String) -> Case {
    Case { method, path, media_type, body }
}

/// Long enough that its response needs a reservation of its own.
fn long_text() -> String {
    "x".repeat(140_000)
}

async fn start() -> (Cluster, WebhookServer) {
    let server = Apiserver::ready_with_env(&[MEMORY], &[("PINTLE_FAULTS", "none")]).await;
    server.until("/api/v1/namespaces/default", 200).await;
    let (mut cluster, webhook) =
        add_webhook(Cluster { client: server.connect(Protocol::H2).await, server }).await;

    let config_map = json!({"metadata": {"name": "one"}, "data": {"text": long_text()}});
    cluster.ok("POST", CONFIG_MAPS, &config_map).await;
    (cluster, webhook)
}

/// Stores `one` again, so that no conversion of it is cached. Returns its resourceVersion.
async fn reset(cluster: &mut Cluster) -> String {
    for name in ["one", "new"] {
        cluster.send("DELETE", &format!("{V1}/{name}"), "").await;
    }
    let created = cluster.ok("POST", V1, &tab("v1", "one", &json!({"a": long_text()}))).await;
    created.resource_version().to_owned()
}

async fn send(cluster: &mut Cluster, case: &Case, query: &str, failures: &str) -> Reply {
    let separator = if case.path.contains('?') { "&" } else { "?" };
    let media_header = if case.method == "GET" { "accept" } else { "content-type" };
    let headers = [
        ("authorization", TOKEN),
        (media_header, case.media_type),
        ("x-pintle-failed-reservations", failures),
    ];
    let path = format!("{}{separator}{query}", case.path);
    cluster.client.send(request(case.method, &path, &headers, case.body.clone())).await.unwrap()
}

/// Each case has its own server.
async fn fail_reservations_of(cases: impl IntoIterator<Item = Case>) {
    join_all(cases.into_iter().map(fail_each_reservation)).await;
}

async fn fail_each_reservation(case: Case) {
    let (mut cluster, _webhook) = start().await;
    let title = format!("{} {}", case.method, case.path);

    for number in 1..RESERVATIONS_MAX {
        reset(&mut cluster).await;
        let reply = send(&mut cluster, &case, "", &format!("{number}..{}", number + 1)).await;
        assert!(reply.status < 300, "{title}, reservation {number}: {}", reply.text());

        let version = reset(&mut cluster).await;
        // The shortest timeout would let a slow machine respond with 504. The wait is a quarter of it.
        let reply = send(&mut cluster, &case, "timeout=8s", &format!("{number}..{}", u32::MAX)).await;
        if reply.status < 300 {
            assert!(number > 2, "{title} reserves nothing in its handler");
            return;
        }

        assert_eq!(reply.status, 429, "{title}, from reservation {number}: {}", reply.text());
        assert_ne!(reply.header("retry-after"), "", "{title}, from reservation {number}");
        assert_eq!(cluster.ok("GET", &format!("{V1}/one"), "").await.resource_version(), version);
        assert_eq!(cluster.names(V1).await, ["one"]);
    }
    panic!("{title} makes no end of reservations");
}

#[tokio::test]
async fn write_that_starts_again_has_its_body() {
    let (mut cluster, _webhook) = start().await;
    reset(&mut cluster).await;
    let dry_run = write("DELETE", format!("{V2}/one"), JSON, r#"{"dryRun":["All"]}"#.to_owned());

    for number in 1..10 {
        let reply = send(&mut cluster, &dry_run, "", &format!("{number}..{}", number + 1)).await;
        assert_eq!(reply.status, 200, "{}", reply.text());
        assert_eq!(cluster.names(V1).await, ["one"], "reservation {number}");
    }
}

mod long {
    use super::*;

    #[tokio::test]
    async fn reads_succeed_or_get_429() {
        let cases = [
            read(format!("{V2}/one"), JSON),
            read(V2.to_owned(), JSON),
            read(V2.to_owned(), METADATA),
            read(V2.to_owned(), TABLE),
            read(format!("{V2}?labelSelector=!none&limit=500"), JSON),
            read(CONFIG_MAPS.to_owned(), "application/vnd.kubernetes.protobuf"),
            read(format!("{CONFIG_MAPS}/one"), "application/yaml"),
            read("/openapi/v3/apis/example.com/v2".to_owned(), JSON),
        ];
        fail_reservations_of(cases).await;
    }

    #[tokio::test]
    async fn writes_succeed_or_get_429_and_change_nothing() {
        let one = format!("{V2}/one");
        let spec = json!({"b": "new", "c": "y".repeat(20_000)});
        let cases = [
            write("POST", V2.to_owned(), JSON, tab("v2", "new", &spec)),
            write("PATCH", one.clone(), MERGE, json!({"spec": spec}).to_string()),
            write("PATCH", format!("{one}?fieldManager=other&force=true"), APPLY, tab("v2", "one", &spec)),
            write("PATCH", format!("{CRDS}/tabs.example.com?dryRun=All"), MERGE, r#"{"spec":{}}"#.to_owned()),
            write("DELETE", one, JSON, "{}".to_owned()),
        ];
        fail_reservations_of(cases).await;
    }
}
