//! The memory budget of a running server. Its limit is far below what it uses, so the budget has its minimum size
//! of 16 MiB, as beside a large cache. The server then also closes each connection that leaves a large response
//! unread for a second, as a test on a starved machine may.

use crate::fixtures::CONFIG_MAPS;
use futures_util::future::join_all;
use http_body_util::BodyExt;
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Directory, Protocol, Reply, TOKEN, Tls, request};
use serde_json::json;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

const TOKENS: &str = "a-token-for-tests,admin,1,system:masters\nheavy,heavy,2\nlight,light,3\n";
const HEAVY: &str = "Bearer heavy";
const LIGHT: &str = "Bearer light";
/// Keeps the response to a large write small.
const ONLY_METADATA: &str = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";
/// Number of responses of 1 MB that are more than the window of a client's connection, and less than the budget.
const GETS: usize = 10;
/// A request waits for a quarter of its timeout.
const SHORT_WAIT: &str = "?timeout=8s";
const WAITING: &str = "pintle_memory_waiting_requests";
const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

async fn start() -> Apiserver {
    start_with_limit(1).await
}

async fn start_with_limit(bytes: usize) -> Apiserver {
    let directory = Directory::new();
    let tokens = directory.write_flag("--token-auth-file", "tokens.csv", TOKENS);
    let limit = format!("--memory-limit-bytes={bytes}");
    let server = Apiserver::in_memory(&["--authorization-mode=AlwaysAllow", &limit, &tokens]).await;

    // Until the FlowSchemas are in effect, the administrator and the two users may share a flow.
    let schema = server.until("/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/global-default", 200).await;
    eventually!(every = POLL_INTERVAL, {
        let reply = get(&server, LIGHT, "/version").await;
        let uid = reply.header("x-kubernetes-pf-flowschema-uid");
        !uid.is_empty() && schema.text().contains(uid)
    })
    .await;
    server
}

async fn get(server: &Apiserver, token: &str, path: &str) -> Reply {
    server.connect(Protocol::H2).await.get(path, &[("authorization", token)]).await
}

/// Creates a ConfigMap, and returns the status code.
async fn create(server: &Apiserver, token: &str, body: String) -> u16 {
    create_with(server, token, "", body).await
}

async fn create_with(server: &Apiserver, token: &str, query: &str, body: String) -> u16 {
    let format = if body.starts_with('{') { "application/json" } else { "application/yaml" };
    let headers = [("authorization", token), ("content-type", format), ("accept", ONLY_METADATA)];
    let post = request("POST", &format!("{CONFIG_MAPS}{query}"), &headers, body);
    server.connect(Protocol::H2).await.send(post).await.unwrap().status
}

fn config_map(name: &str, length: usize) -> String {
    json!({"metadata": {"name": name}, "data": {"text": "x".repeat(length)}}).to_string()
}

/// Small YAML document with aliases that make a ConfigMap of 1 MB.
fn config_map_with_aliases() -> String {
    let aliases: Vec<_> = (0..99).map(|number| format!("  copy{number}: *text")).collect();
    format!("metadata:\n  name: aliases\ndata:\n  text: &text {}\n{}", "x".repeat(10_000), aliases.join("\n"))
}

/// The value of a metric, unless it is missing or the server has closed the connection.
async fn metric(server: &Apiserver, name: &str) -> Option<f64> {
    let get = request("GET", "/metrics", &[("authorization", TOKEN)], "");
    let metrics = server.connect(Protocol::H2).await.send(get).await.ok()?;
    let value = metrics.text().lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
    Some(value.parse().unwrap())
}

/// Waits until the value of a metric fulfils `condition`.
async fn until_metric(server: &Apiserver, name: &str, condition: fn(f64) -> bool) {
    eventually!(every = POLL_INTERVAL, metric(server, name).await.is_some_and(condition)).await;
}

/// Announces a body of 1 MB for the heavy user, and sends none of it.
async fn announce_body(server: &Apiserver, query: &str) -> Tls {
    let mut connection = server.tls("http/1.1").await;
    let head = format!(
        "POST {CONFIG_MAPS}{query} HTTP/1.1\r\nhost: localhost\r\nauthorization: {HEAVY}\r\n\
         content-type: application/json\r\ncontent-length: 1000000\r\nexpect: 100-continue\r\n\r\n"
    );
    connection.write_all(head.as_bytes()).await.unwrap();
    connection
}

/// The head of the next response: 100 once the server has the memory for an announced body.
async fn response_head(connection: &mut Tls) -> String {
    let mut response = String::new();
    while !response.ends_with("\r\n\r\n") {
        response.push(timeout(TIMEOUT, connection.read_u8()).await.unwrap().unwrap().into());
    }
    response
}

/// Announces bodies until one waits for memory. Returns the connections of the others, and that of this one.
async fn fill_budget(server: &Apiserver) -> (Vec<Tls>, Tls) {
    let mut admitted = Vec::new();
    loop {
        let mut connection = announce_body(server, "").await;
        tokio::select! {
            head = response_head(&mut connection) => assert!(head.starts_with("HTTP/1.1 100 "), "{head}"),
            () = until_metric(server, WAITING, |count| count >= 1.0) => return (admitted, connection),
        }
        admitted.push(connection);
        assert!(admitted.len() < 16, "the bodies are larger than the budget");
    }
}

#[tokio::test]
async fn request_waits_for_memory_and_goes_on_when_it_is_released() {
    let server = start().await;
    let (admitted, mut waiting) = fill_budget(&server).await;
    assert!(admitted.len() >= 2, "it waits although there is room");
    assert_eq!(create(&server, LIGHT, config_map("light", 1000)).await, 201);

    drop(admitted);
    let head = response_head(&mut waiting).await;
    assert!(head.starts_with("HTTP/1.1 100 "), "{head}");
    until_metric(&server, WAITING, |count| count == 0.0).await;
    until_metric(&server, "pintle_memory_rejected_requests_total", |count| count == 0.0).await;
}

#[tokio::test]
async fn heaviest_flow_gets_429_while_others_go_on() {
    let server = start().await;
    let (mut waiting, last) = fill_budget(&server).await;
    waiting.push(last);

    let rejection = response_head(&mut announce_body(&server, SHORT_WAIT).await).await;
    assert!(rejection.starts_with("HTTP/1.1 429 "), "{rejection}");
    for header in ["retry-after: ", "x-kubernetes-pf-flowschema-uid: ", "x-kubernetes-pf-prioritylevel-uid: "]
    {
        assert!(rejection.contains(header), "{rejection}");
    }

    // On a starved machine, the waiting writes may have timed out.
    eventually!(every = POLL_INTERVAL, {
        waiting.push(announce_body(&server, "").await);
        create_with(&server, HEAVY, SHORT_WAIT, config_map_with_aliases()).await == 429
    })
    .await;

    assert_eq!(create(&server, LIGHT, config_map("light", 1000)).await, 201);
    assert_eq!(get(&server, HEAVY, "/livez/ping").await.status, 200);
    until_metric(&server, "pintle_memory_rejected_requests_total", |count| count >= 1.0).await;
    eventually!(server.log().contains("memory budget is used up")).await;

    drop(waiting);
    until_metric(&server, "pintle_memory_budget_used_bytes", |bytes| bytes < 1e6).await;
    assert_eq!(create(&server, HEAVY, config_map("heavy", 1_000_000)).await, 201);
}

#[tokio::test]
async fn object_without_room_to_be_decoded_is_not_deleted_as_corrupt() {
    let server = start().await;
    let metadata = json!({"name": "held", "finalizers": ["a.b/c"]});
    let with_finalizer = json!({"metadata": metadata, "data": {"text": "x".repeat(1_000_000)}});
    assert_eq!(create(&server, TOKEN, with_finalizer.to_string()).await, 201);
    let path = format!("{CONFIG_MAPS}/held{SHORT_WAIT}");

    // While there is room, this is an ordinary delete, and the finalizer keeps the object.
    let headers = [("authorization", HEAVY), ("content-type", "application/json"), ("accept", ONLY_METADATA)];
    let options = r#"{"ignoreStoreReadErrorWithClusterBreakingPotential":true}"#;
    let mut waiting = Vec::new();
    eventually!(every = POLL_INTERVAL, {
        waiting.push(announce_body(&server, "").await);
        let delete = request("DELETE", &path, &headers, options);
        let reply = server.connect(Protocol::H2).await.send(delete).await.unwrap();

        assert!(reply.status == 429 || reply.text().contains("a.b/c"), "{}", reply.text());
        reply.status == 429
    })
    .await;
}

#[tokio::test]
async fn writes_that_together_need_several_budgets_all_succeed() {
    let server = start().await;
    // Each is charged 8 MB once its aliases are resolved, and starts again if that does not fit.
    let writes = (0..8).map(|number| {
        let body = config_map_with_aliases().replace("name: aliases", &format!("name: aliases-{number}"));
        create(&server, HEAVY, body)
    });
    assert_eq!(join_all(writes).await, [201; 8]);
}

#[tokio::test]
async fn many_readers_of_one_large_document_are_all_served() {
    // This limit also leaves a budget of about 16 MiB. But the process stays well below the limit, so the server keeps
    // the connection of a reader that a starved machine has paused.
    let server = start_with_limit(56 << 20).await;
    let expected = get(&server, HEAVY, "/openapi/v3/api/v1").await.body;
    assert!(expected.len() > 500_000);

    for reply in join_all((0..60).map(|_| get(&server, HEAVY, "/openapi/v3/api/v1"))).await {
        assert_eq!(reply.status, 200);
        assert!(reply.body == expected);
    }
}

#[tokio::test]
async fn responses_that_are_never_read_are_ended_and_their_memory_returns() {
    let server = start().await;
    assert_eq!(create(&server, TOKEN, config_map("large", 1_000_000)).await, 201);

    let mut connection = server.connect(Protocol::H2).await;
    let get = || request("GET", &format!("{CONFIG_MAPS}/large"), &[("authorization", HEAVY)], "");
    let mut unread = Vec::new();
    while unread.len() < GETS
        && let Ok(response) = connection.open(get()).await
    {
        assert_eq!(response.status(), 200);
        unread.push(response);
    }

    eventually!(server.log().contains("connections closed to free memory")).await;
    until_metric(&server, "pintle_memory_closed_connections_total", |count| count >= 1.0).await;
    until_metric(&server, "pintle_memory_budget_used_bytes", |bytes| bytes < 1e6).await;

    // The connection may have been closed before all responses began.
    let mut incomplete = GETS - unread.len();
    for response in unread {
        incomplete += usize::from(response.into_body().collect().await.is_err());
    }
    assert!(incomplete > 0);
}

#[tokio::test]
async fn unread_watches_encode_no_more_events_than_the_budget_holds() {
    const WATCHES: usize = 40;
    let server = start().await;

    for number in 0..WATCHES {
        assert_eq!(create(&server, TOKEN, config_map(&format!("large-{number}"), 1_000_000)).await, 201);
    }

    // All are admitted while they are idle. Each gets another event, which the watch cache offers to all watches.
    let headers = [("authorization", HEAVY), ("accept", "application/json;as=Table;g=meta.k8s.io;v=v1")];
    let mut connection = server.connect(Protocol::H2).await;
    let mut unread = Vec::new();
    for number in 0..WATCHES {
        let path = format!(
            "{CONFIG_MAPS}?watch=1&sendInitialEvents=false&resourceVersionMatch=NotOlderThan&includeObject=Object&\
             fieldSelector=metadata.name=large-{number}"
        );
        let response = connection.open(request("GET", &path, &headers, "")).await.unwrap();
        assert_eq!(response.status(), 200);
        unread.push(response);
    }

    // One request, because a further one would get 429 once the budget is full.
    let only_metadata = ONLY_METADATA.replace("Metadata", "MetadataList");
    let delete = request("DELETE", CONFIG_MAPS, &[("authorization", TOKEN), ("accept", &only_metadata)], "");
    assert_eq!(server.connect(Protocol::H2).await.send(delete).await.unwrap().status, 200);

    eventually!(server.log().contains("connections closed to free memory")).await;
    until_metric(&server, "pintle_memory_budget_used_bytes", |bytes| bytes < 1e6).await;

    // 16 fit in the budget, and 5 in the window of the client. All threads of one operation may find the last room at once.
    // For each core, there is an active one, and one in a long poll.
    fn events_max() -> f64 {
        let cores = u32::try_from(std::thread::available_parallelism().unwrap().get()).unwrap();
        f64::from(16 + 5 + 2 * cores)
    }
    let encoded = r#"apiserver_watch_events_total{group="",resource="configmaps",version="v1"}"#;
    until_metric(&server, encoded, |events| (1.0..=events_max()).contains(&events)).await;
}

#[tokio::test]
async fn watch_over_websocket_ends_with_429_without_room_for_an_event() {
    let server = start().await;
    assert_eq!(create(&server, TOKEN, config_map("large", 1_000_000)).await, 201);
    let head = format!(
        "GET {CONFIG_MAPS}?watch=1 HTTP/1.1\r\nhost: localhost\r\nauthorization: {HEAVY}\r\n\
         connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\nsec-websocket-key: a\r\n\r\n"
    );

    let mut watches = Vec::new();
    loop {
        let mut connection = server.tls("http/1.1").await;
        connection.write_all(head.as_bytes()).await.unwrap();

        let mut received = Vec::new();
        while !received.ends_with(b"ADDED") {
            received.push(timeout(TIMEOUT, connection.read_u8()).await.unwrap().unwrap());
            if received.ends_with(br#""code":429"#) {
                assert!(received.starts_with(b"HTTP/1.1 101 "));
                assert!(watches.len() >= 2, "ended while there was room");
                return;
            }
        }

        watches.push(connection);
        assert!(watches.len() < 16, "the events are larger than the budget");
    }
}

#[tokio::test]
async fn paused_watch_over_http1_is_closed() {
    let server = start().await;
    for number in 0..GETS {
        assert_eq!(create(&server, TOKEN, config_map(&format!("large-{number}"), 1_000_000)).await, 201);
    }

    let mut connection = server.connect(Protocol::H1).await;
    let watch = request("GET", &format!("{CONFIG_MAPS}?watch=1"), &[("authorization", HEAVY)], "");
    let paused = connection.open(watch).await.unwrap();

    eventually!(server.log().contains("connections closed to free memory")).await;
    assert!(timeout(TIMEOUT, paused.collect()).await.unwrap().is_err());
}

#[tokio::test]
async fn caches_shrink_to_the_budget() {
    const MIB: f64 = 1024.0 * 1024.0;
    let server = start().await;

    // Admission decodes the namespace of each write. These count as 1.4 MB each.
    let annotations = json!({"text": "x".repeat(240_000)});
    for number in 0..20 {
        let namespace = json!({"metadata": {"name": format!("n{number}"), "annotations": annotations}});
        let headers = [("authorization", TOKEN), ("content-type", "application/json")];
        eventually!(every = POLL_INTERVAL, {
            let post = request("POST", "/api/v1/namespaces", &headers, namespace.to_string());
            let reply = server.connect(Protocol::H2).await.send(post).await;
            reply.is_ok_and(|reply| matches!(reply.status, 201 | 409))
        })
        .await;
    }

    // The limit of the caches starts at 8 MiB. It grows once a second while they fill it, so the writes must go on.
    eventually!(every = POLL_INTERVAL, {
        for number in 0..20 {
            let path = format!("/api/v1/namespaces/n{number}/configmaps");
            let config_map = json!({"metadata": {"generateName": "a-"}}).to_string();
            assert_eq!(server.post(&path, config_map).await.status, 201);
        }

        let decoded = metric(&server, r#"pintle_cache_size_bytes{cache="decoded_objects"}"#).await;
        decoded.is_some_and(|bytes| (8.0 * MIB..=16.0 * MIB).contains(&bytes))
    })
    .await;
    until_metric(&server, r#"pintle_cache_size_bytes{cache="objects"}"#, |bytes| bytes > 4.5 * MIB).await;
}
