//! Connections that fail once the certificate of their client is revoked.
//!
//! Watches, exec and gRPC streams are authenticated only when they begin. Failing the stream below HTTP ends all of
//! them, also after an upgrade.

use crate::certificate::Certificate;
use futures_util::task::AtomicWaker;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// State that a connection shares with its server.
#[derive(Debug, Default)]
pub(crate) struct Client {
    /// Leaf first.
    pub(crate) chain: Vec<Certificate>,
    /// Whether the chain was revoked at the last check.
    pub(crate) was_revoked: AtomicBool,
    is_closed: AtomicBool,
    /// Different tasks may wait for the two directions.
    reader: AtomicWaker,
    writer: AtomicWaker,
}

impl Client {
    pub(crate) fn new(chain: Vec<Certificate>) -> Client {
        Client { chain, ..Client::default() }
    }

    /// Fails all further reads and writes.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        self.reader.wake();
        self.writer.wake();
    }

    fn check(&self, waker: &AtomicWaker, cx: &Context<'_>) -> io::Result<()> {
        waker.register(cx.waker());
        if self.is_closed.load(Ordering::Acquire) {
            return Err(io::Error::new(
                io::ErrorKind::ConnectionAborted,
                "the certificate of the other side is revoked",
            ));
        }
        Ok(())
    }
}

/// Result of [`ServerTls::track`](crate::ServerTls::track). Empty without a revocation list or a client certificate.
#[derive(Debug)]
#[must_use = "only the stream of `guard` is closed"]
pub struct TrackedClient(pub(crate) Option<Arc<Client>>);

impl TrackedClient {
    /// Wraps the stream of this client.
    pub fn guard<S>(self, stream: S) -> Revocable<S> {
        Revocable { stream, client: self.0 }
    }
}

/// Stream whose reads and writes fail once the certificate of its client is revoked.
#[derive(Debug)]
pub struct Revocable<S> {
    stream: S,
    client: Option<Arc<Client>>,
}

impl<S: Unpin> Revocable<S> {
    fn writable(&mut self, cx: &Context<'_>) -> io::Result<Pin<&mut S>> {
        if let Some(client) = &self.client {
            client.check(&client.writer, cx)?;
        }
        Ok(Pin::new(&mut self.stream))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Revocable<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Some(client) = &self.client {
            client.check(&client.reader, cx)?;
        }
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Revocable<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.writable(cx)?.poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.writable(cx)?.poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.writable(cx)?.poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.writable(cx)?.poll_shutdown(cx)
    }
}
