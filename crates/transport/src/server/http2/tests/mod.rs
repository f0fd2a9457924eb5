//! Connections with the client of the h2 crate, and with raw frames. Time is paused, so it advances only
//! when all tasks wait.

mod lifetime;
mod requests;
mod responses;

use crate::server::{
    Body, BodyError, ClientConnection, Handler, Incoming, LongRunning, Response, ServeOptions,
    serve_connection,
};
use bytes::Bytes;
use futures_util::stream;
use h2::client::{Builder, ResponseFuture, SendRequest};
use h2::{RecvStream, SendStream};
use http::Request;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use pintle_config::{Connections, Sources};
use pintle_http2::{END_HEADERS, END_STREAM, HEADERS, PREFACE, SETTINGS, WINDOW_UPDATE, frame};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio_util::task::TaskTracker;

const HOUR: Duration = Duration::from_secs(3600);
/// Bytes that a socket takes without a reader.
const SOCKET_BYTES: usize = 64 * 1024;

/// Request that waits in its handler until the test responds.
struct Call {
    request: Request<Incoming>,
    response: oneshot::Sender<Response>,
}

#[derive(Clone)]
struct Forwarder(mpsc::Sender<Call>);

impl Handler for Forwarder {
    fn respond(
        &self,
        request: Request<Incoming>,
        _: ClientConnection,
    ) -> impl Future<Output = Response> + Send + 'static {
        let calls = self.0.clone();
        async move {
            let (response, responded) = oneshot::channel();
            calls.send(Call { request, response }).await.ok();
            responded.await.expect("the test lets this handler panic")
        }
    }
}

impl Call {
    fn respond(self, response: Response) {
        drop(self.request);
        assert!(self.response.send(response).is_ok());
    }

    /// Responds with a body whose frames the test sends.
    fn stream(self, is_long_running: bool) -> mpsc::Sender<Result<Frame<Bytes>, BodyError>> {
        let (frames, mut receiver) = mpsc::channel(100);
        let body = StreamBody::new(stream::poll_fn(move |cx| receiver.poll_recv(cx)));
        self.respond(streamed(body, is_long_running));
        frames
    }
}

fn streamed(
    body: impl http_body::Body<Data = Bytes, Error = BodyError> + Send + 'static,
    is_long_running: bool,
) -> Response {
    let mut response = Response::new(Body::streamed(body));
    if is_long_running {
        response.extensions_mut().insert(LongRunning);
    }
    response
}

/// Response that never ends, and always has data.
fn endless(is_long_running: bool) -> Response {
    streamed(StreamBody::new(stream::repeat_with(|| data(vec![0; 10_000]))), is_long_running)
}

fn data(bytes: impl Into<Bytes>) -> Result<Frame<Bytes>, BodyError> {
    Ok(Frame::data(bytes.into()))
}

/// Server side of one connection.
struct Server {
    options: ServeOptions,
    calls: mpsc::Receiver<Call>,
    task: JoinHandle<()>,
}

impl Server {
    /// Returns it with the socket of its client.
    fn start(connections: Connections) -> (Server, DuplexStream) {
        let options = ServeOptions {
            connections,
            sources: Sources,
            phases: Default::default(),
            memory: Arc::default(),
        };
        let (client, socket) = duplex(SOCKET_BYTES);
        let (forwarder, calls) = mpsc::channel(1);

        let task_options = options.clone();
        let task = TaskTracker::new().spawn(async move {
            let address = ([192, 0, 2, 1], 1).into();
            serve_connection(&task_options, Forwarder(forwarder), socket, true, address, Arc::default())
                .await;
        });
        (Server { options, calls, task }, client)
    }

    async fn call(&mut self) -> Call {
        self.calls.recv().await.expect("the connection is open")
    }
}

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

/// Client that writes frames itself. Its windows never close.
struct RawClient(DuplexStream);

#[derive(Debug)]
struct RawFrame {
    kind: u8,
    stream: u32,
    payload: Vec<u8>,
}

impl RawClient {
    async fn connect() -> (Server, RawClient) {
        let (server, socket) = Server::start(Connections::default());
        let mut client = RawClient(socket);
        client.send(PREFACE).await;
        client.send(&frame(SETTINGS, 0, 0, &[0, 4, 0x40, 0, 0, 0])).await;
        client.send(&frame(WINDOW_UPDATE, 0, 0, &[0x40, 0, 0, 0])).await;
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

/// Lets all other tasks run until they wait.
async fn settle() {
    tokio::time::sleep(Duration::from_millis(1)).await;
}
