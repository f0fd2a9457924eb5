//! Records the first bytes of a connection, to detect servers that respond to a TLS handshake with plain
//! HTTP.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Start of a plain HTTP response.
const HTTP: [u8; 5] = *b"HTTP/";

/// Connection that records the first received bytes.
#[derive(Debug)]
pub struct FirstBytes<S> {
    stream: S,
    first: [u8; HTTP.len()],
    kept: usize,
}

impl<S> FirstBytes<S> {
    pub(crate) fn new(stream: S) -> FirstBytes<S> {
        FirstBytes { stream, first: [0; HTTP.len()], kept: 0 }
    }

    /// Whether the server sent a plain HTTP response.
    pub(crate) fn is_http(&self) -> bool {
        self.first == HTTP
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for FirstBytes<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(cx, buffer);
        if self.kept < HTTP.len() {
            for byte in buffer.filled()[before..].iter().take(HTTP.len() - self.kept) {
                let at = self.kept;
                self.first[at] = *byte;
                self.kept += 1;
            }
        }
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for FirstBytes<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
