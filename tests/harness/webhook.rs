//! HTTP server that stands for a webhook: it records what it gets, and responds as the test plans.

use crate::certificates::{acceptor, issue, issue_for_service};
use bytes::Bytes;
use http::{HeaderMap, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::pending;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

/// Response to one request.
#[derive(Clone, Debug)]
pub enum Planned {
    /// Status code and body.
    Body(u16, String),
    /// Body that a function computes from that of the request.
    Computed(fn(&str) -> String),
    /// No response at all.
    Never,
}

/// Running server; stops on drop.
#[derive(Debug)]
pub struct WebhookServer {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
    _work: JoinSet<()>,
}

#[derive(Debug)]
struct State {
    received: Vec<String>,
    last_headers: HeaderMap,
    /// The last one is repeated.
    planned: VecDeque<Planned>,
}

impl WebhookServer {
    /// Starts on a free loopback port.
    pub async fn start(first: Planned) -> WebhookServer {
        WebhookServer::start_by(first, None).await
    }

    /// Like `start`, with TLS. `ca.crt` in this directory verifies the certificate.
    pub async fn start_with_tls(first: Planned, directory: &Path) -> WebhookServer {
        issue(directory, &["webhook"]);
        WebhookServer::start_by(first, Some(acceptor(directory, "webhook"))).await
    }

    /// Like `start_with_tls`, with a certificate for the Service `webhook` in the namespace `default`.
    pub async fn start_as_service(first: Planned, directory: &Path) -> WebhookServer {
        issue_for_service(directory, "webhook");
        WebhookServer::start_by(first, Some(acceptor(directory, "webhook"))).await
    }

    async fn start_by(first: Planned, tls: Option<TlsAcceptor>) -> WebhookServer {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let state = Arc::new(Mutex::new(State {
            received: Vec::new(),
            last_headers: HeaderMap::new(),
            planned: [first].into(),
        }));

        let mut work = JoinSet::new();
        work.spawn(accept(listener, tls, Arc::clone(&state)));
        WebhookServer { address, state, _work: work }
    }

    /// Listen address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Responds to the next requests like this. The last response is repeated.
    pub fn plan(&self, responses: &[Planned]) {
        self.state.lock().planned = responses.iter().cloned().collect();
    }

    /// Bodies of the requests since the last call.
    pub fn received(&self) -> Vec<String> {
        std::mem::take(&mut self.state.lock().received)
    }

    /// Headers of the last request.
    pub fn last_headers(&self) -> HeaderMap {
        self.state.lock().last_headers.clone()
    }

    /// Writes a kubeconfig file that names this server.
    pub fn kubeconfig(&self, directory: &Path, name: &str) -> PathBuf {
        let path = directory.join(name);
        let text = format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts: [{{name: c, context: {{cluster: a}}}}]\n\
             clusters: [{{name: a, cluster: {{server: 'http://{}/review'}}}}]\n",
            self.address
        );
        std::fs::write(&path, text).unwrap();
        path
    }
}

async fn accept(listener: TcpListener, tls: Option<TlsAcceptor>, state: Arc<Mutex<State>>) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        let state = Arc::clone(&state);
        let tls = tls.clone();
        connections.spawn(async move {
            match tls {
                None => serve(stream, state).await,
                Some(tls) => {
                    if let Ok(stream) = tls.accept(stream).await {
                        serve(stream, state).await;
                    }
                }
            }
        });
        while connections.try_join_next().is_some() {}
    }
}

async fn serve(stream: impl AsyncRead + AsyncWrite + Unpin, state: Arc<Mutex<State>>) {
    let service = service_fn(move |request| respond(request, Arc::clone(&state)));
    // The client may close the connection at any time.
    let _ = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
}

async fn respond(
    request: Request<Incoming>,
    state: Arc<Mutex<State>>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    state.lock().last_headers = request.headers().clone();
    let body = request.into_body().collect().await.map(|body| body.to_bytes()).unwrap_or_default();
    let text = String::from_utf8_lossy(&body).into_owned();

    let planned = {
        let mut state = state.lock();
        state.received.push(text.clone());
        let is_last = state.planned.len() == 1;
        if is_last { state.planned.front().cloned() } else { state.planned.pop_front() }
    };

    match planned {
        Some(Planned::Body(code, text)) => {
            let mut response = Response::new(Full::new(text.into()));
            *response.status_mut() = StatusCode::from_u16(code).unwrap();
            Ok(response)
        }
        Some(Planned::Computed(make)) => Ok(Response::new(Full::new(make(&text).into()))),
        Some(Planned::Never) | None => pending().await,
    }
}
