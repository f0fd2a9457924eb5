//! Reads request bodies, bounded in size and time.

use super::memory::{reserve_for_bytes, reserve_for_decoding};
use bytes::{Bytes, BytesMut};
use http_body::Body;
use http_body_util::BodyExt;
use pintle_flowcontrol::wait_for_client;
use pintle_meta::Status;
use pintle_transport::{DISCARDED_MAX, Incoming, yield_to_connection};
use tokio::time::Instant;

/// Size limit of a request body, in bytes.
pub(crate) const BODY_MAX: usize = 3 * 1024 * 1024;

/// Reads the whole body.
///
/// # Errors
/// 413 for a body above [`BODY_MAX`], 504 at the deadline, 400 if the connection breaks, 429 if the memory
/// budget has no room for it.
pub(crate) async fn read_body(body: Incoming, deadline: Option<Instant>) -> Result<Bytes, Status> {
    if body.is_end_stream() {
        return Ok(Bytes::new());
    }

    let collected = wait_for_client(collect(body));
    let body = match deadline {
        Some(deadline) => tokio::time::timeout_at(deadline, collected)
            .await
            .map_err(|_| Status::timeout("request did not complete within requested timeout", 0))??,
        None => collected.await?,
    };

    yield_to_connection(body.len()).await;
    Ok(body)
}

async fn collect(mut body: Incoming) -> Result<Bytes, Status> {
    let announced = body.size_hint().lower();
    if announced > (BODY_MAX + DISCARDED_MAX) as u64 {
        return Err(Status::body_too_large(BODY_MAX));
    }

    // A body of one frame is not copied.
    let mut first = Bytes::new();
    let mut all = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| Status::bad_request(error.to_string()))?;
        let Ok(data) = frame.into_data() else { continue };

        let length = first.len() + all.len() + data.len();
        if length > BODY_MAX {
            return Err(Status::body_too_large(BODY_MAX));
        }
        if let Some(memory) = body.memory() {
            reserve_for_bytes(memory, length)?;
        }

        if first.is_empty() && all.is_empty() {
            first = data;
        } else {
            if all.is_empty() {
                all.reserve(usize::try_from(announced).unwrap_or(length).clamp(length, BODY_MAX));
                all.extend_from_slice(&std::mem::take(&mut first));
            }
            all.extend_from_slice(&data);
        }
    }

    let whole = if all.is_empty() { first } else { all.freeze() };
    if let Some(memory) = body.memory() {
        reserve_for_decoding(memory, &whole)?;
    }
    Ok(whole)
}
