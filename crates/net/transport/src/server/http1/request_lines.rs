//! Rewrites the request lines of an HTTP/1.1 connection, and takes out the [`ExcessHeaders`]; all other bytes pass unchanged.
//! Only hyper knows where a body ends, and a body must never be parsed as a request: a request line is expected only while
//! no request is open, no body is unread, and hyper holds no part of the next request. Pipelined requests pass unchanged.

use super::excess_headers::{ExcessHeaders, PASSED_LINES};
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

/// Maximum number of header lines. Over HTTP/2, where each counts as at least 32 bytes, no more fit into a head. A parsed
/// header takes many times the memory of a short line.
const HEADER_LINES_MAX: usize = HEAD_MAX / 32;

/// Rewriter of the request lines of one connection.
#[derive(Debug)]
pub(super) struct RequestLines {
    requests: InFlightRequests,
    /// Start of an incomplete request line, or of a header line that may bypass hyper.
    line: Vec<u8>,
    /// Number of whole lines after the last request line, up to the end of its head.
    header_lines: usize,
    excess: ExcessHeaders,
    /// Number of requests begun when the last request line was passed on; `None` before the first.
    passed: Option<usize>,
    /// Number of bytes passed on after the headers of that request; `None` before their end.
    after_head: Option<u64>,
    /// The last bytes that were passed on.
    tail: [u8; 3],
    /// Set after a head that is too large. All later bytes are dropped.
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
            header_lines: 0,
            excess: ExcessHeaders::default(),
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

    /// Consumes `bytes` if they pass unchanged, because they don't begin within a head.
    pub(super) fn pass(&mut self, bytes: &[u8]) -> bool {
        if self.is_over || self.is_in_headers() || self.is_expected() {
            return false;
        }
        self.count(bytes);
        true
    }

    /// Rewrites `bytes`, which start or continue a head, and appends the result to `out`.
    pub(super) fn rewrite(&mut self, mut bytes: &[u8], out: &mut Vec<u8>) {
        if self.is_over {
            return;
        }

        out.reserve(bytes.len());
        if !self.is_in_headers() {
            bytes = self.request_line(bytes, out);
        }
        while !bytes.is_empty() && !self.is_over {
            let (piece, rest) = if self.is_in_headers() { split_line(bytes) } else { (bytes, &[][..]) };
            bytes = rest;

            if self.is_in_headers() && self.header_lines >= PASSED_LINES {
                self.late_header_line(piece, out);
            } else {
                out.extend_from_slice(piece);
                self.count(piece);
            }
        }
    }

    /// Consumes `bytes` up to the end of the request line, and returns the rest.
    fn request_line<'a>(&mut self, mut bytes: &'a [u8], out: &mut Vec<u8>) -> &'a [u8] {
        if self.line.is_empty() {
            // Empty lines may come before a request (RFC 9112, section 2.2).
            let begin = bytes.iter().position(|byte| !b"\r\n".contains(byte)).unwrap_or(bytes.len());
            out.extend_from_slice(&bytes[..begin]);
            bytes = &bytes[begin..];
        }

        let (piece, rest) = split_line(bytes);
        self.line.extend_from_slice(piece);

        if self.line.len() > HEAD_MAX + HEAD_SLACK {
            // A placeholder, to which the response belongs.
            out.extend_from_slice(b"GET / HTTP/1.1\r\n");
            self.end_as_too_large(out);
        } else if piece.ends_with(b"\n") {
            let line = std::mem::take(&mut self.line);
            out.extend_from_slice(&rewrite_line(&line).unwrap_or(line));

            self.passed = Some(self.requests.begun());
            self.header_lines = 0;
            self.after_head = None;
            self.tail = *b"\0\0\n";
        }
        rest
    }

    /// Consumes a part of a line after the first [`PASSED_LINES`].
    fn late_header_line(&mut self, piece: &[u8], out: &mut Vec<u8>) {
        self.line.extend_from_slice(piece);
        if self.line.len() + self.excess.bytes() > HEAD_MAX + HEAD_SLACK
            || self.header_lines > HEADER_LINES_MAX
        {
            self.end_as_too_large(out);
            return;
        }
        if !piece.ends_with(b"\n") {
            return;
        }

        let line = std::mem::take(&mut self.line);
        if self.excess.try_add(&line) {
            self.header_lines += 1;
            return;
        }

        out.extend_from_slice(&line);
        self.count(&line);
        if !self.is_in_headers() {
            self.requests.set_excess_headers(std::mem::take(&mut self.excess));
        }
    }

    /// Ends the head so that its request gets 431, and is the last.
    fn end_as_too_large(&mut self, out: &mut Vec<u8>) {
        self.line = Vec::new();
        self.excess = ExcessHeaders::default();
        self.is_over = true;
        out.extend_from_slice(format!("connection: close\r\n{}:\r\n\r\n", HEADER.as_str()).as_bytes());
    }

    /// Returns whether the next byte belongs to the headers after the last request line, or to their end.
    fn is_in_headers(&self) -> bool {
        self.passed.is_some() && self.after_head.is_none()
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

    /// Records bytes that are passed on. Within a head, they have one line at most.
    fn count(&mut self, bytes: &[u8]) {
        for byte in &bytes[bytes.len().saturating_sub(self.tail.len())..] {
            self.tail = [self.tail[1], self.tail[2], *byte];
        }

        if let Some(after_head) = &mut self.after_head {
            *after_head += bytes.len() as u64;
        } else if self.ends_with_empty_line() {
            self.after_head = Some(0);
        } else if bytes.ends_with(b"\n") {
            self.header_lines += 1;
        }
    }
}

/// Splits `bytes` after the end of their first line, or at their end.
fn split_line(bytes: &[u8]) -> (&[u8], &[u8]) {
    bytes.split_at(memchr::memchr(b'\n', bytes).map_or(bytes.len(), |end| end + 1))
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
    fn hyper_gets_the_late_headers_on_which_it_acts_however_they_arrive() {
        let early = format!("POST / HTTP/1.1\r\n{}", "a: 1\r\n".repeat(PASSED_LINES));
        let sent = format!("{early}A:\t2 \r\nContent-Length: 5\r\nb:\na: 3\r\nno header\r\n\r\nc: 4\n");

        for length in [1, 7, sent.len()] {
            let requests = InFlightRequests::new();
            let pieces = sent.as_bytes().chunks(length).map(|piece| std::str::from_utf8(piece).unwrap());
            let passed = rewritten(&mut RequestLines::new(requests.clone()), &pieces.collect::<Vec<_>>());
            assert!(passed == format!("{early}Content-Length: 5\r\nno header\r\n\r\nc: 4\n"), "{length}");

            let mut headers = http::HeaderMap::new();
            requests.take_excess_headers().append_to(&mut headers).unwrap();
            assert_eq!(format!("{headers:?}"), r#"{"a": "2", "a": "3", "b": ""}"#);
        }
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
