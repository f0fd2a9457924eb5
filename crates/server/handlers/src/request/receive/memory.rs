//! Reservations of the memory that a request needs in the budget
//! (docs/operations/flow-control.md#memory).
//!
//! A reservation may fail only while the request has stored nothing, because its handler then starts again when there
//! is room. If the wait is over, 429 tells the client to send the request again.
//!
//! If requests arrive faster than they are authenticated, and exceed the budget by half of the margin, a
//! heavy connection gets 429 at once. That response has no headers of flow control, and is not audited.

use crate::server::Server;
use bytes::Bytes;
use http::request::Parts;
use http::{Method, header};
use http_body::{Body as _, Frame, SizeHint};
use pintle_context::{Received, RequestInfo};
use pintle_flowcontrol::memory::{MemoryWait, NoMemory, Part, RequestMemory};
use pintle_meta::{Status, Value};
use pintle_resources::no_memory_status;
use pintle_resources::work_size::{self, COPIES};
use pintle_transport::response::whole;
use pintle_transport::{Body, BodyError, ProxiedResponse, Response};
use std::ops::Range;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use tokio::time::Instant;

/// Health checks. They are never rejected, and stay in the account of their connection.
const HEALTH_CHECKS: [&str; 3] = ["/livez", "/readyz", "/healthz"];
const FAILED_RESERVATIONS: &str = "x-pintle-failed-reservations";
/// Length up to which a response is neither streamed nor compressed, in bytes.
const SMALL_RESPONSE: usize = 128 * 1024;
/// Length up to which the charge of its connection covers a WebSocket message, in bytes.
const SMALL_MESSAGE: usize = 16 * 1024;
/// Bytes of the buffers of a list, and of a stream from another server.
const STREAM_BYTES: usize = 256 * 1024;
/// Bytes of the state of gzip.
const GZIP_BYTES: usize = 384 * 1024;

/// Extension of a request's head. It is weak, because a head may be kept after the request has ended.
#[derive(Clone, Debug)]
pub(super) struct MemoryOfRequest(pub(super) Weak<RequestMemory>);

/// `None` for requests of the server itself.
pub(crate) fn memory_of(head: &Parts) -> Option<Arc<RequestMemory>> {
    head.extensions.get::<MemoryOfRequest>()?.0.upgrade()
}

/// Moves the request to the account of its flow, with what is known of its needs before it runs. This wait for memory,
/// and all later ones of its handler, end at `deadline`.
///
/// # Errors
/// If the budget has no room for that flow in time.
pub(crate) async fn reserve_memory(
    server: &Server,
    received: &Received,
    deadline: Instant,
) -> Result<(), NoMemory> {
    let Some(memory) = received.body.memory() else { return Ok(()) };
    let Some(flow) = received.usage.flow.get() else { return Ok(()) };
    let info = &received.info;
    if is_health_check(&info.path) {
        return Ok(());
    }

    pintle_retry::note_activity();
    let usage = Arc::clone(&received.usage);
    let injected_failures =
        if server.config.faults.is_some() { injected_failures(&received.head) } else { 0..0 };
    memory.set_wait(MemoryWait { usage, arrived: received.measured.arrived, deadline, injected_failures });

    let is_streamed = info.verb == "list" || (info.is_long_running() && info.verb != "watch");
    let (part, bytes) = if is_streamed {
        (Part::Response, STREAM_BYTES)
    } else {
        let announced = received.body.size_hint().lower().min(super::BODY_MAX as u64) as usize;
        (Part::Body, memory.reserved(Part::Body).max(COPIES * announced))
    };
    memory.admit_in_turn(flow, part, bytes).await
}

/// The reservations that a test wants to fail, from a header such as `2..3`. Only a server with API faults reads it.
fn injected_failures(head: &Parts) -> Range<u32> {
    let parse = || {
        let (first, end) = head.headers.get(FAILED_RESERVATIONS)?.to_str().ok()?.split_once("..")?;
        Some(first.parse().ok()?..end.parse().ok()?)
    };
    parse().unwrap_or(0..0)
}

/// Reserves memory for a body of which `length` bytes have arrived.
pub(super) async fn reserve_for_bytes(memory: &RequestMemory, length: usize) -> Result<(), Status> {
    memory.reserve(Part::Body, COPIES * length).await.map_err(no_memory_status)
}

/// Reserves memory for the decoding of a whole body.
pub(super) fn reserve_for_decoding(memory: &RequestMemory, body: &[u8]) -> Result<(), Status> {
    memory.try_reserve(Part::Body, work_size::of_encoded(body)).map_err(no_memory_status)
}

/// Waits for the memory of a response that is made while it is sent, and for `work_bytes` before it begins.
///
/// # Errors
/// 429 if the wait is over.
pub(crate) async fn reserve_for_stream(head: &Parts, work_bytes: usize) -> Result<(), Status> {
    let Some(memory) = memory_of(head) else { return Ok(()) };
    memory.reserve(Part::Response, STREAM_BYTES + work_bytes).await.map_err(no_memory_status)
}

/// Waits for the memory that a list needs to send a stored object of this size.
///
/// # Errors
/// 429 if the wait is over.
pub(crate) async fn reserve_for_item(memory: &RequestMemory, size: usize) -> Result<(), Status> {
    if size <= SMALL_RESPONSE {
        return Ok(());
    }
    memory.reserve(Part::Response, GZIP_BYTES + list_buffers(size)).await.map_err(no_memory_status)
}

/// Whether this is an update, patch or delete that has not read its object yet, and so may still be rejected.
pub(crate) fn has_stored_nothing(head: &Parts, info: &RequestInfo) -> bool {
    matches!(info.verb.as_str(), "update" | "patch" | "delete")
        && memory_of(head).is_some_and(|memory| memory.reserved(Part::Objects) == 0)
}

/// Raises the reservation for the stored object of a request to `bytes`: a small patch can be for a large object.
///
/// # Errors
/// 429 if there is no room, and the request `may_be_rejected`.
pub(crate) fn reserve_for_object(head: &Parts, bytes: usize, may_be_rejected: bool) -> Result<(), Status> {
    let Some(memory) = memory_of(head) else { return Ok(()) };
    if may_be_rejected {
        return memory.try_reserve(Part::Objects, bytes).map_err(no_memory_status);
    }

    memory.set(Part::Objects, bytes.max(memory.reserved(Part::Objects)));
    Ok(())
}

/// Reserves memory for stored values of this size, which a read decodes one by one and copies to its response.
///
/// # Errors
/// 429 if there is no room for them.
pub(crate) fn reserve_for_values(head: &Parts, bytes: usize) -> Result<(), Status> {
    let Some(memory) = memory_of(head) else { return Ok(()) };
    memory.try_reserve(Part::Objects, 3 * bytes).map_err(no_memory_status)
}

/// Reserves memory for the document that a write is about to admit. YAML aliases, copies in a JSON patch and
/// the defaults of a CRD can make it a hundred times as large as the body.
///
/// # Errors
/// 429 if there is no room for it.
pub(crate) fn reserve_for_document(head: &Parts, document: &Value) -> Result<(), Status> {
    let Some(memory) = memory_of(head) else { return Ok(()) };
    let bytes = work_size::of_document(document).saturating_sub(memory.reserved(Part::Objects));
    memory.try_reserve(Part::Body, bytes).map_err(no_memory_status)
}

/// Reserves the memory that a response keeps while its client reads it. It is not compressed yet.
///
/// # Errors
/// 429 if there is no room for a large response to a GET.
pub(crate) fn reserve_for_response(head: &Parts, response: Response) -> Result<Response, Status> {
    let Some(memory) = memory_of(head) else { return Ok(response) };
    if response.extensions().get::<ProxiedResponse>().is_some() {
        memory.set(Part::Response, STREAM_BYTES);
        return Ok(response);
    }

    let size = response.body().size_hint();
    let length = usize::try_from(size.lower()).unwrap_or_default();
    let is_whole = size.exact().is_some();
    if length <= SMALL_RESPONSE {
        if is_whole {
            memory.set(Part::Response, 0);
        }
        return Ok(response);
    }

    let gzip = if head.headers.contains_key(header::ACCEPT_ENCODING) { GZIP_BYTES } else { 0 };
    // Many responses can have the same bytes of a cache. The one that holds them longest pays for them.
    let shared = response.body().as_whole().filter(|whole| !whole.is_unique()).cloned();
    let bytes = match &shared {
        Some(_) => gzip,
        None if is_whole => gzip + length,
        None => gzip + list_buffers(length),
    };
    if head.method == Method::GET && !is_health_check(head.uri.path()) {
        memory.try_reserve(Part::Response, bytes).map_err(no_memory_status)?;
    }
    memory.set(Part::Response, bytes);

    if let Some(shared) = shared {
        return Ok(response.map(|_| whole(memory.unsent_event(shared))));
    }
    if is_whole {
        return Ok(response);
    }
    Ok(response.map(|body| Body::streamed(StreamedList { body, memory, gzip, largest_piece: length })))
}

/// Reserves memory for a WebSocket message. The library copies it into a buffer that grows by doubling, and
/// never shrinks.
///
/// # Errors
/// 429 if there is no room for a message that is larger than all before.
pub(crate) fn reserve_for_message(memory: &RequestMemory, length: usize) -> Result<(), Status> {
    if length <= SMALL_MESSAGE {
        return Ok(());
    }
    memory.try_reserve(Part::Response, 2 * length).map_err(no_memory_status)
}

fn is_health_check(path: &str) -> bool {
    let is_below =
        |check| path.strip_prefix(check).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    HEALTH_CHECKS.into_iter().any(is_below)
}

/// A piece grows by doubling, and the previous one may still wait for the client.
fn list_buffers(largest_piece: usize) -> usize {
    2 * largest_piece
}

/// Body of a long list, whose reservation grows if later objects are larger than the first. The lower bound
/// of its size is that of its largest piece.
struct StreamedList {
    body: Body,
    memory: Arc<RequestMemory>,
    gzip: usize,
    largest_piece: usize,
}

impl http_body::Body for StreamedList {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let polled = Pin::new(&mut self.body).poll_frame(cx);
        let piece = usize::try_from(self.body.size_hint().lower()).unwrap_or_default();
        if piece > self.largest_piece {
            self.largest_piece = piece;
            if let Err(error) = self.memory.grow(Part::Response, self.gzip + list_buffers(piece)) {
                return Poll::Ready(Some(Err(BodyError(error.to_string()))));
            }
        }
        polled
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
    fn only_health_checks_are_exempt() {
        assert!(["/livez", "/livez/ping", "/readyz", "/healthz/etcd"].into_iter().all(is_health_check));
        assert!(!["/livezx", "/api/v1/pods", "/metrics"].into_iter().any(is_health_check));
    }
}
