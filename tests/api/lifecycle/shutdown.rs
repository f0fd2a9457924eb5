//! The steps of a graceful shutdown.

use super::config_map;
use crate::fixtures::CONFIG_MAPS;
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Protocol, TOKEN};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// The tests check that a stopping server is healthy, so a busy machine must not make its storage look slow.
const PATIENT_CHECKS: [&str; 2] = ["--etcd-healthcheck-timeout=1h", "--etcd-readycheck-timeout=1h"];

async fn start(flags: &[&str]) -> Apiserver {
    Apiserver::in_memory(&[&PATIENT_CHECKS, flags].concat()).await
}

/// Starts a write, and waits until its handler asks for the body. Returns the connection with the body.
async fn begin_write(server: &Apiserver, name: &str) -> (pintle_tests::Tls, String) {
    const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";

    let mut connection = server.tls("http/1.1").await;
    let body = config_map(name);
    let head = format!(
        "POST {CONFIG_MAPS} HTTP/1.1\r\nhost: a\r\nauthorization: {TOKEN}\r\ncontent-type: application/json\r\n\
         content-length: {}\r\nexpect: 100-continue\r\n\r\n",
        body.len()
    );
    connection.write_all(head.as_bytes()).await.unwrap();
    connection.flush().await.unwrap();

    let mut response = [0; CONTINUE.len()];
    connection.read_exact(&mut response).await.unwrap();
    assert_eq!(response, CONTINUE, "{}", String::from_utf8_lossy(&response));
    (connection, body)
}

async fn finish_write((mut connection, body): (pintle_tests::Tls, String)) -> String {
    connection.write_all(body.as_bytes()).await.unwrap();
    connection.flush().await.unwrap();
    let mut response = Vec::new();
    connection.read_to_end(&mut response).await.unwrap();
    String::from_utf8(response).unwrap()
}

#[tokio::test]
async fn requests_are_served_during_the_shutdown_delay() {
    let server = start(&["--shutdown-delay-duration=1h"]).await;
    let mut old = server.connect(Protocol::H1).await;

    server.terminate();
    let reason = server.until("/readyz/shutdown", 500).await;
    assert_eq!(reason.text(), "internal server error: process is shutting down\n");
    let unready = server.get("/readyz").await;
    assert_eq!(unready.status, 500);
    assert!(unready.text().ends_with("[-]shutdown failed: reason withheld\nreadyz check failed\n"));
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
    let server = start(&["--shutdown-send-retry-after"]).await;
    let open = begin_write(&server, "open").await;
    assert_eq!(server.connect(Protocol::H1).await.get("/version", &[]).await.status, 200);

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
    let server = start(&[]).await;
    let open = begin_write(&server, "open").await;
    assert_eq!(server.get("/version").await.status, 200);

    server.terminate();
    // The port stays open while connections are queued, so the attempts need pauses.
    eventually!(tokio::net::TcpStream::connect(server.address()).await.is_err()).await;
    let written = finish_write(open).await;
    assert!(written.starts_with("HTTP/1.1 201"), "{written}");
    assert_eq!(server.ended().await.0, Some(0));
}
