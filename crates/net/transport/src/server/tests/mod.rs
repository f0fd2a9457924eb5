//! A connection in memory, whose requests the test responds to.

mod limits;
mod websockets;

use super::{
    Body, BodyError, ClientConnection, Handler, Incoming, LongRunning, Response, ServeOptions,
    serve_connection,
};
use crate::Connections;
use bytes::Bytes;
use futures_util::stream;
use http::{Request, Version};
use http_body::Frame;
use http_body_util::StreamBody;
use pintle_sources::Sources;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{DuplexStream, duplex};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio_util::task::TaskTracker;

pub(super) const HOUR: Duration = Duration::from_secs(3600);
/// Bytes that a socket takes without a reader.
pub(super) const SOCKET_BYTES: usize = 64 * 1024;

/// Request that waits in its handler until the test responds.
pub(super) struct Call {
    pub(super) request: Request<Incoming>,
    pub(super) response: oneshot::Sender<Response>,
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
    pub(super) fn respond(self, response: Response) {
        drop(self.request);
        assert!(self.response.send(response).is_ok());
    }

    /// Responds with a body whose frames the test sends.
    pub(super) fn stream(self, is_long_running: bool) -> mpsc::Sender<Result<Frame<Bytes>, BodyError>> {
        let (frames, mut receiver) = mpsc::channel(100);
        let body = StreamBody::new(stream::poll_fn(move |cx| receiver.poll_recv(cx)));
        self.respond(streamed(body, is_long_running));
        frames
    }
}

pub(super) fn streamed(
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
pub(super) fn endless(is_long_running: bool) -> Response {
    streamed(StreamBody::new(stream::repeat_with(|| data(vec![0; 10_000]))), is_long_running)
}

pub(super) fn data(bytes: impl Into<Bytes>) -> Result<Frame<Bytes>, BodyError> {
    Ok(Frame::data(bytes.into()))
}

pub(super) fn options(connections: Connections) -> ServeOptions {
    ServeOptions {
        cpu: pintle_flowcontrol::cpu::CpuScheduler::for_current_runtime(),
        connections,
        sources: Sources,
        phases: Default::default(),
        memory: Arc::default(),
    }
}

/// Server side of one connection.
pub(super) struct Server {
    pub(super) options: ServeOptions,
    pub(super) calls: mpsc::Receiver<Call>,
    pub(super) task: JoinHandle<()>,
}

impl Server {
    /// Returns it with the socket of its HTTP/2 client.
    pub(super) fn start(connections: Connections) -> (Server, DuplexStream) {
        Server::start_with(Version::HTTP_2, connections)
    }

    pub(super) fn start_with(version: Version, connections: Connections) -> (Server, DuplexStream) {
        let options = options(connections);
        let (client, socket) = duplex(SOCKET_BYTES);
        let (forwarder, calls) = mpsc::channel(1);

        let task_options = options.clone();
        let task = TaskTracker::new().spawn(async move {
            let address = ([192, 0, 2, 1], 1).into();
            let h2 = version == Version::HTTP_2;
            serve_connection(&task_options, Forwarder(forwarder), socket, h2, address, Arc::default()).await;
        });
        (Server { options, calls, task }, client)
    }

    pub(super) async fn call(&mut self) -> Call {
        self.calls.recv().await.expect("the connection is open")
    }
}

/// Lets all other tasks run until they wait.
pub(super) async fn settle() {
    tokio::time::sleep(Duration::from_millis(1)).await;
}
