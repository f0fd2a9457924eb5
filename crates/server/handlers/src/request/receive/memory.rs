//! Estimates of the memory that a request needs, and their reservation in the budget
//! (docs/operations/flow-control.md#memory).
//!
//! A reservation may fail only while the request has stored nothing: 429 tells the client to send it again.
//!
//! If requests arrive faster than they are authenticated, and exceed the budget by half of the margin, a
//! heavy connection gets 429 at once. That response has no headers of flow control, and is not audited.

use bytes::Bytes;
use http::request::Parts;
use http::{Method, header};
use http_body::{Body as _, Frame, SizeHint};
use pintle_context::{Received, RequestInfo};
use pintle_flowcontrol::memory::{NoMemory, Part, RequestMemory};
use pintle_meta::{Status, Value};
use pintle_transport::{Body, BodyError, ProxiedResponse, Response};
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};

/// Health checks. They are never rejected, and stay in the account of their connection.
const HEALTH_CHECKS: [&str; 3] = ["/livez", "/readyz", "/healthz"];
/// Copies of an object that a write keeps at once: as received, decoded, in a review for a webhook, encoded
/// for storage, and in the response.
const COPIES: usize = 6;
/// Bytes that a value of a decoded object takes besides its text, with its copies and its managed fields.
const VALUE_BYTES: usize = 128;
/// Length up to which the values of an object are not counted, in bytes.
const SMALL_OBJECT: usize = 4 * 1024;
/// Bytes of an encoded small object for each of its values.
const SMALL_OBJECT_BYTES_PER_VALUE: usize = 8;
/// Bytes whose values are counted together. Their number fits in a `u8`.
const COUNTED_AT_ONCE: usize = 128;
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

/// Moves the request to the account of its flow, with what is known of its needs before it runs.
///
/// # Errors
/// 429 if the budget has no room for that flow.
pub(crate) fn reserve_memory(received: &Received) -> Result<(), Status> {
    let Some(memory) = received.body.memory() else { return Ok(()) };
    let Some(flow) = received.usage.flow.get() else { return Ok(()) };
    let info = &received.info;
    if is_health_check(&info.path) {
        return Ok(());
    }

    memory.report_to(&received.usage);
    let is_streamed = info.verb == "list" || (info.is_long_running() && info.verb != "watch");
    let admitted = if is_streamed {
        memory.admit(flow, Part::Response, STREAM_BYTES)
    } else {
        let announced = received.body.size_hint().lower().min(super::BODY_MAX as u64) as usize;
        memory.admit(flow, Part::Body, memory.reserved(Part::Body).max(COPIES * announced))
    };
    admitted.map_err(too_many_requests)
}

/// Reserves memory for a body of which `length` bytes have arrived.
pub(super) fn reserve_for_bytes(memory: &RequestMemory, length: usize) -> Result<(), Status> {
    memory.try_reserve(Part::Body, COPIES * length).map_err(too_many_requests)
}

/// Reserves memory for the decoding of a whole body.
pub(super) fn reserve_for_decoding(memory: &RequestMemory, body: &[u8]) -> Result<(), Status> {
    memory.try_reserve(Part::Body, decoded_size(body)).map_err(too_many_requests)
}

/// Reserves memory for a stored object that a write is about to decode: a small patch can be for a large
/// object.
///
/// # Errors
/// 429 if there is no room for the first object of an update, patch or delete.
pub(crate) fn reserve_for_object(head: &Parts, info: &RequestInfo, stored: &[u8]) -> Result<(), Status> {
    let Some(memory) = memory_of(head) else { return Ok(()) };
    let bytes = decoded_size(stored);
    let reserved = memory.reserved(Part::Objects);

    let has_stored_nothing = reserved == 0 && matches!(info.verb.as_str(), "update" | "patch" | "delete");
    if has_stored_nothing {
        return memory.try_reserve(Part::Objects, bytes).map_err(too_many_requests);
    }

    memory.set(Part::Objects, bytes.max(reserved));
    Ok(())
}

/// Reserves memory for stored values of this size, which a read decodes one by one and copies to its response.
///
/// # Errors
/// 429 if there is no room for them.
pub(crate) fn reserve_for_values(head: &Parts, bytes: usize) -> Result<(), Status> {
    let Some(memory) = memory_of(head) else { return Ok(()) };
    memory.try_reserve(Part::Objects, 3 * bytes).map_err(too_many_requests)
}

/// Reserves memory for the document that a write is about to admit. YAML aliases, copies in a JSON patch and
/// the defaults of a CRD can make it a hundred times as large as the body.
///
/// # Errors
/// 429 if there is no room for it.
pub(crate) fn reserve_for_document(head: &Parts, document: &Value) -> Result<(), Status> {
    let Some(memory) = memory_of(head) else { return Ok(()) };
    let bytes = document_size(document).saturating_sub(memory.reserved(Part::Objects));
    memory.try_reserve(Part::Body, bytes).map_err(too_many_requests)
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
    let bytes = gzip + if is_whole { length } else { list_buffers(length) };
    if head.method == Method::GET && !is_health_check(head.uri.path()) {
        memory.try_reserve(Part::Response, bytes).map_err(too_many_requests)?;
    }
    memory.set(Part::Response, bytes);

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
    memory.try_reserve(Part::Response, 2 * length).map_err(too_many_requests)
}

fn is_health_check(path: &str) -> bool {
    let is_below =
        |check| path.strip_prefix(check).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    HEALTH_CHECKS.into_iter().any(is_below)
}

fn too_many_requests(_: NoMemory) -> Status {
    Status::too_many_requests("Too many requests, please try again later.", 1)
}

/// Memory for the work on an encoded object, in bytes. A megabyte may be one string or half a million values,
/// so the bytes that can begin a value are counted: punctuation in JSON and YAML, tags and lengths in
/// protobuf.
fn decoded_size(encoded: &[u8]) -> usize {
    let values = if encoded.len() <= SMALL_OBJECT {
        encoded.len() / SMALL_OBJECT_BYTES_PER_VALUE
    } else {
        encoded.chunks(COUNTED_AT_ONCE).map(count_value_starts).sum()
    };
    COPIES * encoded.len() + VALUE_BYTES * values
}

fn count_value_starts(chunk: &[u8]) -> usize {
    // Without branches, so that the compiler uses vector instructions.
    let is_start =
        |byte: u8| (byte < b' ') | (byte == b',') | (byte == b':') | (byte == b'[') | (byte == b'{');
    let count: u8 = chunk.iter().map(|byte| u8::from(is_start(*byte))).sum();
    count.into()
}

/// Like [`decoded_size`], for an object that is decoded.
fn document_size(value: &Value) -> usize {
    let contents = match value {
        Value::String(text) | Value::Number(text) => COPIES * text.len(),
        Value::Lossy(lossy) => COPIES * lossy.text().len(),
        Value::List(items) => items.iter().map(document_size).sum(),
        Value::Map(members) if let Some(json) = members.as_json().or(members.raw_json()) => {
            decoded_size(json)
        }
        Value::Map(members) => {
            members.iter().map(|(name, member)| COPIES * name.len() + document_size(member)).sum()
        }
        Value::Null | Value::Bool(_) | Value::Int(_) | Value::Float(_) => 0,
    };
    VALUE_BYTES + contents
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
            if let Err(error) = self.memory.grow_response(self.gzip + list_buffers(piece)) {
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
    fn many_small_values_cost_more_than_one_string() {
        const LENGTH: usize = 30_000;
        assert_eq!(decoded_size(&[b'x'; LENGTH]), COPIES * LENGTH);
        for value in [&b"{},"[..], b"0,", b"- a\n", b"\x12\x00"] {
            assert!(decoded_size(&value.repeat(LENGTH / value.len())) > 32 * LENGTH, "{value:?}");
        }
    }

    #[test]
    fn only_health_checks_are_exempt() {
        assert!(["/livez", "/livez/ping", "/readyz", "/healthz/etcd"].into_iter().all(is_health_check));
        assert!(!["/livezx", "/api/v1/pods", "/metrics"].into_iter().any(is_health_check));
    }
}
