//! Escapes request targets between TLS and hyper. If one is too long, a header with a name that only this
//! process knows carries it to [`restore`]. So a client can't use that header to send a target past a proxy.
//!
//! kube-apiserver accepts `labelSelector=a<5`, and targets of up to 1 MiB, as kubectl sends them for a selector with
//! thousands of values. hyper rejects both before a service sees them. The alternative is a fork of `http` and hyper.

use super::in_flight::InFlightRequests;
use super::request_lines::{HEADER, RequestLines};
use crate::server::request_target::{LongTarget, TooLarge};
use crate::server::socket_memory::{BufferCharge, out_of_memory};
use pintle_flowcontrol::memory::{Buffers, ConnectionMemory};
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Moves a long target from its header to the extension [`LongTarget`].
pub(super) fn restore<B>(request: &mut http::Request<B>) -> Result<(), TooLarge> {
    let values = request.headers().get_all(&*HEADER);
    match values.iter().next_back().cloned() {
        // The mark follows the long target, if the request has one.
        Some(mark) if mark.is_empty() => Err(TooLarge),
        Some(target) => {
            request.headers_mut().remove(&*HEADER);
            request.extensions_mut().insert(LongTarget(target));
            Ok(())
        }
        None => Ok(()),
    }
}

/// Stream that rewrites request targets, so that `http::Uri` can hold them. A read fails if the memory budget
/// has no room for incomplete headers.
#[derive(Debug)]
pub(super) struct TargetRewriter<S> {
    stream: S,
    lines: RequestLines,
    /// Rewritten bytes; the first `taken` of them are read.
    ready: Vec<u8>,
    taken: usize,
    buffers: BufferCharge,
}

impl<S> TargetRewriter<S> {
    /// Wraps a stream before its first byte is read.
    pub(super) fn new(
        stream: S,
        requests: InFlightRequests,
        memory: Arc<ConnectionMemory>,
    ) -> TargetRewriter<S> {
        TargetRewriter {
            stream,
            lines: RequestLines::new(requests),
            ready: Vec::new(),
            taken: 0,
            buffers: BufferCharge::new(memory),
        }
    }

    fn copy_ready(&mut self, buffer: &mut ReadBuf<'_>) {
        let rest = &self.ready[self.taken..];
        let length = rest.len().min(buffer.remaining());
        buffer.put_slice(&rest[..length]);
        self.taken += length;

        if self.taken == self.ready.len() {
            // Frees the memory, so that idle connections hold none.
            self.ready = Vec::new();
            self.taken = 0;
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for TargetRewriter<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buffer.filled().len();
        while this.ready.is_empty() {
            let buffers = Buffers { incomplete: this.lines.buffered(), ..Buffers::ESTIMATED };
            this.buffers.set(buffers).map_err(out_of_memory)?;

            ready!(Pin::new(&mut this.stream).poll_read(cx, buffer))?;
            let read = &buffer.filled()[before..];
            if read.is_empty() {
                return Poll::Ready(Ok(()));
            }

            this.lines.received(read.len());
            if this.lines.pass(read) {
                return Poll::Ready(Ok(()));
            }

            this.lines.rewrite(read, &mut this.ready);
            buffer.set_filled(before);
        }

        this.copy_ready(buffer);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for TargetRewriter<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::request_target::HEAD_MAX;
    use pintle_flowcontrol::memory::MemoryBudget;
    use tokio::io::AsyncReadExt;

    #[tokio::test]
    async fn incomplete_headers_count_against_the_budget() {
        let sent = [&b"GET / HTTP/1.1\r\nx: "[..], &vec![b'x'; HEAD_MAX]].concat();
        let budget: Arc<MemoryBudget> = Arc::default();
        let memory = Arc::clone(budget.connect().unwrap().memory());

        let mut reader = TargetRewriter::new(sent.as_slice(), InFlightRequests::new(), memory);
        reader.read_to_end(&mut Vec::new()).await.unwrap();
        assert!(budget.used() > HEAD_MAX, "{}", budget.used());

        drop(reader);
        assert_eq!(budget.used(), 0);
    }

    #[test]
    fn long_target_is_restored_only_from_the_random_header() {
        let mut request = http::Request::get("/").header(&*HEADER, "/a?b=c?d").body(()).unwrap();
        restore(&mut request).unwrap();
        assert!(request.headers().is_empty());
        assert_eq!(request.extensions().get::<LongTarget>().unwrap().parts(), ("/a", Some("b=c?d")));

        let mut forged = http::Request::get("/").header("long-target", "/b").body(()).unwrap();
        restore(&mut forged).unwrap();
        assert!(forged.extensions().get::<LongTarget>().is_none());

        let mut placeholder = http::Request::get("/").header(&*HEADER, "").body(()).unwrap();
        assert!(restore(&mut placeholder).is_err());
    }
}
