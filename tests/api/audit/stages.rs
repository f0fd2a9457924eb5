//! Events of requests that do not end with a response as usual.

use super::{Audited, stages};
use pintle_meta::Value;
use pintle_testkit::eventually;
use pintle_tests::{Directory, Planned, Protocol, TOKEN, WebhookServer, request};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const WATCH: &str = "/api/v1/namespaces?watch=1";
const ALL: [&str; 3] = ["RequestReceived", "ResponseStarted", "ResponseComplete"];

/// kubernetes/kubernetes#126466: a watch had two events for a stage.
#[tokio::test]
async fn watch_is_complete_when_its_client_disconnects() {
    let audited = Audited::start("- level: Metadata", &[]).await;
    for protocol in Protocol::ALL {
        let id = format!("{protocol:?}");
        let mut client = audited.server.connect(protocol).await;
        let watch = request("GET", WATCH, &[("authorization", TOKEN), ("audit-id", &id)], "");
        let response = client.open(watch).await.unwrap();
        assert_eq!(response.status().as_u16(), 200);
        assert_eq!(stages(&audited.events(&id)), ALL[..2]);

        drop((response, client));
        assert_eq!(stages(&audited.until(&id, ALL[2]).await), ALL);
    }
    audited.server.stop().await;
}

#[tokio::test]
async fn upgraded_connection_is_complete_when_it_is_closed() {
    let audited = Audited::start("- level: Metadata", &[]).await;
    let head = format!(
        "GET {WATCH} HTTP/1.1\r\nhost: localhost\r\nauthorization: {TOKEN}\r\naudit-id: socket\r\n\
         connection: Upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n\
         sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
    );

    let mut client = audited.server.tls("http/1.1").await;
    client.write_all(head.as_bytes()).await.unwrap();
    let mut response = vec![0; 12];
    client.read_exact(&mut response).await.unwrap();
    assert_eq!(response, b"HTTP/1.1 101");

    let events = audited.events("socket");
    assert_eq!(stages(&events), ALL[..2]);
    assert_eq!(events[1].at(&["responseStatus", "code"]), Some(&Value::Int(101)));

    drop(client);
    assert_eq!(stages(&audited.until("socket", ALL[2]).await), ALL);
    audited.server.stop().await;
}

/// kubernetes/kubernetes#120507: the server crashed when a request changed its event after its deadline.
#[tokio::test]
async fn request_that_is_late_is_recorded_with_504() {
    let audited = Audited::start("- level: RequestResponse", &[]).await;
    let head = format!(
        "POST /api/v1/namespaces?timeout=200ms HTTP/1.1\r\nhost: localhost\r\nauthorization: {TOKEN}\r\naudit-id: late\r\n\
         content-type: application/json\r\ncontent-length: 100\r\n\r\n{{"
    );

    let mut client = audited.server.tls("http/1.1").await;
    client.write_all(head.as_bytes()).await.unwrap();
    let mut response = vec![0; 12];
    client.read_exact(&mut response).await.unwrap();
    assert_eq!(response, b"HTTP/1.1 504");

    let events = audited.until("late", "ResponseComplete").await;
    assert_eq!(stages(&events), ["RequestReceived", "ResponseComplete"]);
    assert_eq!(events[1].at(&["responseStatus", "code"]), Some(&Value::Int(504)));
    audited.server.stop().await;
}

#[tokio::test]
async fn client_that_disconnects_before_the_response_is_recorded() {
    let audited = Audited::start("- level: Metadata", &[]).await;
    let head = format!(
        "POST /api/v1/namespaces HTTP/1.1\r\nhost: localhost\r\nauthorization: {TOKEN}\r\naudit-id: gone\r\n\
         content-type: application/json\r\ncontent-length: 100\r\n\r\n{{"
    );

    let mut client = audited.server.tls("http/1.1").await;
    client.write_all(head.as_bytes()).await.unwrap();
    audited.until("gone", "RequestReceived").await;

    drop(client);
    let events = audited.until("gone", "ResponseComplete").await;
    assert_eq!(events.len(), 2, "{events:#?}");
    assert_eq!(events[1].text_at(&["responseStatus", "status"]), "Failure");
    audited.server.stop().await;
}

#[tokio::test]
async fn object_of_a_client_that_has_left_is_stored_only_if_its_event_names_it() {
    const PATH: &str = "/api/v1/namespaces/default/configmaps";
    let audited = Audited::start("- level: Request", &[]).await;
    let names: Vec<String> = (0..50).map(|number| format!("left-{number}")).collect();

    for name in &names {
        let body = format!(r#"{{"metadata":{{"name":"{name}"}}}}"#);
        let request = format!(
            "POST {PATH} HTTP/1.1\r\nhost: localhost\r\nauthorization: {TOKEN}\r\naudit-id: {name}\r\n\
             content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        );
        let mut client = audited.server.tls("http/1.1").await;
        client.write_all(request.as_bytes()).await.unwrap();
        client.shutdown().await.unwrap();
    }

    for name in &names {
        if audited.server.get(&format!("{PATH}/{name}")).await.status == 200 {
            let events = audited.until(name, "ResponseComplete").await;
            assert_eq!(events.last().unwrap().text_at(&["objectRef", "name"]), name, "{events:#?}");
        }
    }
    audited.server.stop().await;
}

#[tokio::test]
async fn request_that_ends_during_authentication_is_recorded() {
    let webhook = WebhookServer::start(Planned::Never).await;
    let directory = Directory::new();
    let config = webhook.kubeconfig(directory.path(), "webhook.yaml");
    let flag = format!("--authentication-token-webhook-config-file={}", config.display());
    let audited = Audited::start("- level: Metadata", &[&flag]).await;

    let headers = [("authorization", "Bearer unknown"), ("audit-id", "slow")];
    let mut client = audited.server.connect(Protocol::H1).await;
    let reply = client.send(request("GET", "/version?timeout=200ms", &headers, "")).await.unwrap();
    assert_eq!(reply.status, 504);

    let head =
        "GET /version HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer other\r\naudit-id: gone\r\n\r\n";
    let mut client = audited.server.tls("http/1.1").await;
    client.write_all(head.as_bytes()).await.unwrap();
    eventually!(webhook.received().iter().any(|review| review.contains("other"))).await;
    drop(client);

    for id in ["slow", "gone"] {
        let events = audited.until(id, "ResponseComplete").await;
        assert_eq!(events[0].at(&["responseStatus", "code"]), Some(&Value::Int(504)), "{id}");
    }
    audited.server.stop().await;
}
