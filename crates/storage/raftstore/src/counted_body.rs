//! HTTP message body that counts its bytes.

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use metrics::Counter;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

/// A body whose bytes are added to a counter as they pass.
#[derive(Debug)]
pub(crate) struct CountedBody<B> {
    body: B,
    bytes: Counter,
}

impl<B> CountedBody<B> {
    pub(crate) fn new(body: B, bytes: Counter) -> CountedBody<B> {
        CountedBody { body, bytes }
    }
}

impl<B: Body<Data = Bytes> + Unpin> Body for CountedBody<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if let Some(Ok(frame)) = &frame
            && let Some(data) = frame.data_ref()
        {
            self.bytes.increment(data.len() as u64);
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
