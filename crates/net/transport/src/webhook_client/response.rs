//! Responses of webhooks, read as client-go reads them.

use super::WebhookError;
use crate::http_client::UnreadableBody;
use bytes::Bytes;
use http::header::{CONTENT_TYPE, RETRY_AFTER};
use http::response::Parts;
use pintle_meta::value::parse;
use pintle_meta::{Status, Value};
use pintle_schema::yaml;
use std::time::Duration;

/// Maximum length of a server's text in an error, in characters.
const TEXT_MAX: usize = 1024;

/// The body of a successful response.
///
/// Upstream: rest.Request.transformResponse
pub(super) fn successful(head: &Parts, body: Result<Bytes, UnreadableBody>) -> Result<Bytes, WebhookError> {
    if (200..=206).contains(&head.status.as_u16()) {
        return body.map_err(|error| match error {
            UnreadableBody::TooLarge(limit) => WebhookError::TooLarge { limit },
            UnreadableBody::Damaged(_) => WebhookError::Invalid(error.to_string()),
        });
    }

    let body = body.unwrap_or_default();
    Err(WebhookError::Rejected {
        code: head.status,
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

    let is_text =
        head.headers.get(CONTENT_TYPE).is_none_or(|media_type| media_type.as_bytes().starts_with(b"text/"));
    let text: String = String::from_utf8_lossy(body).trim().chars().take(TEXT_MAX).collect();
    Status::of_response(head.status.as_u16(), if is_text { &text } else { "unknown" }).message
}

/// Message of a Status, or the beginning of another text.
fn text_of(body: &[u8]) -> String {
    let status = parse(body).unwrap_or_default();
    let text = match status.text_at(&["message"]) {
        "" => String::from_utf8_lossy(body).trim().to_owned(),
        message => message.to_owned(),
    };
    text.chars().take(TEXT_MAX).collect()
}
