//! Response body whose pieces count against the memory budget until they are written to the client.

use crate::server::{Body, BodyError};
use bytes::Bytes;
use http_body::{Frame, SizeHint};
use pintle_flowcontrol::memory::RequestMemory;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

struct ChargedBody {
    body: Body,
    memory: Arc<RequestMemory>,
}

/// Body with the same data. Each piece keeps `memory`, also after the body is dropped: hyper queues pieces.
pub(super) fn charged(body: Body, memory: Arc<RequestMemory>) -> Body {
    Body::streamed(ChargedBody { body, memory })
}

impl http_body::Body for ChargedBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let polled = Pin::new(&mut self.body).poll_frame(cx);
        let charge = |data: Bytes| {
            let is_shared = !data.is_unique();
            self.memory.unsent(data, is_shared)
        };
        polled.map_ok(|frame| frame.map_data(charge))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
