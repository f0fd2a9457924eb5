//! The way to one API server: a socket with TLS, or a simulated network.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use std::fmt::Debug;
use std::io;

/// Body of a response, in the pieces in which it arrives.
pub type Body = BoxStream<'static, io::Result<Bytes>>;

/// Sends requests to one API server, or to a load balancer, as a user who may do everything.
pub trait Connection: Debug + Send + Sync {
    /// Sends the request at most once, and connects first if necessary. The URI has only a path and a query.
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<http::Response<Body>, SendError>>;
}

/// Reason why there is no response.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SendError {
    /// The server has certainly not received the request.
    #[error("not sent: {0}")]
    NotSent(String),
    /// The server may have received the request.
    #[error("no response: {0}")]
    NoResponse(String),
}
