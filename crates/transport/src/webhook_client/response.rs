//! Responses of webhooks, read as client-go reads them.

use super::WebhookError;
use crate::server::innermost_error;
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE, RETRY_AFTER};
use http::response::Parts;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::Incoming;
use pintle_meta::value::parse;
use pintle_meta::{Status, Value};
use pintle_schema::yaml;
use std::io::Read;
use std::time::Duration;

/// Maximum length of a server's text in an error, in characters.
const TEXT_MAX: usize = 1024;

/// The body of a successful response, which may have `limit` bytes.
///
/// Upstream: rest.Request.transformResponse
pub(super) async fn read(head: &Parts, body: Incoming, limit: usize) -> Result<Bytes, WebhookError> {
    let body = collect(head, body, limit).await;
    if (200..=206).contains(&head.status.as_u16()) {
        return body;
    }

    let body = body.unwrap_or_default();
    Err(WebhookError::Rejected {
        code: head.status,
        text: text_of(&body),
        retry_after: retry_after(head),
        reported: reported(head, &body),
    })
}

/// The document in a body of JSON or YAML; null if it is empty.
pub(super) fn document(body: &[u8]) -> Result<Value, WebhookError> {
    let body_start = body.trim_ascii_start();
    if body_start.is_empty() {
        return Ok(Value::Null);
    }
    if !body_start.starts_with(b"{")
        && let Ok(parsed) = yaml::parse(body)
        && parsed.value.as_map().is_some()
    {
        return Ok(parsed.value);
    }
    parse(body).map_err(|error| WebhookError::Invalid(error.to_string()))
}

async fn collect(head: &Parts, body: Incoming, limit: usize) -> Result<Bytes, WebhookError> {
    let body = match Limited::new(body, limit).collect().await {
        Ok(collected) => collected.to_bytes(),
        Err(error) if error.is::<LengthLimitError>() => return Err(WebhookError::TooLarge { limit }),
        Err(error) => return Err(WebhookError::Invalid(innermost_error(&*error))),
    };

    // Go's client always accepts gzip, so some servers send it unasked.
    let encoding = head.headers.get(CONTENT_ENCODING);
    if !encoding.is_some_and(|encoding| encoding.as_bytes().eq_ignore_ascii_case(b"gzip")) {
        return Ok(body);
    }
    let mut plain = Vec::new();
    let mut decoder = MultiGzDecoder::new(&body[..]).take(limit as u64 + 1);
    decoder.read_to_end(&mut plain).map_err(|error| WebhookError::Invalid(error.to_string()))?;
    if plain.len() > limit {
        return Err(WebhookError::TooLarge { limit });
    }
    Ok(plain.into())
}

/// Upstream: rest.retryAfterSeconds
fn retry_after(head: &Parts) -> Option<Duration> {
    let seconds: i64 = head.headers.get(RETRY_AFTER)?.to_str().ok()?.parse().ok()?;
    Some(Duration::from_secs(seconds.max(0).unsigned_abs()))
}

/// Upstream: rest.Request.newUnstructuredResponseError, rest.Result.Error
fn reported(head: &Parts, body: &[u8]) -> String {
    let is_failure =
        |status: &Value| status.text_at(&["kind"]) == "Status" && status.text_at(&["status"]) == "Failure";
    if parse(body).is_ok_and(|status| is_failure(&status)) {
        return text_of(body);
    }
    let is_text = head.headers.get(CONTENT_TYPE).is_none_or(|ty| ty.as_bytes().starts_with(b"text/"));
    let text: String = String::from_utf8_lossy(body).trim().chars().take(TEXT_MAX).collect();
    Status::of_response(head.status.as_u16(), if is_text { &text } else { "unknown" }).message
}

/// Message of a Status, or the beginning of another text.
fn text_of(body: &[u8]) -> String {
    let message = parse(body).ok().map(|status| status.text_at(&["message"]).to_owned());
    let text = message.filter(|text| !text.is_empty());
    let text = text.unwrap_or_else(|| String::from_utf8_lossy(body).trim().to_owned());
    text.chars().take(TEXT_MAX).collect()
}
