//! The steps of a graceful shutdown.

use super::config_map;
use crate::fixtures::CONFIG_MAPS;
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Protocol, TOKEN};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Starts a write whose body is incomplete, and returns its connection with the rest of the body.
async fn begin_write(server: &Apiserver, name: &str) -> (pintle_tests::Tls, String) {
    let mut connection = server.tls("http/1.1").await;
    let mut body = config_map(name);
    let rest = body.split_off(10);
    let head = format!(
        "POST {CONFIG_MAPS} HTTP/1.1\r\nhost: a\r\nauthorization: {TOKEN}\r\ncontent-type: application/json\r\n\
         content-length: {}\r\n\r\n{body}",
        body.len() + rest.len()
    );
    connection.write_all(head.as_bytes()).await.unwrap();
    connection.flush().await.unwrap();
    (connection, rest)
}

async fn finish_write((mut connection, rest): (pintle_tests::Tls, String)) -> String {
    connection.write_all(rest.as_bytes()).await.unwrap();
    connection.flush().await.unwrap();
    let mut response = Vec::new();
    connection.read_to_end(&mut response).await.unwrap();
    String::from_utf8(response).unwrap()
}

#[tokio::test]
async fn requests_are_served_during_the_shutdown_delay() {
    let server = Apiserver::in_memory(&["--shutdown-delay-duration=1h"]).await;
    let mut old = server.connect(Protocol::H1).await;

    server.terminate();
    let unready = server.until("/readyz", 500).await;
    assert!(unready.text().ends_with("[-]shutdown failed: reason withheld\nreadyz check failed\n"));
    let reason = server.get("/readyz/shutdown").await;
    assert_eq!(reason.text(), "internal server error: process is shutting down\n");
    assert_eq!(server.get("/livez").await.status, 200);
    assert_eq!(server.post(CONFIG_MAPS, config_map("during")).await.status, 201);

    // Otherwise a client could send a request just when its idle connection is closed.
    let last = old.get(CONFIG_MAPS, &[("authorization", TOKEN)]).await;
    assert_eq!((last.status, last.header("connection")), (200, "close"));

    // A second signal does not wait.
    server.terminate();
    assert_eq!(server.ended().await.0, Some(1));
}

#[tokio::test]
async fn new_requests_get_retry_after_while_open_ones_finish() {
    let server = Apiserver::in_memory(&["--shutdown-send-retry-after"]).await;
    let open = begin_write(&server, "open").await;
    let mut old = server.connect(Protocol::H1).await;
    // The write has begun when a later request has a response.
    assert_eq!(old.get("/version", &[]).await.status, 200);

    server.terminate();
    let rejected = server.until(CONFIG_MAPS, 429).await;
    assert_eq!(rejected.header("retry-after"), "5");
    assert_eq!(rejected.text(), "The apiserver is shutting down, please try again later.\n");
    let rejected = server.connect(Protocol::H1).await.get("/version", &[]).await;
    assert_eq!((rejected.status, rejected.header("connection")), (429, "close"));
    assert_eq!(server.get("/livez").await.status, 200);
    assert_eq!(server.get("/readyz").await.status, 500);

    let written = finish_write(open).await;
    assert!(written.starts_with("HTTP/1.1 201"), "{written}");
    assert_eq!(server.ended().await.0, Some(0));
}

#[tokio::test]
async fn open_requests_finish_after_the_port_is_closed() {
    let server = Apiserver::in_memory(&[]).await;
    let open = begin_write(&server, "open").await;
    assert_eq!(server.get("/version").await.status, 200);

    server.terminate();
    // The port stays open while connections are queued, so the attempts need pauses.
    eventually!(tokio::net::TcpStream::connect(server.address()).await.is_err()).await;
    let written = finish_write(open).await;
    assert!(written.starts_with("HTTP/1.1 201"), "{written}");
    assert_eq!(server.ended().await.0, Some(0));
}
