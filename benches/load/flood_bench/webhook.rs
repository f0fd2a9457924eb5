//! Validating webhook that allows everything, slowly.

use crate::control_plane::Certificate;
use crate::failure::Failure;
use crate::fixtures::{JSON, parse};
use bytes::Bytes;
use http::{Request, Response, header};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;

const DELAY: Duration = Duration::from_secs(1);

/// Running webhook server; stops on drop.
pub(crate) struct SlowWebhook {
    pub(crate) address: SocketAddr,
    called: Arc<AtomicBool>,
    _task: JoinSet<()>,
}

impl SlowWebhook {
    /// Starts on a free loopback port.
    pub(crate) async fn start(certificate: &Certificate) -> io::Result<SlowWebhook> {
        let tls = acceptor(certificate)?;
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;

        let called = Arc::new(AtomicBool::new(false));
        let mut task = JoinSet::new();
        task.spawn(accept(listener, tls, Arc::clone(&called)));
        Ok(SlowWebhook { address, called, _task: task })
    }

    pub(crate) fn was_called(&self) -> bool {
        self.called.load(Ordering::Relaxed)
    }
}

fn acceptor(certificate: &Certificate) -> io::Result<TlsAcceptor> {
    let mut config = certificate.server_config(rustls::crypto::aws_lc_rs::default_provider())?;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(TlsAcceptor::from(Arc::new(config)))
}

async fn accept(listener: TcpListener, tls: TlsAcceptor, called: Arc<AtomicBool>) {
    let mut connections = JoinSet::new();
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                connections.spawn(serve(stream, tls.clone(), Arc::clone(&called)));
            }
            Err(error) => {
                eprintln!("warning: the webhook can't accept a connection: {error}");
                sleep(DELAY).await;
            }
        }
        while connections.try_join_next().is_some() {}
    }
}

/// Errors of the connection reach the flood, as responses of the API server.
async fn serve(stream: TcpStream, tls: TlsAcceptor, called: Arc<AtomicBool>) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let stream = TokioIo::new(tls.accept(stream).await?);

    let service = service_fn(move |request| {
        called.store(true, Ordering::Relaxed);
        review(request)
    });
    let builder = auto::Builder::new(TokioExecutor::new());
    builder.serve_connection(stream, service).await.map_err(io::Error::other)
}

async fn review(request: Request<Incoming>) -> Result<Response<Full<Bytes>>, Failure> {
    let body = request.into_body().collect().await?.to_bytes();
    let uid = parse(&body)?.text_at(&["request", "uid"]).to_owned();

    sleep(DELAY).await;

    let review = format!(
        r#"{{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview","response":{{"uid":"{uid}","allowed":true}}}}"#
    );
    Ok(Response::builder().header(header::CONTENT_TYPE, JSON).body(Full::new(review.into()))?)
}
