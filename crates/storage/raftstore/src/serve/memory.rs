//! Charges the calls of a client to the memory budget.
//!
//! A call of the KV service is rejected before its message is decoded, so it certainly has no effect. Other
//! calls are only counted: watches, keep-alives of leases and health checks go on.

use crate::call_memory::{CallMemory, ConnectionInfo};
use crate::node::NodeError;
use bytes::Bytes;
use http::Request;
use http_body::{Frame, SizeHint};
use pintle_flowcontrol::memory::{NoMemory, RequestMemory};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tonic::Status;
use tonic::body::Body;

/// Start of the paths of the calls that may be rejected.
const KV_SERVICE: &str = "/etcdserverpb.KV/";
/// Start of the path of the stream that charges each of its calls itself.
pub(super) const BATCH_SERVICE: &str = "/pintle.batch.Batch/";

/// Charges a call, and adds a [`CallMemory`] to one that may be rejected. Returns `None` if it is not counted.
///
/// # Errors
/// `etcdserver: too many requests`.
pub(super) fn begin_call(request: &mut Request<Body>) -> Result<Option<Arc<RequestMemory>>, Status> {
    let connection = request.extensions_mut().get_mut::<ConnectionInfo>();
    let Some(client) = connection.and_then(|connection| connection.client.take()) else { return Ok(None) };
    let header_bytes = request.headers().iter().map(|(name, value)| name.as_str().len() + value.len()).sum();

    if request.uri().path().starts_with(KV_SERVICE) {
        let call = client.begin_call(header_bytes).map_err(too_many_requests)?;
        let memory = Arc::clone(&call.memory);
        request.extensions_mut().insert(call.clone());
        let body = std::mem::take(request.body_mut());
        *request.body_mut() = Body::new(Message { body, call, announced: 0, read: 0 });
        return Ok(Some(memory));
    }

    if request.uri().path().starts_with(BATCH_SERVICE) {
        request.extensions_mut().insert(client.clone());
    }

    let Ok(memory) = client.connection.begin_request(header_bytes, 0) else { return Ok(None) };
    client.connection.used_by(&client.flows.small);
    Ok(Some(memory))
}

/// Response body whose pieces count until they are written to the client.
pub(super) fn charged(body: Body, memory: Arc<RequestMemory>) -> Body {
    memory.handler_returned();
    Body::new(Reply { body, memory })
}

fn too_many_requests(error: NoMemory) -> Status {
    NodeError::from(error).into()
}

/// Body of a unary call, which fails if the memory budget is exceeded.
struct Message {
    body: Body,
    call: CallMemory,
    /// Length in the prefix of the message, if the first piece has all of the prefix.
    announced: usize,
    read: usize,
}

impl http_body::Body for Message {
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
            // All at once, so that large messages don't each get a part of the budget, and then all fail.
            if self.read == 0
                && let Some([_is_compressed, length @ ..]) = data.first_chunk::<5>()
            {
                self.announced = u32::from_be_bytes(*length) as usize;
            }
            self.read += data.len();
            self.call.reserve_message(self.announced.max(self.read)).map_err(too_many_requests)?;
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
    memory: Arc<RequestMemory>,
}

impl http_body::Body for Reply {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let polled = Pin::new(&mut self.body).poll_frame(cx);
        polled.map_ok(|frame| frame.map_data(|data| self.memory.unsent(data, false)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
