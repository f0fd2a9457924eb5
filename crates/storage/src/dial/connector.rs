//! Connections to members without sockets, for a simulated network.

use std::fmt::Debug;
use std::io;

use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};

use super::endpoint::Endpoint;

/// Byte stream to a member.
pub trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Socket for T {}

/// Opens connections in place of the operating system. They carry HTTP/2 without TLS.
pub trait Connector: Debug + Send + Sync {
    /// Connects to a member.
    fn connect<'a>(&'a self, endpoint: &'a Endpoint) -> BoxFuture<'a, io::Result<Box<dyn Socket>>>;
}
