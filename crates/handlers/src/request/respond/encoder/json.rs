//! Compact JSON: response bodies with one object, and watch events of one line each.

use bytes::Bytes;

/// Response body with one document.
pub(super) fn with_line_end(document: &[u8]) -> Bytes {
    let mut body = Vec::with_capacity(document.len() + 1);
    body.extend_from_slice(document);
    body.push(b'\n');
    Bytes::from(body)
}

/// Encodes a watch event.
pub(super) fn event(kind: &str, object: &[u8]) -> Bytes {
    let mut line = Vec::with_capacity(object.len() + 40);
    line.extend_from_slice(b"{\"type\":\"");
    line.extend_from_slice(kind.as_bytes());
    line.extend_from_slice(b"\",\"object\":");
    line.extend_from_slice(object);
    line.extend_from_slice(b"}\n");
    Bytes::from(line)
}
