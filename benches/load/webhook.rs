//! A webhook that admits every request, and converts objects by changing nothing but their apiVersion.

use crate::encoding::Encoding::Json;
use crate::failure::Failure;
use crate::manifests::set;
use bytes::Bytes;
use http::{Request, Response, header};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use pintle_launcher::pki::Subject;
use pintle_meta::{Object, Value, base64};
use pintle_soak::WebhookServer;
use pintle_soak::media_type::JSON;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;

/// Size limit of a review, in bytes. One of a conversion may have a whole list.
const REVIEW_MAX: usize = 64 << 20;
/// Pause after a connection could not be accepted, such as for lack of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_secs(1);

/// Serves until it is dropped. It never closes an idle connection, so that one which the server forgets is a leak.
pub(crate) struct Webhook {
    pub(crate) server: WebhookServer,
    state: Arc<State>,
    _task: JoinSet<()>,
}

/// What all connections share.
struct State {
    tls: TlsAcceptor,
    delay: Duration,
    calls: AtomicU64,
}

impl Webhook {
    /// Listens on a free port, and responds to each review after `delay`. `protocols` are offered with ALPN; without
    /// any, clients use HTTP/1.1.
    pub(crate) async fn start(address: IpAddr, protocols: &[&str], delay: Duration) -> io::Result<Webhook> {
        let listener = TcpListener::bind((address, 0)).await?;
        let url = format!("https://{}", listener.local_addr()?);

        let credentials = Subject::hosts(&[&address.to_string()]).self_signed_rsa();
        let mut config = credentials.server_config()?;
        config.alpn_protocols = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();
        let tls = TlsAcceptor::from(Arc::new(config));

        let state = Arc::new(State { tls, delay, calls: AtomicU64::new(0) });
        let mut task = JoinSet::new();
        task.spawn(accept(listener, Arc::clone(&state)));

        let server = WebhookServer { url, ca_bundle: base64::encode(credentials.certificate.as_bytes()) };
        Ok(Webhook { server, state, _task: task })
    }

    pub(crate) fn calls(&self) -> u64 {
        self.state.calls.load(Ordering::Relaxed)
    }
}

async fn accept(listener: TcpListener, state: Arc<State>) {
    let mut connections = JoinSet::new();
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                connections.spawn(serve(stream, Arc::clone(&state)));
            }
            Err(error) => {
                eprintln!("warning: the webhook can't accept a connection: {error}");
                sleep(ACCEPT_BACKOFF).await;
            }
        }

        // A finished task keeps its memory until it is joined. Servers may close connections in any way.
        while connections.try_join_next().is_some() {}
    }
}

async fn serve(stream: TcpStream, state: Arc<State>) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let stream = TokioIo::new(state.tls.accept(stream).await?);

    let service = service_fn(move |request| {
        state.calls.fetch_add(1, Ordering::Relaxed);
        respond(request, state.delay)
    });
    let builder = auto::Builder::new(TokioExecutor::new());
    builder.serve_connection(stream, service).await.map_err(io::Error::other)
}

async fn respond(request: Request<Incoming>, delay: Duration) -> Result<Response<Full<Bytes>>, Failure> {
    let body = Limited::new(request.into_body(), REVIEW_MAX).collect().await.map_err(io::Error::other)?;
    let review = Json.decode(&body.to_bytes())?;

    // A sleep of no time would still wait for the next tick of the timer.
    if !delay.is_zero() {
        sleep(delay).await;
    }

    let request = &review["request"];
    let mut response = match review.kind() {
        "ConversionReview" => converted(request),
        _ => Value::from([("allowed", true.into())]),
    };
    set(&mut response, &["uid"], request["uid"].clone());

    let review = Value::from([
        ("apiVersion", review.api_version().into()),
        ("kind", review.kind().into()),
        ("response", response),
    ]);
    Ok(Response::builder().header(header::CONTENT_TYPE, JSON).body(Full::new(Json.encode(&review)?))?)
}

fn converted(request: &Value) -> Value {
    let convert = |object: &Value| {
        let mut object = object.clone();
        if let Some(members) = object.as_map_mut() {
            members.insert("apiVersion", request["desiredAPIVersion"].clone());
        }
        object
    };

    let objects = request.items_at(&["objects"]).iter().map(convert).collect();
    Value::from([("result", Value::from([("status", "Success".into())])), ("convertedObjects", objects)])
}
