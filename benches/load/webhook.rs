//! An admission webhook that allows everything.

use crate::control_plane::Certificate;
use crate::failure::Failure;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http::{Request, Response, header};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use pintle_meta::Value;
use pintle_meta::value::{parse, to_json};
use pintle_soak::WebhookServer;
use rustls::crypto::aws_lc_rs::default_provider;
use std::error::Error;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

/// Size limit of a review, in bytes.
const REVIEW_MAX: usize = 1 << 20;

/// Serves until it is dropped. It never closes an idle connection, so that one which the server forgets is a leak.
pub(crate) struct Webhook {
    pub(crate) server: WebhookServer,
    calls: Arc<AtomicU64>,
    _task: JoinSet<()>,
}

impl Webhook {
    pub(crate) async fn start(address: IpAddr) -> Result<Webhook, Failure> {
        let listener = TcpListener::bind((address, 0)).await.map_err(|error| {
            Failure::Wrong(format!(
                "cannot listen on {address}: {error}\nhelp: set --webhook-address to an address of this machine"
            ))
        })?;
        let certificate = Certificate::generate(address).map_err(io::Error::other)?;
        let acceptor = TlsAcceptor::from(Arc::new(certificate.server_config(default_provider())?));

        let url = format!("https://{}", listener.local_addr()?);
        let server = WebhookServer { url, ca_bundle: BASE64_STANDARD.encode(&certificate.pem) };
        let calls = Arc::default();
        let mut task = JoinSet::new();
        task.spawn(accept(listener, acceptor, Arc::clone(&calls)));
        Ok(Webhook { server, calls, _task: task })
    }

    pub(crate) fn calls(&self) -> u64 {
        self.calls.load(Ordering::Relaxed)
    }
}

async fn accept(listener: TcpListener, acceptor: TlsAcceptor, calls: Arc<AtomicU64>) {
    let mut connections = JoinSet::new();
    loop {
        match listener.accept().await {
            Ok((stream, _)) => connections.spawn(serve(stream, acceptor.clone(), Arc::clone(&calls))),
            Err(error) => return eprintln!("warning: the webhook accepts no more connections: {error}"),
        };

        // A finished task keeps its memory until it is joined. Servers may close connections in any way.
        while connections.try_join_next().is_some() {}
    }
}

async fn serve(stream: TcpStream, acceptor: TlsAcceptor, calls: Arc<AtomicU64>) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let stream = TokioIo::new(acceptor.accept(stream).await?);

    let service = service_fn(|request| {
        calls.fetch_add(1, Ordering::Relaxed);
        allow(request)
    });
    http1::Builder::new().serve_connection(stream, service).await.map_err(io::Error::other)
}

async fn allow(request: Request<Incoming>) -> Result<Response<Full<Bytes>>, Box<dyn Error + Send + Sync>> {
    let body = Limited::new(request.into_body(), REVIEW_MAX).collect().await?.to_bytes();
    let review = parse(&body)?;

    let response =
        Value::from([("uid", review.text_at(&["request", "uid"]).into()), ("allowed", true.into())]);
    let review = Value::from([
        ("apiVersion", "admission.k8s.io/v1".into()),
        ("kind", "AdmissionReview".into()),
        ("response", response),
    ]);
    Ok(Response::builder().header(header::CONTENT_TYPE, "application/json").body(to_json(&review).into())?)
}
