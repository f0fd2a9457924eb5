//! Compact JSON: response bodies with one object, and watch events of one line each.

use bytes::Bytes;

/// End of a response body with one document.
pub(super) const LINE_END: &[u8] = b"\n";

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
