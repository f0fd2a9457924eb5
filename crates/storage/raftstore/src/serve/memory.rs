//! Charges the calls of a client to the memory budget.
//!
//! A call of the KV service is rejected before its message is decoded, so it certainly has no effect. Other calls, such as
//! watches and health checks, are ended only as a last resort.
//!
//! tonic keeps a buffer for the largest message of each direction until a call ends. So a stream is charged for those.

use crate::call_memory::{CallMemory, ConnectionInfo, no_memory_for_response};
use crate::node::NodeError;
use bytes::{Buf, Bytes};
use http::{HeaderMap, Request};
use http_body::{Frame, SizeHint};
use pintle_flowcontrol::memory::{NoMemory, Part};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tonic::Status;
use tonic::body::Body;

/// Start of the paths of the calls that may be rejected.
const KV_SERVICE: &str = "/etcdserverpb.KV/";
const WATCH_SERVICE: &str = "/etcdserverpb.Watch/";
/// Start of the path of the stream that charges each of its calls itself.
pub(super) const BATCH_SERVICE: &str = "/pintle.batch.Batch/";
/// Memory of an idle stream in bytes: its two buffers, and its futures.
const STREAM_BYTES: usize = 32 << 10;
/// Size of a message that fits into the first buffer of its stream.
const SMALL_MESSAGE: usize = 8 << 10;
/// Length of the prefix of a gRPC message: a flag, and the length of the rest.
const PREFIX_BYTES: usize = 5;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Kv,
    /// Its client resumes it without a loss.
    Watch,
    Other,
}

/// A call that counts against the budget.
#[derive(Clone)]
pub(super) struct ChargedCall {
    call: CallMemory,
    kind: Kind,
}

/// Charges a call, and adds its [`CallMemory`] to the request. Returns `None` on a listener without a budget.
///
/// # Errors
/// `etcdserver: too many requests`.
pub(super) fn begin_call(request: &mut Request<Body>) -> Result<Option<ChargedCall>, Status> {
    let connection = request.extensions_mut().get_mut::<ConnectionInfo>();
    let Some(client) = connection.and_then(|connection| connection.client.take()) else { return Ok(None) };
    let mut head_bytes =
        request.headers().iter().map(|(name, value)| name.as_str().len() + value.len()).sum();

    let kind = match request.uri().path() {
        path if path.starts_with(KV_SERVICE) => Kind::Kv,
        path if path.starts_with(WATCH_SERVICE) => Kind::Watch,
        _ => Kind::Other,
    };
    if kind != Kind::Kv {
        client.connection.used_by(&client.flows.small);
        head_bytes += STREAM_BYTES;
    }

    let charged = ChargedCall { call: client.begin_call(head_bytes).map_err(too_many_requests)?, kind };
    request.extensions_mut().insert(charged.call.clone());
    if request.uri().path().starts_with(BATCH_SERVICE) {
        request.extensions_mut().insert(client);
    }

    let body = std::mem::take(request.body_mut());
    *request.body_mut() =
        Body::new(Messages { body, charged: charged.clone(), lengths: MessageLengths::default() });
    Ok(Some(charged))
}

impl ChargedCall {
    /// Response body whose pieces count until they are written to the client.
    pub(super) fn reply(self, body: Body) -> Body {
        self.call.memory.handler_returned();
        Body::new(Reply { body, charged: self, is_ending: false })
    }

    /// It is charged all at once, so that large messages don't each get a part of the budget, and then all fail.
    fn reserve_request(&self, bytes: usize) -> Result<(), Status> {
        match self.kind {
            Kind::Kv => self.call.reserve_message(bytes).map_err(too_many_requests),
            _ if bytes <= SMALL_MESSAGE => Ok(()),
            Kind::Watch | Kind::Other => self.call.grow(Part::Body, bytes),
        }
    }

    fn reserve_reply(&self, bytes: usize) -> Result<(), Status> {
        match self.kind {
            _ if bytes <= SMALL_MESSAGE => Ok(()),
            Kind::Watch => self.call.reserve_events(bytes).map_err(no_memory_for_response),
            Kind::Kv | Kind::Other => self.call.grow(Part::Response, bytes),
        }
    }
}

fn too_many_requests(error: NoMemory) -> Status {
    NodeError::from(error).into()
}

/// Follows the prefixes of the messages in a body, wherever its pieces end.
#[derive(Default)]
struct MessageLengths {
    prefix: [u8; PREFIX_BYTES],
    prefix_length: usize,
    /// Bytes that are missing of the current message.
    missing: usize,
}

impl MessageLengths {
    /// The largest length that this piece announces.
    fn largest_in(&mut self, mut piece: &[u8]) -> usize {
        let mut largest = 0;
        loop {
            let skipped = self.missing.min(piece.len());
            self.missing -= skipped;
            piece.advance(skipped);

            let Ok(byte) = piece.try_get_u8() else { return largest };
            self.prefix[self.prefix_length] = byte;
            self.prefix_length += 1;
            if self.prefix_length == PREFIX_BYTES {
                let [_is_compressed, length @ ..] = self.prefix;
                self.missing = u32::from_be_bytes(length) as usize;
                self.prefix_length = 0;
                largest = largest.max(self.missing);
            }
        }
    }
}

/// Body of a request, which fails if there is no room for a message.
struct Messages {
    body: Body,
    charged: ChargedCall,
    lengths: MessageLengths,
}

impl http_body::Body for Messages {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if let Some(Ok(frame)) = &frame
            && let Some(data) = frame.data_ref()
        {
            let bytes = self.lengths.largest_in(data).max(data.len());
            self.charged.reserve_request(bytes)?;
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

struct Reply {
    body: Body,
    charged: ChargedCall,
    /// Whether the stream ends before its next message, to free its buffer.
    is_ending: bool,
}

impl Reply {
    fn end(&mut self, status: &Status) -> Result<Frame<Bytes>, Status> {
        self.body = Body::empty();
        self.is_ending = false;

        let mut trailers = HeaderMap::new();
        status.add_header(&mut trailers)?;
        Ok(Frame::trailers(trailers))
    }
}

impl http_body::Body for Reply {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if self.is_ending {
            return Poll::Ready(Some(self.end(&no_memory_for_response(NoMemory))));
        }
        let Some(frame) = ready!(Pin::new(&mut self.body).poll_frame(cx)?) else { return Poll::Ready(None) };

        let bytes = frame.data_ref().map_or(0, Bytes::len);
        if let Err(status) = self.charged.reserve_reply(bytes) {
            return Poll::Ready(Some(self.end(&status)));
        }

        // Otherwise idle watches could keep all of the budget, and further ones would never get a large event.
        let ChargedCall { call, kind } = &self.charged;
        self.is_ending = *kind == Kind::Watch && CallMemory::is_large(bytes) && call.is_tight();
        Poll::Ready(Some(Ok(frame.map_data(|data| self.charged.call.memory.unsent(data, false)))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_are_found_wherever_a_body_is_cut() {
        let body = [&[0, 0, 0, 0, 2, 255, 255][..], &[0, 0, 0, 0, 0], &[0, 0, 0, 1, 0, 255]].concat();
        for size in 1..=body.len() {
            let mut lengths = MessageLengths::default();
            assert_eq!(body.chunks(size).map(|piece| lengths.largest_in(piece)).max(), Some(256), "{size}");
        }
    }
}
