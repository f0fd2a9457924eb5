//! Response body with an observer, which lives until the body has been sent or given up.

use super::{Body, BodyError};
use bytes::Bytes;
use http_body::{Frame, SizeHint};
use http_body_util::BodyExt;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

/// Value that belongs to a response body. It is dropped with the body.
pub trait BodyObserver: Send + Unpin + 'static {
    /// Called before data of this length is sent.
    fn sending(&mut self, _bytes: usize) {}
}

struct ObservedBody<O> {
    body: Body,
    observer: O,
}

/// Body with the same data, which keeps `observer`.
pub fn observed(body: Body, observer: impl BodyObserver) -> Body {
    ObservedBody { body, observer }.boxed_unsync()
}

impl<O: BodyObserver> http_body::Body for ObservedBody<O> {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if let Some(Ok(frame)) = &frame {
            self.observer.sending(frame.data_ref().map_or(0, Bytes::len));
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
