//! Streaming of long lists: items are encoded while the response is sent, so that no list is in memory as a
//! whole, whatever its format. OpenAPI documents are sent in the same way.

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use http::{HeaderValue, header};
use http_body::{Frame, SizeHint};
use pintle_flowcontrol::cpu::ThreadsOfRequest;
use pintle_meta::Status;
use pintle_transport::{Body, BodyError, Response};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

/// Size up to which a list is sent as a whole, in bytes. Longer ones are compressed for clients that accept
/// it.
const WHOLE_MAX: usize = 128 * 1024;
/// Bytes that are encoded at a time. The last item may exceed this.
const PIECE: usize = 64 * 1024;
/// Size of a body frame, in bytes. With the header of its HTTP/2 frame, it fills one TLS record.
const FRAME: usize = 16 * 1024 - 9;

/// Encoder of the items of a list.
pub(crate) trait Items: Send + 'static {
    /// Appends the next item, or the end of the list. Returns whether there is more to append.
    ///
    /// # Errors
    /// If the object can't be read.
    fn add_next(&mut self, out: &mut Vec<u8>) -> impl Future<Output = Result<bool, Status>> + Send;
}

/// Response with a list that begins with `head`. A later piece moves to `threads` if one of its items needs that.
///
/// # Errors
/// If one of the first objects can't be read. A later error aborts the response.
pub(crate) async fn respond<I: Items>(
    content_type: &'static str,
    head: Vec<u8>,
    mut items: I,
    threads: ThreadsOfRequest,
) -> Result<Response, Status> {
    let mut first = head;
    let mut more = true;
    while more && first.len() <= WHOLE_MAX {
        more = items.add_next(&mut first).await?;
    }

    let body: Body = if more {
        Body::streamed(StreamedBody::new(first, items, threads))
    } else {
        pintle_transport::response::whole(first)
    };

    let mut response = http::Response::new(body);
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    Ok(response)
}

/// Body of a long list.
struct StreamedBody {
    /// Unsent part of the current piece.
    piece: Bytes,
    /// Minimum length of the body, in bytes.
    min_length: u64,
    /// Further pieces. They are encoded on demand.
    rest: BoxStream<'static, Result<Piece, Status>>,
    more: bool,
}

struct Piece {
    bytes: Bytes,
    is_last: bool,
}

impl StreamedBody {
    fn new(first: Vec<u8>, items: impl Items, threads: ThreadsOfRequest) -> StreamedBody {
        let step = move |items| threads.clone().run(Box::pin(next_piece(items)));
        let rest = stream::unfold(Some(items), step).boxed();
        StreamedBody { min_length: first.len() as u64, piece: Bytes::from(first), rest, more: true }
    }
}

/// Step of the stream of pieces. Its state is `None` after the last piece or an error.
async fn next_piece<I: Items>(items: Option<I>) -> Option<(Result<Piece, Status>, Option<I>)> {
    let mut items = items?;
    let mut bytes = Vec::with_capacity(PIECE + PIECE / 4);

    loop {
        let more = match items.add_next(&mut bytes).await {
            Ok(more) => more,
            Err(status) => return Some((Err(status), None)),
        };

        if !more {
            return Some((Ok(Piece { bytes: bytes.into(), is_last: true }), None));
        }
        if bytes.len() >= PIECE {
            return Some((Ok(Piece { bytes: bytes.into(), is_last: false }), Some(items)));
        }
    }
}

impl http_body::Body for StreamedBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        while self.piece.is_empty() {
            if !self.more {
                return Poll::Ready(None);
            }

            match ready!(self.rest.poll_next_unpin(cx)) {
                Some(Ok(piece)) => {
                    self.piece = piece.bytes;
                    // The memory budget reads the size of the largest piece from the size hint.
                    self.min_length = self.min_length.max(self.piece.len() as u64);
                    self.more = !piece.is_last;
                }
                Some(Err(status)) => {
                    self.more = false;
                    tracing::warn!(reason = %status.message, "list response aborted: an object could not be read");
                    return Poll::Ready(Some(Err(BodyError(status.message))));
                }
                None => self.more = false,
            }
        }

        let length = self.piece.len().min(FRAME);
        let data = self.piece.split_to(length);
        Poll::Ready(Some(Ok(Frame::data(data))))
    }

    fn is_end_stream(&self) -> bool {
        self.piece.is_empty() && !self.more
    }

    fn size_hint(&self) -> SizeHint {
        let mut hint = SizeHint::new();
        hint.set_lower(self.min_length);
        hint
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::respond::compressed;
    use http::HeaderMap;
    use http_body_util::BodyExt;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    /// List of `left` items of 1,000 bytes. One may be unreadable. Counts the encoded ones.
    #[derive(Default)]
    struct Plain {
        left: usize,
        broken: Option<usize>,
        encoded: Arc<AtomicUsize>,
    }

    impl Items for Plain {
        async fn add_next(&mut self, out: &mut Vec<u8>) -> Result<bool, Status> {
            if self.broken == Some(self.left) {
                return Err(Status::internal("broken"));
            }
            if self.left == 0 {
                out.push(b']');
                return Ok(false);
            }
            self.left -= 1;
            self.encoded.fetch_add(1, Ordering::Relaxed);
            out.extend_from_slice(&[b'x'; 1000]);
            Ok(true)
        }
    }

    async fn response_for(left: usize, broken: Option<usize>) -> Result<Response, Status> {
        respond(
            "text/x",
            b"[".to_vec(),
            Plain { left, broken, ..Plain::default() },
            ThreadsOfRequest::default(),
        )
        .await
    }

    #[tokio::test]
    async fn only_long_lists_are_streamed_and_compressed() {
        for (left, is_whole) in [(0, true), (131, true), (133, false), (5000, false)] {
            let response = response_for(left, None).await.unwrap();
            let accepts = HeaderMap::from_iter([(header::ACCEPT_ENCODING, HeaderValue::from_static("gzip"))]);
            let body = response.into_body();
            assert_eq!(http_body::Body::size_hint(&body).exact().is_some(), is_whole, "{left}");

            let all = body.collect().await.unwrap().to_bytes();
            assert_eq!(all.len(), left * 1000 + 2);
            assert!(all.starts_with(b"[") && all.ends_with(b"]"));

            let response = compressed(&accepts, response_for(left, None).await.unwrap());
            assert_eq!(response.headers().contains_key(header::CONTENT_ENCODING), !is_whole, "{left}");
        }
    }

    #[tokio::test]
    async fn items_are_encoded_only_as_fast_as_the_client_reads() {
        let encoded = Arc::new(AtomicUsize::new(0));
        let items = Plain { left: 5000, encoded: Arc::clone(&encoded), ..Plain::default() };
        let mut body =
            respond("text/x", Vec::new(), items, ThreadsOfRequest::default()).await.unwrap().into_body();

        let mut taken = 0;
        while let Some(frame) = body.frame().await {
            taken += frame.unwrap().data_ref().map_or(0, Bytes::len);
            let ahead = (encoded.load(Ordering::Relaxed) * 1000).saturating_sub(taken);
            assert!(ahead <= WHOLE_MAX + 1000, "{ahead} bytes wait for the client");
        }
        assert_eq!(taken, 5000 * 1000 + 1);
    }

    #[tokio::test]
    async fn unreadable_object_returns_500_or_aborts_the_response() {
        assert_eq!(response_for(5000, Some(4990)).await.unwrap_err().code, 500);
        let body = response_for(5000, Some(100)).await.unwrap().into_body();
        assert!(body.collect().await.is_err());
    }
}
