//! HTTP proxy in front of a server that breaks one guarantee, once. It sends all requests as the administrator.

use bytes::{Bytes, BytesMut};
use futures_util::TryStreamExt;
use http::header::{CONTENT_TYPE, TRANSFER_ENCODING};
use http::request::Parts;
use http::{Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use pintle_tests::{Connection, Identity, Protocol, Server, request};
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, watch};
use tokio::task::JoinSet;

/// Path below which the proxy serves the API.
const PREFIX: &str = "/clusters/test";

type Body = UnsyncBoxBody<Bytes, hyper::Error>;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Fault {
    DropEvent,
    RepeatWrite,
}

/// Running proxy; stops on drop.
pub(super) struct Proxy {
    pub(super) url: String,
    injector: Injector,
    _task: JoinSet<()>,
}

#[derive(Clone)]
struct Injector {
    fault: Fault,
    is_injected: watch::Sender<bool>,
}

impl Proxy {
    pub(super) async fn start(server: Arc<Server>, fault: Fault) -> Proxy {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}{PREFIX}", listener.local_addr().unwrap());
        let injector = Injector { fault, is_injected: watch::Sender::new(false) };

        let mut task = JoinSet::new();
        task.spawn(accept(listener, server, injector.clone()));
        Proxy { url, injector, _task: task }
    }

    /// Waits until the fault has happened.
    pub(super) async fn injected(&self) {
        self.injector.is_injected.subscribe().wait_for(|is_injected| *is_injected).await.unwrap();
    }
}

async fn accept(listener: TcpListener, server: Arc<Server>, injector: Injector) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        connections.spawn(serve(stream, Arc::clone(&server), injector.clone()));
    }
}

async fn serve(stream: TcpStream, server: Arc<Server>, injector: Injector) {
    let upstream = Mutex::new(server.connect(Identity::Admin, Protocol::H2).await);
    let service =
        service_fn(|request| async { injector.forward(request, &mut *upstream.lock().await).await });

    // A client ends a watch by closing its connection.
    let _closed = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
}

impl Injector {
    fn is_due(&self, fault: Fault) -> bool {
        self.fault == fault && !*self.is_injected.borrow()
    }

    async fn forward(
        &self,
        request: Request<Incoming>,
        upstream: &mut Connection,
    ) -> hyper::Result<Response<Body>> {
        let (head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let query = head.uri.query().unwrap_or_default();
        let mut response = send(upstream, &head, &body).await?;

        // Other writes would fail or change nothing the second time.
        let is_json_patch =
            head.headers.get(CONTENT_TYPE).is_some_and(|kind| kind == "application/json-patch+json");
        if self.is_due(Fault::RepeatWrite)
            && is_json_patch
            && !query.contains("dryRun")
            && response.status() == 200
        {
            let second = send(upstream, &head, &body).await?;
            if second.status() == 200 {
                self.is_injected.send_replace(true);
                response = second;
            }
        }

        response.headers_mut().remove(TRANSFER_ENCODING);
        let is_plain_watch =
            query.contains("watch=true") && !query.contains("Selector") && !query.contains("sendInitial");
        if self.is_due(Fault::DropEvent) && is_plain_watch {
            return Ok(response.map(|events| self.clone().without_first_event(events)));
        }
        Ok(response.map(BodyExt::boxed_unsync))
    }

    /// Drops the first event when the second one arrives. A client that had left earlier would lose nothing.
    fn without_first_event(self, events: Incoming) -> Body {
        let mut buffered = Some(BytesMut::new());

        let frames = events.into_data_stream().map_ok(move |piece| {
            let Some(mut start) = buffered.take() else { return Frame::data(piece) };
            start.extend_from_slice(&piece);
            let lines: Vec<&[u8]> = start.split_inclusive(|byte| *byte == b'\n').collect();
            if lines.len() < 2 {
                buffered = Some(start);
                return Frame::data(Bytes::new());
            }

            let is_change =
                lines[0].starts_with(br#"{"type":"ADDED""#) || lines[0].starts_with(br#"{"type":"MODIFIED""#);
            let mut skipped = 0;
            if is_change {
                // Several watches may get here, and only the first one loses its event.
                let was_injected = self.is_injected.send_replace(true);
                if !was_injected {
                    skipped = lines[0].len();
                }
            }
            Frame::data(start.freeze().slice(skipped..))
        });
        StreamBody::new(frames).boxed_unsync()
    }
}

async fn send(upstream: &mut Connection, head: &Parts, body: &Bytes) -> hyper::Result<Response<Incoming>> {
    let target = head.uri.to_string();
    let content_type =
        head.headers.get(CONTENT_TYPE).map_or("application/json", |kind| kind.to_str().unwrap());
    let headers = [("content-type", content_type)];

    let path = target.strip_prefix(PREFIX).unwrap();
    upstream.open(request(head.method.as_str(), path, &headers, body.clone())).await
}
