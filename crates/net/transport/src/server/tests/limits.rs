//! The limits and timeouts of connections in docs/reference/limits.md, with the values of that page.

use super::*;
use crate::server::response;
use futures_util::FutureExt;
use http_body_util::{BodyExt, Empty};
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, split};
use tokio::time::{Instant, sleep, timeout};

const VERSIONS: [Version; 2] = [Version::HTTP_11, Version::HTTP_2];
/// Length of a response that no buffer can hold.
const LARGE: usize = 4 << 20;

enum Client {
    Http1(http1::SendRequest<Empty<Bytes>>),
    Http2(http2::SendRequest<Empty<Bytes>>),
}

async fn connect(version: Version, connections: Connections) -> (Server, Client) {
    let (server, socket) = Server::start_with(version, connections);
    let socket = TokioIo::new(socket);

    let client = if version == Version::HTTP_2 {
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder.initial_stream_window_size(SOCKET_BYTES as u32);
        let (sender, connection) = builder.handshake(socket).await.unwrap();
        TaskTracker::new().spawn(connection);
        Client::Http2(sender)
    } else {
        let (sender, connection) = http1::handshake(socket).await.unwrap();
        TaskTracker::new().spawn(connection);
        Client::Http1(sender)
    };

    settle().await;
    (server, client)
}

impl Client {
    /// Sends a GET with this number of headers.
    fn get(&mut self, headers: usize) -> JoinHandle<http::Response<hyper::body::Incoming>> {
        let mut request = Request::get("https://a/");
        for number in 0..headers {
            request = request.header(format!("x-{number}"), "1");
        }
        let request = request.body(Empty::new()).unwrap();

        let response = match self {
            Client::Http1(sender) => sender.send_request(request).boxed(),
            Client::Http2(sender) => sender.send_request(request).boxed(),
        };
        TaskTracker::new().spawn(response.map(Result::unwrap))
    }
}

/// Responses of [`LARGE`] bytes: in one piece, and in many.
fn large_responses(is_long_running: bool) -> [Response; 2] {
    let pieces = stream::iter((0..256).map(|_| data(vec![0; LARGE / 256])));
    [
        streamed(response::whole(vec![0; LARGE]), is_long_running),
        streamed(StreamBody::new(pieces), is_long_running),
    ]
}

/// Returns whether a client that pauses three times gets all of `response`.
async fn survives_pauses(version: Version, response: Response, pause: Duration) -> bool {
    let (mut server, mut client) = connect(version, Connections::default()).await;
    let pending = client.get(0);
    server.call().await.respond(response);
    let mut body = pending.await.unwrap().into_body();

    let mut length = 0;
    for goal in [LARGE / 4, LARGE / 2, LARGE] {
        sleep(pause).await;
        while length < goal {
            let Ok(frame) = body.frame().await.expect("an incomplete body ends with an error") else {
                return false;
            };
            length += frame.into_data().unwrap().len();
        }
    }
    true
}

#[tokio::test(start_paused = true)]
async fn request_may_have_as_many_headers_as_for_kube_apiserver() {
    for version in VERSIONS {
        let (mut server, mut client) = connect(version, Connections::default()).await;
        for headers in [1, 1025, 16_384, 1] {
            let pending = client.get(headers);
            let call = server.call().await;
            assert_eq!(call.request.headers().len(), headers);

            call.respond(response::empty(200));
            assert_eq!(pending.await.unwrap().status(), 200);
            settle().await;
        }
    }
}

/// Returns the status line of the response to an HTTP/1.1 request with these header lines and a body.
async fn status_with(target: &str, lines: String) -> String {
    let (mut server, socket) = Server::start_with(Version::HTTP_11, Connections::default());
    let (reader, mut writer) = split(socket);
    let request = format!("POST {target} HTTP/1.1\r\n{lines}content-length: 4\r\n\r\nbody");

    let exchange = async {
        // The server may close the connection before it has read everything.
        writer.write_all(request.as_bytes()).await.ok();
        if let Some(Call { request, response: reply }) = server.calls.recv().await {
            assert_eq!(request.into_body().collect().await.unwrap().to_bytes(), "body");
            reply.send(response::empty(200)).ok();
        }
    };
    let mut lines = BufReader::new(reader).lines();
    tokio::join!(exchange, lines.next_line()).1.unwrap().unwrap()
}

#[tokio::test(start_paused = true)]
async fn http1_head_may_have_32768_headers_and_1_mib() {
    let long_target = format!("/{}", "x".repeat(70_000));
    let large = format!("a: {}\r\n", "x".repeat(600_000));
    let short = |count: usize| "a: 1\r\n".repeat(count);

    for (target, lines, status) in [
        ("/", short(32_767), "200"),
        ("/", short(32_768), "431"),
        ("/", (0..30_000).map(|number| format!("x-{number}: 1\r\n")).collect(), "431"),
        (long_target.as_str(), short(2000) + &large, "200"),
        (long_target.as_str(), short(2000) + &large + &large, "431"),
        ("/", large.clone() + &short(2000) + &large, "431"),
        ("/", short(2000) + "content-length : 0\r\n", "400"),
        ("/", short(2000) + " folded: 1\r\n", "400"),
    ] {
        let length = lines.len();
        let line = status_with(target, lines).await;
        assert!(line.contains(status), "{length} bytes: {line}");
    }
}

#[tokio::test(start_paused = true)]
async fn request_above_the_stream_limit_waits() {
    let connections = Connections { streams_max: 1, ..Connections::default() };
    let (mut server, mut client) = connect(Version::HTTP_2, connections).await;
    let first = client.get(0);
    let call = server.call().await;
    let second = client.get(0);
    assert!(timeout(HOUR, server.call()).await.is_err());

    call.respond(response::empty(200));
    assert_eq!(first.await.unwrap().status(), 200);
    server.call().await.respond(response::empty(201));
    assert_eq!(second.await.unwrap().status(), 201);
}

#[tokio::test(start_paused = true)]
async fn http1_head_may_take_32_s() {
    for start in ["GET /", "GET / HTTP/1.1\r\nx: "] {
        for is_first in [true, false] {
            let (mut server, mut socket) = Server::start_with(Version::HTTP_11, Connections::default());
            if !is_first {
                socket.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
                server.call().await.respond(response::empty(200));
                sleep(Duration::from_secs(80)).await;
            }

            let begun = Instant::now();
            socket.write_all(start.as_bytes()).await.unwrap();
            sleep(Duration::from_secs(20)).await;
            socket.write_all(b"more").await.unwrap();

            timeout(HOUR, socket.read_to_end(&mut Vec::new())).await.unwrap().unwrap();
            assert_eq!(begun.elapsed().as_secs(), 32, "{start:?} {is_first}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn connection_may_be_idle_for_90_s() {
    for version in VERSIONS {
        let responses =
            [response::empty(200)].into_iter().chain(large_responses(false)).chain(large_responses(true));
        for response in responses {
            let (mut server, mut client) = connect(version, Connections::default()).await;
            let pending = client.get(0);
            let call = server.call().await;
            sleep(HOUR).await;
            call.respond(response);
            pending.await.unwrap().collect().await.unwrap();

            let begun = Instant::now();
            timeout(HOUR, server.task).await.unwrap().unwrap();
            assert_eq!(begun.elapsed().as_secs(), 90, "{version:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn response_may_stay_unread_for_60_s() {
    for version in VERSIONS {
        for response in large_responses(false) {
            assert!(survives_pauses(version, response, Duration::from_secs(59)).await, "{version:?}");
        }
        for response in large_responses(false) {
            assert!(!survives_pauses(version, response, Duration::from_secs(61)).await, "{version:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn long_running_response_may_stay_unread_for_any_time() {
    for version in VERSIONS {
        for response in large_responses(true) {
            assert!(survives_pauses(version, response, HOUR).await, "{version:?}");
        }
    }
}
