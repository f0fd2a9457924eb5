//! A webhook that speaks HTTP/2, and gets more calls than it takes on one connection.

use super::{allow, configure, start, webhook_at};
use crate::fixtures::{CONFIG_MAPS, ca_bundle, named};
use bytes::Bytes;
use futures_util::future::join_all;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use pintle_tests::{Directory, acceptor, issue};
use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::{Barrier, Mutex};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

const STREAMS: u32 = 2;
const CALLS: usize = 6;

/// Responds only when it has [`CALLS`] calls at the same time.
struct Webhook {
    all_calls: Barrier,
    /// Connections that have had a call.
    clients: Mutex<HashSet<SocketAddr>>,
}

impl Webhook {
    async fn serve(self: Arc<Self>, listener: TcpListener, tls: TlsAcceptor) {
        let mut connections = JoinSet::new();
        while let Ok((socket, client)) = listener.accept().await {
            let Ok(stream) = tls.accept(socket).await else { continue };
            let webhook = Arc::clone(&self);
            let service = service_fn(move |request| Arc::clone(&webhook).respond(client, request));

            let mut builder = http2::Builder::new(TokioExecutor::new());
            connections.spawn(
                builder.max_concurrent_streams(STREAMS).serve_connection(TokioIo::new(stream), service),
            );
        }
    }

    async fn respond(
        self: Arc<Self>,
        client: SocketAddr,
        request: Request<Incoming>,
    ) -> hyper::Result<Response<Full<Bytes>>> {
        let review = request.into_body().collect().await?.to_bytes();
        self.clients.lock().await.insert(client);
        self.all_calls.wait().await;
        Ok(Response::new(allow(&String::from_utf8_lossy(&review)).into()))
    }
}

#[tokio::test]
async fn calls_beyond_the_stream_limit_use_further_connections() {
    let directory = Directory::new();
    issue(directory.path(), &["webhook"]);
    let mut tls = Arc::clone(acceptor(directory.path(), "webhook").config());
    Arc::make_mut(&mut tls).alpn_protocols = vec![b"h2".to_vec()];

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut entry = webhook_at(listener.local_addr().unwrap(), "configmaps");
    entry["clientConfig"]["caBundle"] = ca_bundle(&directory).into();
    entry["timeoutSeconds"] = 30.into();

    let webhook = Arc::new(Webhook { all_calls: Barrier::new(CALLS), clients: Mutex::default() });
    let _serving = JoinSet::from_iter([Arc::clone(&webhook).serve(listener, tls.into())]);
    let mut cluster = start(&[]).await;
    configure(&mut cluster, "validating", "w", entry).await;

    // The first calls come before the server knows the limit.
    for round in ["first", "second"] {
        webhook.clients.lock().await.clear();
        let creates =
            (0..CALLS).map(|call| cluster.server.post(CONFIG_MAPS, named(&format!("{round}-{call}"))));
        for reply in join_all(creates).await {
            assert_eq!(reply.status, 201, "{}", reply.text());
        }
    }
    assert_eq!(webhook.clients.lock().await.len(), CALLS / STREAMS as usize);
}
