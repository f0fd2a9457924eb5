//! Reads the bodies of responses and watches.

use crate::connection::Body;
use crate::history::{History, Outcome, WatchEnd};
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::sync::Arc;

/// Largest response or event, in bytes.
const MAX_BODY: usize = 16 << 20;

pub(super) async fn read(response: http::Response<Body>) -> Outcome {
    let code = response.status().as_u16();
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
    Outcome::Response { code, body: without_managed_fields(&body) }
}

/// Halves the memory of a history. No check reads managed fields, and an update without them keeps them.
fn without_managed_fields(json: &[u8]) -> Bytes {
    // In a JSON string the quotes would be escaped, so this matches only a key.
    const KEY: &str = ",\"managedFields\":";

    let Ok(mut rest) = str::from_utf8(json) else { return Bytes::copy_from_slice(json) };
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
    buffer: BytesMut,
}

impl Events {
    pub(super) fn new(history: Arc<History>, watch: usize, body: Body) -> Events {
        Events { history, watch, body, buffer: BytesMut::new() }
    }

    /// Records and returns the next event; `Null` if it is not JSON. `None` is the end. It is cancel safe.
    pub(crate) async fn next(&mut self) -> Option<Value> {
        let end = loop {
            if let Some(length) = self.buffer.iter().position(|byte| *byte == b'\n') {
                let line = without_managed_fields(&self.buffer.split_to(length + 1)[..length]);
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
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_managed_fields_are_removed() {
        let list = br#"[{"a":",\"managedFields\":[]","managedFields":[{"f:]":{}}]},{"b":1,"managedFields":[],"c":2}]"#;
        assert_eq!(without_managed_fields(list), r#"[{"a":",\"managedFields\":[]"},{"b":1,"c":2}]"#);

        let cut_off = r#"{"a":1,"managedFields":[{"#;
        assert_eq!(without_managed_fields(cut_off.as_bytes()), cut_off);
    }
}
