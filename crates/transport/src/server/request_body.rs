//! Request bodies, and discarding of what the handler did not read.

use super::in_flight::InFlightRequests;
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

/// Body of a request. When dropped, it passes its unread rest to [`Unread`], which can discard it.
#[derive(Debug)]
pub struct Incoming {
    /// `None` after the last frame.
    body: Option<hyper::body::Incoming>,
    unread: Arc<Unread>,
    memory: Option<Arc<RequestMemory>>,
}

/// Part of a request body that the handler did not read. A client that receives a response while it still sends may see
/// only a broken connection, so a short rest is read first.
#[derive(Debug)]
pub(super) struct Unread {
    rest: Mutex<Option<hyper::body::Incoming>>,
    /// Requests of the connection, which count the unread bodies.
    requests: InFlightRequests,
    /// Whether the client sends no body before it receives 100 Continue.
    expects_continue: bool,
}

/// Wraps the body of a request, so that its rest can be discarded after the handler has returned.
pub(super) fn discardable(
    request: http::Request<hyper::body::Incoming>,
    requests: InFlightRequests,
    memory: Arc<RequestMemory>,
) -> (http::Request<Incoming>, Arc<Unread>) {
    let expects_continue = request.headers().contains_key(EXPECT);
    let unread = Arc::new(Unread { rest: Mutex::new(None), requests, expects_continue });

    let request = request.map(|body| Incoming {
        body: if body.is_end_stream() { None } else { Some(body) },
        unread: Arc::clone(&unread),
        memory: Some(memory),
    });
    (request, unread)
}

impl Incoming {
    /// Body without data, for a request that no connection has received.
    pub fn empty() -> Incoming {
        let unread =
            Unread { rest: Mutex::new(None), requests: InFlightRequests::new(), expects_continue: false };
        Incoming { body: None, unread: Arc::new(unread), memory: None }
    }

    /// Memory of the request; `None` if no connection has received it.
    pub fn memory(&self) -> Option<&Arc<RequestMemory>> {
        self.memory.as_ref()
    }
}

impl Body for Incoming {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let Some(body) = &mut self.body else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(body).poll_frame(cx));
        if frame.is_none() {
            self.body = None;
            self.unread.requests.has_read_body();
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map_or(SizeHint::with_exact(0), Body::size_hint)
    }
}

impl Drop for Incoming {
    fn drop(&mut self) {
        match self.body.take() {
            Some(body) if body.is_end_stream() => self.unread.requests.has_read_body(),
            rest => *self.unread.rest.lock() = rest,
        }
    }
}

impl Unread {
    /// Discards the rest of the body. Returns false if some of it remains unread: an HTTP/1.1 connection can't be
    /// reused then.
    pub(super) async fn discard(&self) -> bool {
        let Some(mut body) = self.rest.lock().take() else { return true };
        if self.expects_continue || body.size_hint().lower() > DISCARDED_MAX as u64 {
            return false;
        }

        let read_all = async {
            let mut length = 0;
            while let Some(frame) = body.frame().await {
                length += frame.ok()?.data_ref().map_or(0, Bytes::len);
                if length > DISCARDED_MAX {
                    return None;
                }
            }
            Some(())
        };

        let is_read = matches!(timeout(DISCARD_TIMEOUT, read_all).await, Ok(Some(())));
        if is_read {
            self.requests.has_read_body();
        }
        is_read
    }
}
