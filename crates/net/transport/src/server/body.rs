//! Response bodies, whole or streamed. A body also keeps what has to live until it is sent or given up, such
//! as the metrics of its request. That costs nothing for each frame.

use bytes::Bytes;
use http_body::{Frame, SizeHint};
use http_body_util::combinators::UnsyncBoxBody;
use pintle_flowcontrol::RequestUsage;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

/// Body of a response.
pub struct Body {
    data: Data,
    /// Counts the bytes that are sent.
    usage: Option<Arc<RequestUsage>>,
    /// Dropped after `data`, in the order in which they were added.
    kept: Option<Box<dyn Send>>,
}

enum Data {
    /// Empty once it is sent.
    Whole(Bytes),
    Streamed(UnsyncBoxBody<Bytes, BodyError>),
}

/// Error in the middle of a streamed body. The connection or the HTTP/2 stream is reset, so that the client sees an
/// incomplete response.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct BodyError(pub String);

impl BodyError {
    pub(super) fn panicked() -> BodyError {
        BodyError("the response body panicked".to_owned())
    }
}

impl Body {
    pub(super) fn whole(bytes: Bytes) -> Body {
        Body { data: Data::Whole(bytes), usage: None, kept: None }
    }

    /// Body with the frames of `body`.
    pub fn streamed(body: impl http_body::Body<Data = Bytes, Error = BodyError> + Send + 'static) -> Body {
        Body { data: Data::Streamed(UnsyncBoxBody::new(body)), usage: None, kept: None }
    }

    /// The bytes of a body that is one piece in memory, until it is sent.
    pub fn as_whole(&self) -> Option<&Bytes> {
        match &self.data {
            Data::Whole(bytes) => Some(bytes),
            Data::Streamed(_) => None,
        }
    }

    /// Keeps `value` until the body is dropped.
    #[must_use]
    pub fn keeping(mut self, value: impl Send + 'static) -> Body {
        self.kept = Some(match self.kept.take() {
            Some(earlier) => Box::new((earlier, value)),
            None => Box::new(value),
        });
        self
    }

    /// Adds the length of each frame to the sent bytes of `usage`.
    #[must_use]
    pub fn counted_in(mut self, usage: &Arc<RequestUsage>) -> Body {
        self.usage = Some(Arc::clone(usage));
        self
    }
}

impl http_body::Body for Body {
    type Data = Bytes;
    type Error = BodyError;

    #[inline]
    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let frame = match &mut self.data {
            Data::Whole(bytes) if bytes.is_empty() => None,
            Data::Whole(bytes) => Some(Ok(Frame::data(std::mem::take(bytes)))),
            Data::Streamed(body) => ready!(Pin::new(body).poll_frame(cx)),
        };

        if let Some(usage) = &self.usage
            && let Some(Ok(frame)) = &frame
        {
            usage.sent.add_bytes(frame.data_ref().map_or(0, Bytes::len));
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        match &self.data {
            Data::Whole(bytes) => bytes.is_empty(),
            Data::Streamed(body) => body.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.data {
            Data::Whole(bytes) => SizeHint::with_exact(bytes.len() as u64),
            Data::Streamed(body) => body.size_hint(),
        }
    }
}

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Body").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::BodyExt;

    #[tokio::test]
    async fn body_counts_its_bytes_and_keeps_values_until_it_is_dropped() {
        let usage = Arc::new(RequestUsage::default());
        let kept = Arc::new(());
        let inner = Body::whole("data".into()).keeping(Arc::clone(&kept));
        let mut body =
            Body::streamed(inner).keeping(Arc::clone(&kept)).keeping(Arc::clone(&kept)).counted_in(&usage);

        assert_eq!(body.frame().await.unwrap().unwrap().into_data().unwrap(), "data");
        assert!(body.frame().await.is_none());
        assert_eq!(usage.sent.bytes(), 4);
        assert_eq!(Arc::strong_count(&kept), 4);

        drop(body);
        assert_eq!(Arc::strong_count(&kept), 1);
    }
}
