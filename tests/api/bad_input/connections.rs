//! Connections that send nothing, send something other than TLS or HTTP, or stop in the middle.

use super::Victim;
use super::frames::{self, GOAWAY, PREFACE, SETTINGS, WINDOW_UPDATE};
use crate::fixtures::CONFIG_MAPS;
use pintle_tests::{Apiserver, Identity, MEMORY, Protocol, Server, TOKEN};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Time limit for the server to close a connection; longer than each of its own timeouts.
const CLOSED_MAX: Duration = Duration::from_secs(120);

/// Reads until the server closes the connection, and returns the received bytes.
async fn read_until_closed(mut stream: impl AsyncReadExt + Unpin) -> Vec<u8> {
    let mut received = Vec::new();
    // A reset counts as closed.
    let _ = timeout(CLOSED_MAX, stream.read_to_end(&mut received)).await.expect("the server closes in time");
    received
}

async fn tcp(server: &Server) -> TcpStream {
    TcpStream::connect(server.address).await.unwrap()
}

#[tokio::test]
async fn connection_without_tls_is_closed() {
    let victim = Victim::new().await;
    for garbage in
        [&b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"[..], &[0xff; 70_000], &[0x16, 3, 1, 0xff, 0xff]]
    {
        let mut stream = tcp(&victim.server).await;
        let _ = stream.write_all(garbage).await;
        let _ = stream.shutdown().await;
        read_until_closed(stream).await;
    }
    victim.assert_healthy().await;
}

#[tokio::test]
async fn plain_http_request_returns_400_with_a_hint() {
    let victim = Victim::new().await;
    for request in ["GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", "OPTIONS * HTTP/1.1\r\n\r\n"] {
        let mut stream = tcp(&victim.server).await;
        stream.write_all(request.as_bytes()).await.unwrap();
        let received = String::from_utf8(read_until_closed(stream).await).unwrap();
        let expected = "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";
        assert_eq!(received, expected);
    }
    victim.assert_healthy().await;
}

/// The server announces its flow-control windows in the first frames. With a connection window of only a few
/// stream windows, a few stalled uploads would block all other requests.
#[tokio::test]
async fn http2_limits_are_announced() {
    const MAX_CONCURRENT_STREAMS: u8 = 3;
    const INITIAL_WINDOW_SIZE: u8 = 4;
    let number = |bytes: &[u8]| u32::from_be_bytes(bytes.try_into().unwrap());

    for (flags, streams) in [(&[MEMORY][..], 1000), (&[MEMORY, "--http2-max-streams-per-connection=7"], 7)] {
        let server = Apiserver::start(flags);
        let mut stream = server.tls("h2").await;
        stream.write_all(&[PREFACE, &frames::frame(SETTINGS, 0, 0, &[])].concat()).await.unwrap();

        let settings = frames::next(&mut stream).await.unwrap().payload;
        let setting = |id| number(&settings.chunks(6).find(|setting| setting[..2] == [0, id]).unwrap()[2..]);
        assert_eq!(setting(MAX_CONCURRENT_STREAMS), streams);
        assert_eq!(setting(INITIAL_WINDOW_SIZE), 256 << 10);

        let update = frames::next(&mut stream).await.unwrap();
        assert_eq!(update.kind, WINDOW_UPDATE);
        assert_eq!(65_535 + number(&update.payload), 25 << 20);
    }
}

/// As in kube-apiserver since the fix of CVE-2023-44487.
#[tokio::test]
async fn unauthenticated_http2_connection_is_closed_after_one_request() {
    let victim = Victim::new().await;
    for authorization in [&[][..], &[("authorization", "Bearer forged")]] {
        let mut stream = victim.server.tls(Identity::Anonymous, &["h2"]).await;
        let line = [(":method", "GET"), (":scheme", "https"), (":authority", "a"), (":path", "/api")];
        let head = frames::head(frames::END_STREAM, 1, &[&line, authorization].concat());
        stream.write_all(&[PREFACE, &frames::frame(SETTINGS, 0, 0, &[]), &head].concat()).await.unwrap();

        let mut last_streams = Vec::new();
        let mut responses = Vec::new();
        let end = async {
            while let Some(frame) = frames::next(&mut stream).await {
                if frame.kind == GOAWAY {
                    last_streams.push(u32::from_be_bytes(frame.payload[..4].try_into().unwrap()));
                }
                if frame.stream != 0 && frame.flags & frames::END_STREAM != 0 {
                    responses.push(frame.stream);
                }
            }
        };
        timeout(CLOSED_MAX, end).await.expect("the server closes in time");
        assert_eq!(responses, [1]);
        assert_eq!(last_streams, [1], "the first GOAWAY is final, so the client can't delay it");
    }

    let mut connection = victim.server.connect(Identity::Anonymous, Protocol::H1).await;
    for _ in 0..3 {
        assert_eq!(connection.get("/api", &[("authorization", "Bearer forged")]).await.status, 401);
    }
    victim.assert_healthy().await;
}

#[tokio::test]
async fn connection_with_malformed_http_is_closed() {
    let victim = Victim::new().await;
    for (protocol, garbage) in [
        ("http/1.1", &b"nonsense\r\n\r\n"[..]),
        ("http/1.1", b"GET / HTTP/1.1\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\n"),
        ("http/1.1", b"POST /api HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n"),
        ("h2", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\nnonsense that is no frame"),
        ("h2", b"GET / HTTP/1.1\r\n\r\n"),
    ] {
        let mut stream = victim.server.tls(Identity::Admin, &[protocol]).await;
        stream.write_all(garbage).await.unwrap();
        stream.shutdown().await.unwrap();
        read_until_closed(stream).await;
    }
    victim.assert_healthy().await;
}

#[tokio::test]
async fn create_with_incomplete_body_creates_nothing() {
    let victim = Victim::new().await;
    let mut stream = victim.server.tls(Identity::Admin, &["http/1.1"]).await;
    let head = "POST /api/v1/namespaces/default/configmaps HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n\
                Content-Length: 1000\r\n\r\n";
    let body = r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"half"}}"#;
    stream.write_all(format!("{head}{body}").as_bytes()).await.unwrap();
    stream.shutdown().await.unwrap();
    read_until_closed(stream).await;

    let mut connection = victim.server.connect(Identity::Admin, Protocol::H1).await;
    assert_eq!(connection.get("/api/v1/namespaces/default/configmaps/half", &[]).await.status, 404);
    victim.assert_healthy().await;
}

/// Closing a socket with unread input resets the connection, which discards response data that is still in
/// flight.
#[tokio::test]
async fn unread_request_body_does_not_truncate_the_response() {
    let victim = Victim::new().await;
    for _ in 0..5 {
        let mut stream = victim.server.tls(Identity::Admin, &["http/1.1"]).await;
        let head = "GET /openapi/v2 HTTP/1.1\r\nHost: a\r\nAccept: application/json\r\nConnection: close\r\n\
                    Content-Length: 2\r\n\r\n";
        stream.write_all(head.as_bytes()).await.unwrap();

        let mut response = vec![0; 1024];
        stream.read_exact(&mut response).await.unwrap();
        stream.write_all(b"{}").await.unwrap();
        // Lets the server finish the response, however much of it the client has read.
        tokio::time::sleep(Duration::from_millis(100)).await;
        response.extend(read_until_closed(stream).await);

        let text = String::from_utf8_lossy(&response);
        let (head, body) = text.split_once("\r\n\r\n").expect("a head");
        assert!(head.starts_with("HTTP/1.1 200 ") && head.contains("transfer-encoding: chunked"), "{head}");
        assert!(body.ends_with("\r\n0\r\n\r\n"), "{} bytes without the last chunk", body.len());
    }
    victim.assert_healthy().await;
}

/// Sends a delete without its body on both protocols, and expects 504.
async fn delete_times_out(server: &Apiserver, target: String) {
    let mut http1 = server.tls("http/1.1").await;
    let head =
        format!("DELETE {target} HTTP/1.1\r\nhost: a\r\nauthorization: {TOKEN}\r\ncontent-length: 9\r\n\r\n");
    http1.write_all(head.as_bytes()).await.unwrap();

    let mut http2 = server.tls("h2").await;
    let fields = [(":method", "DELETE"), (":scheme", "https"), (":path", &target), ("authorization", TOKEN)];
    let request = [PREFACE, &frames::frame(SETTINGS, 0, 0, &[]), &frames::head(0, 1, &fields)].concat();
    http2.write_all(&request).await.unwrap();

    let response = String::from_utf8(read_until_closed(http1).await).unwrap();
    assert!(response.starts_with("HTTP/1.1 504 "), "{target}: {response}");

    let mut response = timeout(CLOSED_MAX, frames::until_end(&mut http2, 1)).await.unwrap();
    let status = String::from_utf8(response.pop().unwrap().payload).unwrap();
    assert!(status.contains(r#""code":504"#), "{target}: {status}");
}

/// More connections than the soft limit of open files, which services inherit, would allow.
#[tokio::test]
async fn server_raises_the_soft_limit_of_open_files() {
    let server = Server::start_with_open_files(128);
    let mut idle = Vec::new();
    for protocol in ["h2", "http/1.1"].repeat(100) {
        idle.push(server.tls(Identity::Anonymous, &[protocol]).await);
    }

    let mut connection = server.connect(Identity::Admin, Protocol::H2).await;
    assert_eq!(connection.get("/readyz", &[]).await.text(), "ok");
    drop(idle);
    server.stop().await;
}

#[tokio::test]
async fn idle_connections_use_little_memory() {
    let victim = Victim::new().await;
    let mut idle = Vec::new();
    for _ in 0..200 {
        idle.push(victim.server.tls(Identity::Anonymous, &["h2"]).await);
    }
    drop(idle);
    victim.assert_healthy().await;
}

mod long {
    use super::*;

    #[tokio::test]
    async fn request_whose_body_never_arrives_returns_504() {
        let impatient = Apiserver::ready(&[MEMORY, "--request-timeout=1s"]).await;
        let patient = Apiserver::ready(&[MEMORY, "--request-timeout=1h"]).await;
        let default = Apiserver::ready(&[MEMORY]).await;

        // Only one limit of each case is shorter than the test waits. That of 34 s does not apply to a collection.
        tokio::join!(
            delete_times_out(&impatient, format!("{CONFIG_MAPS}?timeout=1h")),
            delete_times_out(&patient, format!("{CONFIG_MAPS}?timeout=1s")),
            delete_times_out(&patient, format!("{CONFIG_MAPS}/one?timeout=1h")),
            delete_times_out(&default, format!("{CONFIG_MAPS}?timeout=1h")),
        );
    }
}
