//! Single watches, event by event: over a WebSocket, and from a resource version that is too large or old.

use crate::fixtures::{CONFIG_MAPS, PROTOBUF, named};
use futures_util::{SinkExt, StreamExt};
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_tests::{Cluster, Identity, Protocol, Server};
use serde_json::json;
use std::time::Duration;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

const EVENT_TIMEOUT: Duration = Duration::from_secs(120);

type Socket = WebSocketStream<pintle_tests::Tls>;

/// Opens a WebSocket; returns it with the negotiated subprotocol.
async fn open(server: &Server, path: &str, headers: &[(&str, &str)]) -> Result<(Socket, String), Error> {
    let mut request = format!("wss://localhost{path}").into_client_request().unwrap();
    for (name, value) in headers {
        let name: http::HeaderName = name.parse().unwrap();
        request.headers_mut().insert(name, value.parse().unwrap());
    }

    let (socket, response) = client_async(request, server.tls(Identity::Admin, &["http/1.1"]).await).await?;
    let chosen = response.headers().get("sec-websocket-protocol");
    Ok((socket, chosen.map(|chosen| chosen.to_str().unwrap().to_owned()).unwrap_or_default()))
}

async fn create(server: &Server, collection: &str) {
    server.connect(Identity::Admin, Protocol::H2).await.create(collection, &named("w")).await;
}

/// Reads the next message, which must be text.
async fn event(socket: &mut Socket) -> Value {
    match socket.next().await {
        Some(Ok(Message::Text(text))) => parse(text.as_bytes()).unwrap(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn watch_over_websocket_sends_one_message_per_event() {
    let server = Server::start();
    let watch = format!("{CONFIG_MAPS}?watch=1&resourceVersion=0&fieldSelector=metadata.name=w");
    let offered = [("sec-websocket-protocol", "base64.binary.k8s.io")];
    let (mut texts, chosen) = open(&server, &watch, &offered).await.unwrap();
    assert_eq!(chosen, "base64.binary.k8s.io", "browsers require the subprotocol in the response");
    let (mut binaries, chosen) = open(&server, &watch, &[("accept", PROTOBUF)]).await.unwrap();
    assert_eq!(chosen, "");

    // The watches must skip the object with the same name in another namespace.
    create(&server, "/api/v1/namespaces/kube-public/configmaps").await;
    create(&server, CONFIG_MAPS).await;
    let added = event(&mut texts).await;
    assert_eq!((added.text_at(&["type"]), added.text_at(&["object", "metadata", "name"])), ("ADDED", "w"));
    assert_eq!(added.text_at(&["object", "metadata", "namespace"]), "default");
    let Some(Ok(Message::Binary(bytes))) = binaries.next().await else { panic!("a binary message") };
    // Field 1 of a WatchEvent is its type. No length precedes the message, unlike in an HTTP stream.
    assert_eq!(&bytes[..7], b"\x0a\x05ADDED");

    // The server completes the closing handshake.
    texts.close(None).await.unwrap();
    while let Some(Ok(_)) = texts.next().await {}
    binaries.send(Message::Text("nobody listens".into())).await.unwrap();
    drop(binaries);
    server.stop().await;
}

#[tokio::test]
async fn websocket_closes_when_the_watch_ends() {
    let server = Server::start();
    let watch = format!("{CONFIG_MAPS}?watch=1&resourceVersion=0&timeoutSeconds=1&labelSelector=none");
    let (mut socket, _) = open(&server, &watch, &[]).await.unwrap();
    assert!(matches!(socket.next().await, Some(Ok(Message::Close(_)))));

    let rejected = open(&server, &format!("{CONFIG_MAPS}?watch=1&labelSelector=a%3D%3D%3Db"), &[]).await;
    let Err(Error::Http(rejected)) = rejected else { panic!("{rejected:?}") };
    assert_eq!(rejected.status(), 400);
    server.stop().await;
}

/// As in kube-apiserver, the watch starts with status 200, and its only event is the error.
#[tokio::test]
async fn watch_from_too_large_resource_version_returns_an_error_event() {
    let server = Server::start();
    let watch = format!(
        "{CONFIG_MAPS}?watch=1&resourceVersion=1000000&resourceVersionMatch=NotOlderThan&sendInitialEvents=true\
         &allowWatchBookmarks=true"
    );
    let response = server.connect(Identity::Admin, Protocol::H2).await.get(&watch, &[]).await;
    assert_eq!((response.status, response.header("content-type")), (200, "application/json"));

    let error = response.json();
    let status = error.get("object").unwrap();
    assert_eq!((error.text_at(&["type"]), status.text_at(&["kind"])), ("ERROR", "Status"));
    assert_eq!((status.text_at(&["reason"]), status.at(&["code"])), ("Timeout", Some(&Value::Int(504))));
    let message = status.text_at(&["message"]);
    assert!(message.starts_with("Timeout: Too large resource version: 1000000, current: "), "{message}");
    let causes = r#""causes":[{"reason":"ResourceVersionTooLarge","message":"Too large resource version"}]"#;
    assert!(response.text().contains(causes), "{}", response.text());

    let (mut socket, _) = open(&server, &watch, &[]).await.unwrap();
    assert_eq!(event(&mut socket).await.text_at(&["type"]), "ERROR");
    assert!(matches!(socket.next().await, Some(Ok(Message::Close(_)))));
    server.stop().await;
}

#[tokio::test]
async fn noisy_namespace_expires_no_watch_whose_field_selector_names_another() {
    let mut cluster = Cluster::in_memory(&["--watch-history-bytes=1000000"]).await;
    let listed = cluster.ok("POST", CONFIG_MAPS, &named("noisy")).await;
    let listed = listed.text_at(&["metadata", "resourceVersion"]);
    for round in 0..20 {
        let noisy =
            json!({"metadata": {"name": "noisy"}, "data": {"text": format!("{round} ").repeat(100_000)}});
        cluster.ok("PUT", &format!("{CONFIG_MAPS}/noisy"), &noisy).await;
    }
    cluster.ok("POST", "/api/v1/namespaces/kube-public/configmaps", &named("quiet")).await;
    // The watch cache has all changes afterwards.
    cluster.names(CONFIG_MAPS).await;

    for (namespace, expected) in [("default", r#""code":410"#), ("kube-public", r#""name":"quiet""#)] {
        let query = format!("resourceVersion={listed}&fieldSelector=metadata.namespace={namespace}");
        let events =
            cluster.send("GET", &format!("/api/v1/configmaps?watch=1&timeoutSeconds=2&{query}"), "").await;
        assert!(events.text().contains(expected), "{namespace}: {}", events.text());
    }
}

#[tokio::test]
async fn waiting_watch_is_woken_by_each_kind_of_label_selector() {
    let server = Server::start();
    let mut client = server.connect(Identity::Admin, Protocol::H2).await;
    let before = client.create(CONFIG_MAPS, &named("before")).await;
    let version = before.text_at(&["metadata", "resourceVersion"]);

    let mut sockets = Vec::new();
    for selector in ["app", "!tier", "app=b", "app!=a", "app+in+(a,b,c)", "app+notin+(a,c)", "size%3E1,app=b"]
    {
        let watch = format!("{CONFIG_MAPS}?watch=1&resourceVersion={version}&labelSelector={selector}");
        sockets.push((selector, open(&server, &watch, &[]).await.unwrap().0));
    }

    let object = json!({"metadata": {"name": "selected", "labels": {"app": "b", "size": "2"}}});
    client.create(CONFIG_MAPS, &object).await;
    for (selector, mut socket) in sockets {
        let added = tokio::time::timeout(EVENT_TIMEOUT, event(&mut socket)).await.expect(selector);
        assert_eq!(added.text_at(&["object", "metadata", "name"]), "selected", "{selector}");
    }
}

#[tokio::test]
async fn watches_share_an_event_only_in_the_same_format() {
    let server = Server::start();
    let mut client = server.connect(Identity::Admin, Protocol::H2).await;
    let mut versions = Vec::new();
    for name in ["a", "b", "c"] {
        let created = client.create(CONFIG_MAPS, &named(name)).await;
        versions.push(created.text_at(&["metadata", "resourceVersion"]).to_owned());
    }

    // Each watch finds the events that the watches before it have encoded.
    for (kind, version, included, included_kind) in [
        ("PartialObjectMetadata", "v1", "None", ""),
        ("PartialObjectMetadata", "v1beta1", "None", ""),
        ("Table", "v1", "Object", "ConfigMap"),
        ("Table", "v1", "Metadata", "PartialObjectMetadata"),
        ("Table", "v1", "None", ""),
        ("Table", "v1beta1", "None", ""),
    ] {
        let accept = format!("application/json;as={kind};v={version};g=meta.k8s.io");
        for (start, events) in [(&versions[0], 2), (&versions[1], 1)] {
            let watch = format!("{CONFIG_MAPS}?watch=1&resourceVersion={start}&includeObject={included}");
            let (mut socket, _) = open(&server, &watch, &[("accept", &accept)]).await.unwrap();

            for number in 0..events {
                let object = &event(&mut socket).await["object"];
                assert_eq!(object.text_at(&["kind"]), kind);
                assert_eq!(object.text_at(&["apiVersion"]), format!("meta.k8s.io/{version}"));
                assert_eq!(object.items_at(&["columnDefinitions"]).is_empty(), kind != "Table" || number > 0);
                let row = object.items_at(&["rows"]).first();
                assert_eq!(row.map_or("", |row| row.text_at(&["object", "kind"])), included_kind);
            }
        }
    }
}
