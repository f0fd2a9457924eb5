//! Connections with the client of the h2 crate, and with raw frames. Time is paused, so it advances only
//! when all tasks wait.

mod lifetime;
mod requests;
mod responses;

use crate::Connections;
use crate::server::BodyError;
use crate::server::tests::{HOUR, SOCKET_BYTES, Server, data, endless, settle, streamed};
use bytes::Bytes;
use futures_util::stream;
use h2::client::{Builder, ResponseFuture, SendRequest};
use h2::{RecvStream, SendStream};
use http::Request;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use pintle_http2::{END_HEADERS, END_STREAM, HEADERS, PREFACE, SETTINGS, WINDOW_UPDATE, frame};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio_util::task::TaskTracker;

/// Client of the h2 crate.
struct Client(SendRequest<Bytes>);

impl Client {
    async fn connect(builder: &Builder, socket: DuplexStream) -> Client {
        let (requests, connection) = builder.handshake(socket).await.unwrap();
        TaskTracker::new().spawn(connection);
        Client(requests)
    }

    async fn send(&mut self, request: Request<()>, is_last: bool) -> (ResponseFuture, SendStream<Bytes>) {
        std::future::poll_fn(|cx| self.0.poll_ready(cx)).await.unwrap();
        self.0.send_request(request, is_last).unwrap()
    }

    async fn get(&mut self) -> ResponseFuture {
        self.send(Request::get("https://a/").body(()).unwrap(), true).await.0
    }
}

async fn connect() -> (Server, Client) {
    let (server, socket) = Server::start(Connections::default());
    (server, Client::connect(&Builder::new(), socket).await)
}

async fn read_body(body: &mut RecvStream) -> Result<Vec<u8>, h2::Error> {
    let mut all = Vec::new();
    while let Some(data) = body.data().await {
        let data = data?;
        body.flow_control().release_capacity(data.len())?;
        all.extend_from_slice(&data);
    }
    Ok(all)
}

/// Client that writes frames itself.
struct RawClient(DuplexStream);

#[derive(Debug)]
struct RawFrame {
    kind: u8,
    stream: u32,
    payload: Vec<u8>,
}

impl RawClient {
    /// Its windows never close.
    async fn connect() -> (Server, RawClient) {
        RawClient::with_windows(1 << 30, 1 << 30).await
    }

    /// `increment` is added to the default window of the connection.
    async fn with_windows(stream_window: u32, increment: u32) -> (Server, RawClient) {
        let (server, socket) = Server::start(Connections::default());
        let mut client = RawClient(socket);
        client.send(PREFACE).await;
        client.send(&frame(SETTINGS, 0, 0, &[&[0, 4][..], &stream_window.to_be_bytes()].concat())).await;
        client.send(&frame(WINDOW_UPDATE, 0, 0, &increment.to_be_bytes())).await;
        (server, client)
    }

    async fn send(&mut self, bytes: &[u8]) {
        self.0.write_all(bytes).await.unwrap();
    }

    async fn get(&mut self, stream: u32) {
        self.send(&frame(HEADERS, END_HEADERS | END_STREAM, stream, b"\x82\x87\x84")).await;
    }

    /// Returns the next frame; `None` at the end of the connection.
    async fn next(&mut self) -> Option<RawFrame> {
        let mut head = [0; 9];
        self.0.read_exact(&mut head).await.ok()?;
        let [a, b, c, kind, _, stream @ ..] = head;

        let mut payload = vec![0; u32::from_be_bytes([0, a, b, c]) as usize];
        self.0.read_exact(&mut payload).await.ok()?;
        Some(RawFrame { kind, stream: u32::from_be_bytes(stream), payload })
    }

    /// Skips frames of other types.
    async fn next_of(&mut self, kind: u8) -> RawFrame {
        loop {
            let frame = self.next().await.expect("the connection is open");
            if frame.kind == kind {
                return frame;
            }
        }
    }
}
