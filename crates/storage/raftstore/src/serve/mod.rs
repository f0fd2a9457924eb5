//! Servers: sockets, TLS with reloaded certificates, and serving until the member stops.

mod accept;
mod authority;
mod gathering;
mod grpc_metrics;
mod listener;
mod memory;
mod request_filter;

pub use listener::{ListenError, Listener, bind_port};
pub use pintle_tls::{
    AllowedClients, ServerFiles as TlsFiles, ServerTls, TlsError, TlsProtocol, TlsVersions,
};
pub use request_filter::HostWhitelist;

use crate::draining::Draining;
use accept::incoming;
use futures_util::future::BoxFuture;
use request_filter::RequestFilter;
use std::io;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic::transport::Server;

/// Maximum number of concurrent streams on a connection. An API server sends thousands of requests on few
/// connections.
const STREAMS_MAX: u32 = 10_000;
/// Flow control window of a stream and of a connection in bytes.
const STREAM_WINDOW: u32 = 2 << 20;
const CONNECTION_WINDOW: u32 = 16 << 20;
/// Interval of keep-alive pings on an idle connection, and timeout of their responses.
const KEEP_ALIVE: Duration = Duration::from_secs(20);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for pending requests when the member stops. Remaining streams are closed then.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Serves gRPC and plain HTTP pages on a listener until `stop` is cancelled. Then completes pending requests.
/// The port is free when it returns.
///
/// # Errors
/// I/O errors of the listener or the server.
pub fn serve(
    listener: Listener,
    tls: Option<ServerTls>,
    routes: Routes,
    stop: CancellationToken,
) -> BoxFuture<'static, io::Result<()>> {
    // Boxed, so that the gRPC server is compiled in this crate and not in each caller.
    Box::pin(serve_until_stopped(listener, tls, routes, stop))
}

async fn serve_until_stopped(
    listener: Listener,
    tls: Option<ServerTls>,
    routes: Routes,
    stop: CancellationToken,
) -> io::Result<()> {
    let hosts = if listener.uses_tls() { HostWhitelist::default() } else { listener.hosts.clone() };
    let services = RequestFilter::new(routes, hosts, Draining(stop.clone()));
    let (connections, accepting) = incoming(listener, tls, stop.clone())?;

    let serving = Server::builder()
        .max_concurrent_streams(STREAMS_MAX)
        // Requests that are cancelled during a pause of this process all arrive at once. By default, the 21st
        // closes the connection with its watches and writes.
        .http2_max_pending_accept_reset_streams(Some(STREAMS_MAX as usize))
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .http2_keepalive_interval(Some(KEEP_ALIVE))
        .http2_keepalive_timeout(Some(KEEP_ALIVE_TIMEOUT))
        .tcp_nodelay(true)
        // As in etcd, `/health` and similar paths are served on the client URLs.
        .accept_http1(true)
        .serve_with_incoming_shutdown(services, connections, stop.clone().cancelled_owned());

    let drain_timeout = async {
        stop.cancelled().await;
        tokio::time::sleep(DRAIN_TIMEOUT).await;
    };
    tokio::select! {
        served = serving => served.map_err(io::Error::other)?,
        () = drain_timeout => {}
    }

    // That task owns the socket, so the port is free only when it has ended.
    accepting.join_all().await;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn port_is_free_when_serving_has_ended() {
        let listener = Listener::bind("http://127.0.0.1:0").await.unwrap();
        let url = listener.url.clone();
        let stop = CancellationToken::new();
        stop.cancel();

        serve(listener, None, Routes::default(), stop).await.unwrap();

        Listener::bind(&url).await.unwrap();
    }
}
