//! HTTPS server that the API server calls as a webhook or an extension API server. It remembers the calls.

use super::replies;
use crate::{Fallible, json};
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use pintle_meta::Value;
use pintle_tests::acceptor;
use std::io;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

/// Paths and bodies of the calls that have a JSON body.
type Calls = Arc<Mutex<Vec<(String, Value)>>>;

/// Running server; stops on drop.
pub(crate) struct Hook {
    port: u16,
    /// Port that refuses connections.
    closed_port: u16,
    /// Its local port is `closed_port`, so nothing else can listen there.
    _reservation: TcpStream,
    calls: Calls,
    _work: JoinSet<()>,
}

impl Hook {
    /// Starts on a free loopback port, with `server.crt` of this directory.
    pub(super) async fn start(directory: &Path) -> Fallible<Hook> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;

        let socket = TcpSocket::new_v4()?;
        socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        let reservation = socket.connect(address).await?;
        let closed_port = reservation.local_addr()?.port();

        let calls = Calls::default();
        let mut work = JoinSet::new();
        work.spawn(accept(listener, acceptor(directory, "server"), Arc::clone(&calls)));
        Ok(Hook { port: address.port(), closed_port, _reservation: reservation, calls, _work: work })
    }

    pub(super) fn url(&self) -> String {
        format!("https://127.0.0.1:{}", self.port)
    }

    /// Ports, with the names of their variables.
    pub(super) fn ports(&self) -> [(&'static str, u16); 2] {
        [("hookport", self.port), ("closedport", self.closed_port)]
    }

    /// Replaces the ports by their variables. Only in addresses: a UID or a time can have the same digits.
    pub(crate) fn mask_ports(&self, mut text: String) -> String {
        if text.contains("127.0.0.1:") {
            for (name, port) in self.ports() {
                text = text.replace(&format!("127.0.0.1:{port}"), &format!("127.0.0.1:{{{name}}}"));
            }
        }
        text
    }

    /// Bodies of the calls at a path since [`Hook::forget`].
    pub(crate) fn calls(&self, path: &str) -> Vec<Value> {
        let calls = self.calls.lock();
        let at_path = calls.iter().filter(|(called, _)| called == path);
        let mut bodies: Vec<Value> = at_path.map(|(_, body)| body.clone()).collect();

        // Batches of audit events are sent in parallel, and can overtake each other. Other calls keep their order.
        bodies.sort_by_key(|body| json::text(&json::at(body, "/items/0/stageTimestamp")));
        bodies
    }

    pub(crate) fn forget(&self) {
        self.calls.lock().clear();
    }
}

async fn accept(listener: TcpListener, tls: TlsAcceptor, calls: Calls) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        connections.spawn(serve(stream, tls.clone(), Arc::clone(&calls)));
        while connections.try_join_next().is_some() {}
    }
}

/// Errors end the connection: cases let the API server reject the certificate, and give up calls.
async fn serve(stream: TcpStream, tls: TlsAcceptor, calls: Calls) -> Fallible<()> {
    stream.set_nodelay(true)?;
    let stream = TokioIo::new(tls.accept(stream).await?);
    let service = service_fn(move |request| respond_or_close(request, Arc::clone(&calls)));
    Ok(http1::Builder::new().serve_connection(stream, service).await?)
}

async fn respond_or_close(request: Request<Incoming>, calls: Calls) -> io::Result<Response<Full<Bytes>>> {
    respond(request, calls).await.map_err(io::Error::other)
}

async fn respond(request: Request<Incoming>, calls: Calls) -> Fallible<Response<Full<Bytes>>> {
    let (head, body) = request.into_parts();
    let body = body.collect().await?.to_bytes();

    let mut review = Value::Null;
    if !body.is_empty() {
        review = json::parse(std::str::from_utf8(&body)?)?;
        calls.lock().push((head.uri.path().to_owned(), review.clone()));
    }

    let (status, text) = replies::reply(&head, &review).await?;
    let response = Response::builder().status(status).header("content-type", "application/json");
    Ok(response.body(Full::new(text.into()))?)
}
