//! Response body of a streaming list for a client that accepts gzip. Initial events are compressed, in the CPU turns of
//! their flow. Later events are only framed: they go to thousands of watches, which share their encoding, and each
//! would spend far more on compression than on sending.
//!
//! Upstream: handlers.perFlushGzipWriter

use super::watch_body::WatchBody;
use crate::request::respond::GzipStream;
use bytes::Bytes;
use http_body::{Body, Frame};
use pintle_flowcontrol::cpu::yield_while_busy;
use pintle_transport::BodyError;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

/// Maximum bytes of initial events that are compressed together. It takes about one CPU slice.
const BATCH_MAX: usize = 64 * 1024;
/// Size below which a batch is not worth the start of a compressor, in bytes.
const DEFLATED_MIN: usize = 2 * 1024;
/// Maximum bytes of a later event that are copied at once. The rest stays shared while the client is slow.
const STORED_MAX: usize = 16 * 1024;

/// Next piece of the response; `None` after the last event.
type NextPiece = Option<Result<Bytes, BodyError>>;

/// Response body with the events of a watch in gzip.
pub(super) struct GzipWatchBody {
    watch: WatchBody,
    stream: GzipStream,
    /// Rest of the event that is being sent.
    unsent: Bytes,
    /// Whether a batch was compressed since other tasks could run.
    needs_yield: bool,
    is_finished: bool,
}

impl GzipWatchBody {
    pub(super) fn new(watch: WatchBody) -> GzipWatchBody {
        GzipWatchBody {
            watch,
            stream: GzipStream::default(),
            unsent: Bytes::new(),
            needs_yield: false,
            is_finished: false,
        }
    }

    /// Compresses the next batch of initial events.
    fn poll_deflated(&mut self, cx: &mut Context<'_>) -> Poll<NextPiece> {
        let GzipWatchBody { watch, stream, unsent, needs_yield, .. } = self;
        let WatchBody { events, cpu } = watch;

        let compress = |cx: &mut Context<'_>| {
            // A connection limits the turn of a stream by the bytes that it sends, and these may be very few.
            if std::mem::take(needs_yield) {
                return yield_while_busy(cx);
            }

            let next_event = |cx: &mut Context<'_>| events.poll_next(cx);
            let Some(batch) = ready!(poll_batch(unsent, cx, next_event)) else { return Poll::Ready(None) };

            *needs_yield = true;
            Poll::Ready(Some(encode_batch(stream, &batch)))
        };

        cpu.poll_frame(cx, compress, |piece: &NextPiece| match piece {
            Some(Ok(piece)) => piece.len(),
            Some(Err(_)) | None => 0,
        })
    }

    /// Frames the next event, or a part of it.
    fn poll_stored(&mut self, cx: &mut Context<'_>) -> Poll<NextPiece> {
        if self.unsent.is_empty() {
            let Some(event) = ready!(self.watch.poll_next(cx)) else { return Poll::Ready(None) };
            self.unsent = event;
        }

        let part = take_front(&mut self.unsent, STORED_MAX);
        Poll::Ready(Some(Ok(self.stream.store(&part))))
    }
}

impl Body for GzipWatchBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        if self.is_finished {
            return Poll::Ready(None);
        }

        let is_listing = self.watch.events.is_listing();
        let polled = if is_listing { self.poll_deflated(cx) } else { self.poll_stored(cx) };

        let piece = match ready!(polled) {
            Some(piece) => piece,
            None => {
                self.is_finished = true;
                Ok(self.stream.finish())
            }
        };
        Poll::Ready(Some(piece.map(Frame::data)))
    }
}

/// Collects `unsent` and the events that are ready, up to [`BATCH_MAX`]. It never waits with data, and leaves the rest
/// of the last event in `unsent`. `None` after the last event.
fn poll_batch(
    unsent: &mut Bytes,
    cx: &mut Context<'_>,
    mut next_event: impl FnMut(&mut Context<'_>) -> Poll<Option<Bytes>>,
) -> Poll<Option<Vec<u8>>> {
    let mut batch = Vec::new();

    while batch.len() < BATCH_MAX {
        if unsent.is_empty() {
            match next_event(cx) {
                Poll::Ready(Some(event)) => *unsent = event,
                Poll::Ready(None) if batch.is_empty() => return Poll::Ready(None),
                Poll::Pending if batch.is_empty() => return Poll::Pending,
                Poll::Ready(None) | Poll::Pending => break,
            }
        }

        let part = take_front(unsent, BATCH_MAX - batch.len());
        batch.extend_from_slice(&part);
    }
    Poll::Ready(Some(batch))
}

fn encode_batch(stream: &mut GzipStream, batch: &[u8]) -> Result<Bytes, BodyError> {
    if batch.len() < DEFLATED_MIN {
        return Ok(stream.store(batch));
    }
    stream.deflate(batch).map_err(|error| BodyError(format!("compression of watch events failed: {error}")))
}

/// Removes at most `length` bytes from the start. After the last ones, `bytes` no longer holds their buffer.
fn take_front(bytes: &mut Bytes, length: usize) -> Bytes {
    if bytes.len() <= length { std::mem::take(bytes) } else { bytes.split_to(length) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::Waker;

    #[test]
    fn batches_are_bounded_and_never_wait_with_data() {
        let event = |length| Poll::Ready(Some(Bytes::from(vec![b'e'; length])));
        let mut events =
            [event(10), event(2 * BATCH_MAX), Poll::Pending, Poll::Pending, event(5)].into_iter();
        let mut unsent = Bytes::new();
        let mut cx = Context::from_waker(Waker::noop());

        for expected in [
            Poll::Ready(Some(BATCH_MAX)),
            Poll::Ready(Some(BATCH_MAX)),
            Poll::Ready(Some(10)),
            Poll::Pending,
            Poll::Ready(Some(5)),
            Poll::Ready(None),
        ] {
            let polled = poll_batch(&mut unsent, &mut cx, |_| events.next().unwrap_or(Poll::Ready(None)));
            assert_eq!(polled.map(|batch| batch.map(|batch| batch.len())), expected);
        }
    }
}
