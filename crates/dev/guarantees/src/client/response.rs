//! Reads the bodies of responses and watches, and turns them into short JSON for the history.

use super::{padding, protobuf};
use crate::connection::Body;
use crate::history::{History, Outcome, WatchEnd};
use bytes::{Buf, Bytes, BytesMut};
use futures_util::StreamExt;
use http::header::CONTENT_TYPE;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::sync::Arc;

/// Largest response or event, in bytes.
const MAX_BODY: usize = 64 << 20;

/// Size of the length before each protobuf event, in bytes.
const LENGTH_PREFIX: usize = 4;

pub(super) async fn read(response: http::Response<Body>) -> Outcome {
    let code = response.status().as_u16();
    let is_protobuf = is_protobuf(&response);
    let mut pieces = response.into_body();
    let mut body = Vec::new();

    while let Some(piece) = pieces.next().await {
        match piece {
            Ok(piece) => body.extend_from_slice(&piece),
            Err(error) => return Outcome::NoResponse(format!("the response was cut off: {error}")),
        }
        if body.len() > MAX_BODY {
            return Outcome::NoResponse(format!("the response has more than {MAX_BODY} bytes"));
        }
    }

    let body = if is_protobuf { converted(protobuf::decode(&body)) } else { shortened(&body) };
    Outcome::Response { code, body }
}

fn is_protobuf(response: &http::Response<Body>) -> bool {
    let content_type = response.headers().get(CONTENT_TYPE);

    content_type.is_some_and(|name| name.as_bytes().starts_with(protobuf::MEDIA_TYPE.as_bytes()))
}

/// An error becomes text that is no JSON, which the checks report.
fn converted(decoded: Result<Value, protobuf::Error>) -> Bytes {
    match decoded {
        Ok(document) => shortened(document.to_string().as_bytes()),
        Err(error) => error.to_string().into(),
    }
}

fn shortened(json: &[u8]) -> Bytes {
    match str::from_utf8(json) {
        Ok(json) => without_managed_fields(&padding::summarize(json)),
        Err(_) => Bytes::copy_from_slice(json),
    }
}

/// Halves the memory of a history. No check reads managed fields, and an update without them keeps them.
fn without_managed_fields(json: &str) -> Bytes {
    // In a JSON string the quotes would be escaped, so this matches only a key.
    const KEY: &str = ",\"managedFields\":";

    let mut rest = json;
    let mut kept = String::with_capacity(json.len());

    while let Some((before, after)) = rest.split_once(KEY) {
        let mut values = serde_json::Deserializer::from_str(after).into_iter::<IgnoredAny>();
        let Some(Ok(_)) = values.next() else { break };

        kept.push_str(before);
        rest = &after[values.byte_offset()..];
    }
    kept.push_str(rest);

    Bytes::copy_from_slice(kept.as_bytes())
}

/// The events of a watch that has started. Dropping it closes the watch.
pub(crate) struct Events {
    history: Arc<History>,
    watch: usize,
    body: Body,
    is_protobuf: bool,
    buffer: BytesMut,
    /// Number of bytes at the start of the buffer that have no line break.
    searched: usize,
}

impl Events {
    pub(super) fn new(history: Arc<History>, watch: usize, response: http::Response<Body>) -> Events {
        let is_protobuf = is_protobuf(&response);

        Events {
            history,
            watch,
            body: response.into_body(),
            is_protobuf,
            buffer: BytesMut::new(),
            searched: 0,
        }
    }

    /// Records and returns the next event; `Null` if it can't be decoded. `None` is the end. It is cancel safe.
    pub(crate) async fn next(&mut self) -> Option<Value> {
        let end = loop {
            let line = if self.is_protobuf { self.take_frame() } else { self.take_line() };
            if let Some(line) = line {
                let event = serde_json::from_slice(&line).unwrap_or_default();

                self.history.add_event(self.watch, line);
                return Some(event);
            }
            if self.buffer.len() > MAX_BODY {
                break WatchEnd::Failed(format!("an event has more than {MAX_BODY} bytes"));
            }

            match self.body.next().await {
                Some(Ok(piece)) => self.buffer.extend_from_slice(&piece),
                Some(Err(error)) => break WatchEnd::Failed(error.to_string()),
                None => break WatchEnd::Ended,
            }
        };

        self.history.end_watch(self.watch, end);
        None
    }

    fn take_line(&mut self) -> Option<Bytes> {
        let Some(found) = self.buffer[self.searched..].iter().position(|byte| *byte == b'\n') else {
            self.searched = self.buffer.len();
            return None;
        };

        let length = std::mem::take(&mut self.searched) + found;
        Some(shortened(&self.buffer.split_to(length + 1)[..length]))
    }

    fn take_frame(&mut self) -> Option<Bytes> {
        let (prefix, rest) = self.buffer.split_first_chunk::<LENGTH_PREFIX>()?;
        let length = u32::from_be_bytes(*prefix) as usize;
        let line = converted(protobuf::decode_event(rest.get(..length)?));

        self.buffer.advance(LENGTH_PREFIX + length);
        Some(line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_managed_fields_are_removed() {
        let list = r#"[{"a":",\"managedFields\":[]","managedFields":[{"f:]":{}}]},{"b":1,"managedFields":[],"c":2}]"#;
        assert_eq!(without_managed_fields(list), r#"[{"a":",\"managedFields\":[]"},{"b":1,"c":2}]"#);

        let cut_off = r#"{"a":1,"managedFields":[{"#;
        assert_eq!(without_managed_fields(cut_off), cut_off);
    }
}
