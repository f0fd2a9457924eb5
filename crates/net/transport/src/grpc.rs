//! gRPC client for processes beside the server, on a Unix socket. The messages belong to the callers.

use futures_util::Stream;
use futures_util::future::BoxFuture;
use http::uri::PathAndQuery;
use http::{HeaderMap, Uri};
use hyper_util::rt::TokioIo;
use pintle_http2::ClientLimits;
use prost::Message;
use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::task::{Context, Poll};
use tokio::net::UnixStream;
use tonic::client::Grpc;
use tonic::metadata::MetadataMap;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Status, Streaming};
use tonic_prost::ProstCodec;
use tower_service::Service;
use tracing::Instrument;

/// Client of one server. Clones share its connection. Messages from the server have at most 4 MiB.
#[derive(Clone, Debug)]
pub struct GrpcClient(Channel);

/// Name of a status code in Go's gRPC library, as messages and metrics have it.
pub fn code_name(code: Code) -> String {
    match code {
        Code::Ok => "OK".to_owned(),
        Code::Cancelled => "Canceled".to_owned(),
        other => format!("{other:?}"),
    }
}

#[derive(Debug)]
struct Connector(PathBuf);

impl GrpcClient {
    /// Client that connects with its first call, and again after the connection has ended.
    pub fn new(socket: &Path) -> GrpcClient {
        GrpcClient(endpoint().connect_with_connector_lazy(Connector(socket.to_owned())))
    }

    /// Unlike [`new`](Self::new), this fails at once if nobody listens on the socket.
    pub(crate) async fn connect(socket: &Path) -> Result<GrpcClient, tonic::transport::Error> {
        endpoint().connect_with_connector(Connector(socket.to_owned())).await.map(GrpcClient)
    }

    /// Calls `method`, which is `/package.Service/Method`. The timeout is left to the caller.
    ///
    /// # Errors
    /// The status from the server, or one with a source if the connection has failed.
    pub async fn call<Q, R>(&self, method: &'static str, request: Q) -> Result<R, Status>
    where
        Q: Message + 'static,
        R: Message + Default + 'static,
    {
        let mut headers = HeaderMap::new();
        let span = pintle_calls::grpc_span(method, &mut headers);
        let mut request = Request::new(request);
        *request.metadata_mut() = MetadataMap::from_headers(headers);

        let mut client = self.ready().await?;
        let method = PathAndQuery::from_static(method);
        let response = client.unary(request, method, ProstCodec::default()).instrument(span).await?;
        Ok(response.into_inner())
    }

    /// Calls a method with a stream in each direction. Returns when the server has sent its headers, which may
    /// be with its first message.
    pub(crate) async fn stream<M: Message + Default + 'static>(
        &self,
        method: &'static str,
        requests: impl Stream<Item = M> + Send + 'static,
    ) -> Result<Streaming<M>, Status> {
        let mut client = self.ready().await?;
        let method = PathAndQuery::from_static(method);
        let response = client.streaming(Request::new(requests), method, ProstCodec::default()).await?;
        Ok(response.into_inner())
    }

    async fn ready(&self) -> Result<Grpc<Channel>, Status> {
        let mut client = Grpc::new(self.0.clone());
        client.ready().await.map_err(|error| Status::from_error(error.into()))?;
        Ok(client)
    }
}

fn endpoint() -> Endpoint {
    with_client_limits(Endpoint::from_static("http://localhost"))
}

/// Gives a gRPC endpoint the limits that our clients have for HTTP/2.
pub fn with_client_limits(endpoint: Endpoint) -> Endpoint {
    let limits = ClientLimits::SERVICES;
    endpoint
        .initial_stream_window_size(limits.stream_window)
        .initial_connection_window_size(limits.connection_window)
        .max_frame_size(limits.frame_bytes_max)
        .http2_max_header_list_size(limits.header_bytes_max)
        .http2_max_concurrent_reset_streams(limits.cancelled_streams_max)
        .http2_max_local_error_reset_streams(limits.late_frames_max)
}

/// Connects to a Unix socket. As in Go, a name that begins with `@` is in Linux' abstract namespace.
pub(crate) async fn connect_unix(socket: &Path) -> io::Result<UnixStream> {
    let mut name = socket.as_os_str().as_bytes().to_vec();
    if name.starts_with(b"@") {
        name[0] = 0;
    }

    let connected = UnixStream::connect(OsStr::from_bytes(&name)).await;
    connected.map_err(|error| io::Error::other(format!("dial unix {}: {error}", socket.display())))
}

impl Service<Uri> for Connector {
    type Response = TokioIo<UnixStream>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<TokioIo<UnixStream>>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let socket = self.0.clone();
        Box::pin(async move { connect_unix(&socket).await.map(TokioIo::new) })
    }
}
