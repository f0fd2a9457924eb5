//! TLS stream that sends its records in few large writes. tokio-rustls alone makes a system call for each write,
//! and for each 64 KiB of a large one.

use rustls::ServerConnection;
use std::io::{self, IoSlice, Write};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::server::TlsStream;

/// Maximum number of bytes that are sent together, unless a single write is larger.
const BATCH_MAX: usize = 128 * 1024;
/// Maximum size of encrypted and unsent data, in bytes.
const BUFFERED_MAX: usize = 2 * BATCH_MAX;

/// TLS stream whose writes are sent on flush, or when [`BATCH_MAX`] bytes are buffered.
#[derive(Debug)]
pub(super) struct RecordSizedStream<S> {
    stream: TlsStream<S>,
    /// Bytes written since the last complete flush.
    buffered: usize,
}

impl<S> RecordSizedStream<S> {
    pub(super) fn new(mut stream: TlsStream<S>) -> RecordSizedStream<S> {
        stream.get_mut().1.set_buffer_limit(Some(BUFFERED_MAX));
        RecordSizedStream { stream, buffered: 0 }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> RecordSizedStream<S> {
    /// Encrypts up to `length` bytes. Sends the buffered data first, if both do not fit together.
    fn poll_take(
        &mut self,
        cx: &mut Context<'_>,
        length: usize,
        take: impl FnOnce(&mut ServerConnection) -> io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        if self.buffered > 0 && self.buffered + length > BATCH_MAX {
            ready!(self.poll_send(cx))?;
        }

        let taken = take(self.stream.get_mut().1)?;
        self.buffered += taken;
        pintle_flowcontrol::cpu::count_sent(taken);
        Poll::Ready(Ok(taken))
    }

    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
        self.buffered = 0;
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for RecordSizedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for RecordSizedStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_take(cx, bytes.len(), |tls| tls.writer().write(bytes))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let length = slices.iter().map(|slice| slice.len()).sum();
        self.poll_take(cx, length, |tls| tls.writer().write_vectored(slices))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_send(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
