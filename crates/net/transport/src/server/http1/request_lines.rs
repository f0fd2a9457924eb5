//! Rewrites the request lines of an HTTP/1.1 connection; all other bytes pass unchanged. Only hyper knows where a body
//! ends, and a body must never be parsed as a request: a request line is expected only while no request is open, no body
//! is unread, and hyper holds no part of the next request. Pipelined requests pass unchanged.

use super::in_flight::InFlightRequests;
use crate::server::request_target::{HEAD_MAX, HEAD_SLACK, URI_MAX, escaped};
use http::HeaderName;
use pintle_sources::Sources;
use std::sync::LazyLock;

/// Header that carries a long target. An empty value marks a request whose headers are too large. The name is random,
/// so that a client can't use it to send a target past a proxy that checks only the request line.
pub(super) static HEADER: LazyLock<HeaderName> = LazyLock::new(|| {
    let name = format!("long-target-{}", Sources.uuid());
    HeaderName::try_from(name).expect("letters, digits and hyphens are a header's name")
});

/// Bytes of the buffers between an upgraded connection and its backend.
const UPGRADED_BYTES: usize = 256 * 1024;

/// Rewriter of the request lines of one connection.
#[derive(Debug)]
pub(super) struct RequestLines {
    requests: InFlightRequests,
    /// Start of an incomplete request line.
    line: Vec<u8>,
    /// Number of requests begun when the last request line was passed on; `None` before the first.
    passed: Option<usize>,
    /// Number of bytes passed on after the headers of that request; `None` before their end.
    after_head: Option<u64>,
    /// The last bytes that were passed on.
    tail: [u8; 3],
    /// Set after a request line that is too long. All later bytes are dropped.
    is_over: bool,
    /// Bytes that have arrived between requests, and the number of requests before them.
    head: usize,
    requests_before_head: usize,
    /// Largest `head` so far. hyper never shrinks its buffer.
    largest_head: usize,
}

impl RequestLines {
    pub(super) fn new(requests: InFlightRequests) -> RequestLines {
        RequestLines {
            requests,
            line: Vec::new(),
            passed: None,
            after_head: None,
            tail: [0; 3],
            is_over: false,
            head: 0,
            requests_before_head: 0,
            largest_head: 0,
        }
    }

    /// Records that `length` bytes have arrived.
    pub(super) fn received(&mut self, length: usize) {
        let begun = self.requests.begun();
        if begun != self.requests_before_head {
            self.requests_before_head = begun;
            self.head = 0;
        }

        if !self.requests.any() {
            self.head = (self.head + length).min(HEAD_MAX);
            self.largest_head = self.largest_head.max(self.head);
        }
    }

    /// Bytes of the buffers for request lines and headers, here and in hyper. They grow by doubling.
    pub(super) fn buffered(&self) -> usize {
        let upgraded = if self.requests.is_upgraded() { UPGRADED_BYTES } else { 0 };
        2 * self.largest_head + upgraded
    }

    /// Consumes `bytes` if they pass unchanged, because no request line is expected.
    pub(super) fn pass(&mut self, bytes: &[u8]) -> bool {
        if self.is_over || self.is_expected() {
            return false;
        }
        self.count(bytes);
        true
    }

    /// Rewrites `bytes`, which start or continue a request line, and appends the result to `out`.
    pub(super) fn rewrite(&mut self, mut bytes: &[u8], out: &mut Vec<u8>) {
        if self.is_over {
            return;
        }

        if self.line.is_empty() {
            // Empty lines may come before a request (RFC 9112, section 2.2).
            let begin = bytes.iter().position(|byte| !b"\r\n".contains(byte)).unwrap_or(bytes.len());
            out.extend_from_slice(&bytes[..begin]);
            bytes = &bytes[begin..];
        }

        let end = bytes.iter().position(|byte| *byte == b'\n');
        let (line, rest) = bytes.split_at(end.map_or(bytes.len(), |end| end + 1));
        self.line.extend_from_slice(line);

        if self.line.len() > HEAD_MAX + HEAD_SLACK {
            self.line = Vec::new();
            self.is_over = true;

            // Placeholder request, which gets a 431 response.
            let placeholder = format!("GET / HTTP/1.1\r\nconnection: close\r\n{}:\r\n\r\n", HEADER.as_str());
            out.extend_from_slice(placeholder.as_bytes());
            return;
        }
        if end.is_none() {
            return;
        }

        let line = std::mem::take(&mut self.line);
        self.passed = Some(self.requests.begun());
        out.extend_from_slice(&rewrite_line(&line).unwrap_or(line));
        out.extend_from_slice(rest);

        self.after_head = None;
        self.tail = *b"\0\0\n";
        self.count(rest);
    }

    /// Returns whether the next byte belongs to a request line.
    fn is_expected(&self) -> bool {
        let Some(passed) = self.passed else { return true };
        let begun = self.requests.begun();
        if begun == passed || !self.requests.is_between() {
            return false;
        }

        // hyper may hold the start of a pipelined request. That does not end with an empty line, or it would have begun.
        self.ends_with_empty_line() || (begun == passed + 1 && self.ends_with_body())
    }

    /// Returns whether nothing follows the body of the last request, except the line end that some clients add.
    fn ends_with_body(&self) -> bool {
        let Some(body) = self.requests.body_length() else { return false };
        self.after_head == Some(body)
            || (self.after_head == body.checked_add(2) && self.tail.ends_with(b"\r\n"))
    }

    fn ends_with_empty_line(&self) -> bool {
        self.tail.ends_with(b"\n\n") || self.tail.ends_with(b"\n\r\n")
    }

    /// Updates `after_head` and `tail` with bytes that are passed on.
    fn count(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let line_end = if self.after_head.is_none() { memchr::memchr(b'\n', bytes) } else { None };
            let (piece, rest) = bytes.split_at(line_end.map_or(bytes.len(), |end| end + 1));
            bytes = rest;

            for byte in &piece[piece.len().saturating_sub(self.tail.len())..] {
                self.tail = [self.tail[1], self.tail[2], *byte];
            }

            if let Some(after_head) = &mut self.after_head {
                *after_head += piece.len() as u64;
            } else if self.ends_with_empty_line() {
                self.after_head = Some(0);
            }
        }
    }
}

/// Rewrites a request line whose target `http::Uri` can't hold: escapes the target, or moves a longer one to a header.
/// Returns `None` if the line needs no change.
fn rewrite_line(line: &[u8]) -> Option<Vec<u8>> {
    let mut words = line.splitn(3, |byte| *byte == b' ');
    let method = words.next()?;
    let target = words.next()?;
    let version = words.next()?;

    let new = escaped(target);
    let is_long = new.len() > URI_MAX;
    if !target.starts_with(b"/") || (new.len() == target.len() && !is_long) {
        return None;
    }

    Some(if is_long {
        [method, b" / ", version, HEADER.as_str().as_bytes(), b": ", &new, b"\r\n"].concat()
    } else {
        [method, b" ", &new, b" ", version].concat()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewritten(lines: &mut RequestLines, pieces: &[&str]) -> String {
        let mut out = Vec::new();
        for piece in pieces {
            if lines.pass(piece.as_bytes()) {
                out.extend_from_slice(piece.as_bytes());
            } else {
                lines.rewrite(piece.as_bytes(), &mut out);
            }
        }
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn request_lines_are_rewritten_only_between_requests() {
        let requests = InFlightRequests::new();
        let mut lines = RequestLines::new(requests.clone());
        let head = rewritten(&mut lines, &["\r\nPOST /a?b", "=<c HTTP/1.1\r\nhost: x\r\n", "\r\n"]);
        assert_eq!(head, "\r\nPOST /a?b=%3Cc HTTP/1.1\r\nhost: x\r\n\r\n");

        let request = requests.begin(false, None);
        let body = "GET /<body> HTTP/1.1\r\n";
        requests.set_body_length(body.len() as u64);
        assert_eq!(rewritten(&mut lines, &[body]), body);
        drop(request);

        assert_eq!(rewritten(&mut lines, &["GET /<next> HTTP/1.1\r\n"]), "GET /%3Cnext%3E HTTP/1.1\r\n");
        drop(requests.begin(true, None));

        assert_eq!(rewritten(&mut lines, &[body]), body, "unread body");
    }

    #[test]
    fn rest_of_a_pipelined_request_is_not_a_request_line() {
        let requests = InFlightRequests::new();
        let mut lines = RequestLines::new(requests.clone());
        rewritten(&mut lines, &["GET / HTTP/1.1\r\n\r\nPOST / HTTP/1.1\r\ncontent-length: 8\r\n"]);
        drop(requests.begin(false, None));
        assert_eq!(rewritten(&mut lines, &["\r\na /< b\r\n"]), "\r\na /< b\r\n");
    }

    #[test]
    fn line_end_after_a_body_is_not_a_pipelined_request() {
        let requests = InFlightRequests::new();
        let mut lines = RequestLines::new(requests.clone());
        rewritten(&mut lines, &["POST / HTTP/1.1\r\ncontent-length: 2\r\n\r\n{}\r\n"]);
        drop(requests.begin(false, None));
        requests.set_body_length(2);
        assert_eq!(rewritten(&mut lines, &["GET /< HTTP/1.1\r\n"]), "GET /%3C HTTP/1.1\r\n");
    }

    #[test]
    fn long_target_moves_to_a_header() {
        let target = format!("/api/v1/nodes?labelSelector={}", "x".repeat(URI_MAX));
        let mut lines = RequestLines::new(InFlightRequests::new());
        let (first, second) = target.split_at(1000);
        let head = rewritten(&mut lines, &["GET ", first, second, " HTTP/1.1\r\nhost: x\r\n\r\n"]);
        assert_eq!(head, format!("GET / HTTP/1.1\r\n{}: {target}\r\nhost: x\r\n\r\n", HEADER.as_str()));
    }

    #[test]
    fn buffered_request_line_is_bounded() {
        let mut lines = RequestLines::new(InFlightRequests::new());
        let piece = "x".repeat(64 * 1024);
        assert_eq!(rewritten(&mut lines, &[piece.as_str(); 16]), "");
        let rejected = rewritten(&mut lines, &[piece.as_str(), " HTTP/1.1\r\n\r\n"]);
        assert_eq!(rejected, format!("GET / HTTP/1.1\r\nconnection: close\r\n{}:\r\n\r\n", HEADER.as_str()));

        let mut lines = RequestLines::new(InFlightRequests::new());
        let empty = "\r\n".repeat(1_000_000);
        assert!(rewritten(&mut lines, &[&empty]) == empty, "empty lines pass without limit");
    }
}
