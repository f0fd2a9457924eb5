//! Connections through the proxy of an egress selector. The proxy resolves the name and connects; TLS with the
//! server runs inside of the tunnel. If the proxy fails, no other way is tried.
//!
//! Upstream: egressselector.dialerCreator.createDialer

mod http_connect;
mod konnectivity;
mod packet;

use super::dialer::{AllowedAddresses, authority};
use super::{innermost_error, io_kind};
use crate::TcpProxy;
use crate::grpc::{GrpcClient, connect_unix};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use metrics::{counter, histogram};
use std::io;
use std::path::Path;
use tokio::io::DuplexStream;
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_util::either::Either;

/// Connection to a server through a proxy.
pub(super) type Tunnel = Either<TokioIo<Upgraded>, DuplexStream>;

/// Labels of the metrics of one kind of proxy.
#[derive(Clone, Copy)]
struct Dial {
    protocol: &'static str,
    transport: &'static str,
}

/// Counts a failure when it is dropped at a stage: after an error, and also when the caller stops waiting.
struct Attempt {
    dial: Dial,
    stage: Option<&'static str>,
}

/// Opens a tunnel to `address` with HTTP CONNECT to a proxy on a TCP port.
pub(super) async fn connect_over_tcp(proxy: &TcpProxy, address: &str) -> io::Result<Tunnel> {
    let name = authority(&proxy.host, &proxy.port.to_string());
    let dial = Dial { protocol: "http_connect", transport: "tcp" };
    let tunnel = dial.measure(connect_to(proxy), |stream| http_connect::open(stream, &name, address));
    tunnel.await.map(Either::Left)
}

/// Opens a tunnel to `address` with HTTP CONNECT to a proxy on a Unix socket.
pub(super) async fn connect_over_unix(socket: &Path, address: &str) -> io::Result<Tunnel> {
    let name = socket.display().to_string();
    let dial = Dial { protocol: "http_connect", transport: "uds" };
    let tunnel = dial.measure(connect_unix(socket), |stream| http_connect::open(stream, &name, address));
    tunnel.await.map(Either::Left)
}

/// Opens a tunnel to `address` with gRPC to a Konnectivity server on a Unix socket.
pub(super) async fn grpc(socket: &Path, address: &str) -> io::Result<Tunnel> {
    // A connection for each tunnel: the protocol has no flow control of its own.
    let connect = async {
        GrpcClient::connect(socket)
            .await
            .map_err(|error| io::Error::new(io_kind(&error), innermost_error(&error)))
    };
    let dial = Dial { protocol: "grpc", transport: "uds" };
    dial.measure(connect, |client| konnectivity::open(client, address)).await.map(Either::Right)
}

async fn connect_to(proxy: &TcpProxy) -> io::Result<Either<TcpStream, pintle_tls::Stream<TcpStream>>> {
    let tcp = AllowedAddresses::Anywhere.connect(&proxy.host, proxy.port).await?;
    let Some(tls) = &proxy.tls else { return Ok(Either::Left(tcp)) };

    let name = proxy.server_name.as_deref().unwrap_or(&proxy.host);
    tls.connect(name, tcp).await.map(Either::Right)
}

impl Dial {
    /// Connects to the proxy, then asks it for the tunnel.
    async fn measure<C, T, F>(
        self,
        connect: impl Future<Output = io::Result<C>>,
        open: impl FnOnce(C) -> F,
    ) -> io::Result<T>
    where
        F: Future<Output = io::Result<T>>,
    {
        let labels = [("protocol", self.protocol), ("transport", self.transport)];
        let started = Instant::now();
        counter!("apiserver_egress_dialer_dial_start_total", &labels).increment(1);

        let mut attempt = Attempt { dial: self, stage: Some("connect") };
        let connection = connect.await?;

        attempt.stage = Some("proxy");
        let tunnel = open(connection).await?;

        attempt.succeed();
        histogram!("apiserver_egress_dialer_dial_duration_seconds", &labels).record(started.elapsed());
        Ok(tunnel)
    }
}

impl Attempt {
    fn succeed(mut self) {
        self.stage = None;
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        let Some(stage) = self.stage else { return };
        let labels = [("protocol", self.dial.protocol), ("stage", stage), ("transport", self.dial.transport)];
        counter!("apiserver_egress_dialer_dial_failure_count", &labels).increment(1);
    }
}
