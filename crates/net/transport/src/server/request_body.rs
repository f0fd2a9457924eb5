//! Request bodies, and discarding of what the handler did not read.

use super::{BodyError, http1, http2};
use bytes::Bytes;
use http::header::EXPECT;
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use parking_lot::Mutex;
use pintle_flowcontrol::memory::RequestMemory;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::timeout;

/// Maximum length of an unread body that is discarded before the response, in bytes; as in net/http.
pub const DISCARDED_MAX: usize = 256 * 1024;
/// Maximum duration of discarding.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(1);

/// Body of a request. When dropped, it passes its unread rest to `Unread`, which can discard it.
#[derive(Debug)]
pub struct Incoming {
    /// `None` without a body, and after the last frame.
    reading: Option<Reading>,
    memory: Option<Arc<RequestMemory>>,
}

#[derive(Debug)]
struct Reading {
    source: Source,
    unread: Arc<Unread>,
}

/// Body as a connection delivers it.
#[derive(Debug)]
pub(super) enum Source {
    Http1(http1::RequestBody),
    Http2(http2::PipeReader),
}

/// Part of a request body that the handler did not read. A client that receives a response while it still sends
/// may see only a broken connection, so a short rest is read first.
#[derive(Debug)]
pub(super) struct Unread {
    rest: Mutex<Option<Source>>,
    /// Whether the client sends no body before it receives 100 Continue.
    expects_continue: bool,
}

/// Wraps the body of a request, so that its rest can be discarded after the handler has returned.
pub(super) fn discardable(
    request: http::Request<Option<Source>>,
    memory: Arc<RequestMemory>,
) -> (http::Request<Incoming>, Option<Arc<Unread>>) {
    let (head, source) = request.into_parts();
    let reading = source.map(|source| {
        let unread = Unread { rest: Mutex::new(None), expects_continue: head.headers.contains_key(EXPECT) };
        Reading { source, unread: Arc::new(unread) }
    });

    let unread = reading.as_ref().map(|reading| Arc::clone(&reading.unread));
    (http::Request::from_parts(head, Incoming { reading, memory: Some(memory) }), unread)
}

impl Incoming {
    /// Body without data, for a request that no connection has received.
    pub fn empty() -> Incoming {
        Incoming { reading: None, memory: None }
    }

    /// A body that is at its end, and has the memory of this request.
    #[must_use]
    pub fn without_data(&self) -> Incoming {
        Incoming { reading: None, memory: self.memory.clone() }
    }

    /// Memory of the request; `None` if no connection has received it.
    pub fn memory(&self) -> Option<&Arc<RequestMemory>> {
        self.memory.as_ref()
    }
}

impl Body for Incoming {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let Some(reading) = &mut self.reading else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(&mut reading.source).poll_frame(cx));
        if frame.is_none() {
            self.reading = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.reading.as_ref().is_none_or(|reading| reading.source.is_end_stream())
    }

    fn size_hint(&self) -> SizeHint {
        self.reading.as_ref().map_or(SizeHint::with_exact(0), |reading| reading.source.size_hint())
    }
}

impl Drop for Incoming {
    fn drop(&mut self) {
        if let Some(Reading { source, unread }) = self.reading.take()
            && !source.is_end_stream()
        {
            *unread.rest.lock() = Some(source);
        }
    }
}

impl Body for Source {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        match self.get_mut() {
            Source::Http1(body) => Pin::new(body).poll_frame(cx),
            Source::Http2(body) => Pin::new(body).poll_frame(cx),
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Source::Http1(body) => body.is_end_stream(),
            Source::Http2(body) => body.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Source::Http1(body) => body.size_hint(),
            Source::Http2(body) => body.size_hint(),
        }
    }
}

impl Unread {
    /// Discards the rest of the body. Returns false if some of it remains unread: an HTTP/1.1 connection can't be
    /// reused then.
    pub(super) async fn discard(&self) -> bool {
        let Some(body) = self.rest.lock().take() else { return true };
        if self.expects_continue || body.size_hint().lower() > DISCARDED_MAX as u64 {
            return false;
        }

        // Boxed, because few requests get here, and the future of each would have its size.
        Box::pin(timeout(DISCARD_TIMEOUT, read_to_end(body))).await.unwrap_or(false)
    }
}

/// Returns whether the body has ended within [`DISCARDED_MAX`].
async fn read_to_end(mut body: Source) -> bool {
    let mut length = 0;
    while let Some(frame) = body.frame().await {
        let Ok(frame) = frame else { return false };
        length += frame.data_ref().map_or(0, Bytes::len);
        if length > DISCARDED_MAX {
            return false;
        }
    }
    true
}
