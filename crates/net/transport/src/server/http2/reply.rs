//! Prepares a response for the connection, in the task of its handler. The task of the connection serves all
//! of its streams on one core, so it polls only long-running bodies, which are idle most of the time.

use super::read_ahead::ReadAhead;
use crate::server::{Body, LongRunning, Response};
use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use http_body::Body as _;
use pintle_flowcontrol::memory::RequestMemory;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

/// Response whose body is cheap to send.
pub(super) struct Reply {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    /// Length of a body that is not empty, if it is known.
    pub(super) content_length: Option<u64>,
    /// Start of the body.
    pub(super) first: Bytes,
    /// What follows `first`.
    pub(super) rest: Option<Body>,
    pub(super) is_long_running: bool,
}

impl Reply {
    /// Takes a whole body at once, and drops it: that writes the audit event and the metrics of its request.
    /// Pieces of other bodies count against `memory`.
    pub(super) fn new(response: Response, memory: Option<&Arc<RequestMemory>>) -> Reply {
        let (head, mut body) = response.into_parts();
        let mut reply = Reply {
            status: head.status,
            headers: head.headers,
            content_length: None,
            first: Bytes::new(),
            rest: None,
            is_long_running: head.extensions.get::<LongRunning>().is_some(),
        };
        if body.is_end_stream() {
            return reply;
        }

        reply.content_length = body.size_hint().exact();
        if reply.is_long_running {
            reply.rest = Some(body);
            return reply;
        }

        // If the body is pending, `ReadAhead` polls it again with a real waker.
        let first = match Pin::new(&mut body).poll_frame(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(None) => return reply,
            Poll::Ready(Some(Ok(frame))) if frame.is_data() && body.is_end_stream() => {
                reply.first = frame.into_data().unwrap_or_default();
                return reply;
            }
            Poll::Ready(frame) => frame,
            Poll::Pending => None,
        };
        reply.rest = Some(Body::streamed(ReadAhead::start(first, body, memory.cloned())));
        reply
    }
}
