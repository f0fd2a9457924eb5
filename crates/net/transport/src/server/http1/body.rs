//! Body of an HTTP/1.1 request, which tells its connection when the next request can begin.

use super::in_flight::InFlightRequests;
use crate::server::BodyError;
use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

/// Body that counts as unread until its end.
#[derive(Debug)]
pub(in crate::server) struct RequestBody {
    body: hyper::body::Incoming,
    /// `None` after the end.
    requests: Option<InFlightRequests>,
}

impl RequestBody {
    pub(super) fn new(body: hyper::body::Incoming, requests: InFlightRequests) -> RequestBody {
        RequestBody { body, requests: Some(requests) }
    }

    fn record_end(&mut self) {
        if let Some(requests) = self.requests.take() {
            requests.has_read_body();
        }
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if frame.is_none() {
            self.record_end();
        }
        Poll::Ready(frame).map_err(|error| BodyError(error.to_string()))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        if self.body.is_end_stream() {
            self.record_end();
        }
    }
}
