//! HTTP headers from the input of a fuzz target.

use http::{HeaderMap, HeaderName, HeaderValue};

/// Reads a header from each line, and skips the invalid ones.
pub fn parse(bytes: &[u8]) -> HeaderMap {
    let header = |line: &[u8]| {
        let colon = line.iter().position(|byte| *byte == b':')?;
        let name = HeaderName::from_bytes(&line[..colon]).ok()?;
        Some((name, HeaderValue::from_bytes(&line[colon + 1..]).ok()?))
    };
    bytes.split(|byte| *byte == b'\n').filter_map(header).collect()
}
