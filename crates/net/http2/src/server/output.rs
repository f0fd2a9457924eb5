//! Frames for the client, in one buffer.

use super::ErrorCode;
use crate::frames::{
    CONTINUATION, DATA, END_HEADERS, END_STREAM, GOAWAY, HEAD, HEADERS, Head, PAYLOAD_MAX, RST_STREAM,
    WINDOW_UPDATE, take,
};

/// Encoded frames that are not written yet.
#[derive(Debug, Default)]
pub(super) struct Output {
    bytes: Vec<u8>,
    /// Header of the last frame, if that is DATA and all of it is still in `bytes`.
    last_data: Option<Head>,
}

impl Output {
    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn consume(&mut self, length: usize) {
        self.bytes.drain(..length);
        self.last_data = None;
    }

    pub(super) fn swap_buffer(&mut self, buffer: &mut Vec<u8>) {
        assert!(buffer.is_empty(), "only frames of this connection may be sent");
        if self.bytes.is_empty() {
            std::mem::swap(&mut self.bytes, buffer);
        }
    }

    pub(super) fn frame(&mut self, kind: u8, flags: u8, stream: u32, payload: &[u8]) {
        self.bytes.extend_from_slice(&Head { length: payload.len(), kind, flags, stream }.bytes());
        self.bytes.extend_from_slice(payload);
        self.last_data = None;
    }

    /// Appends data to the last frame if that is DATA of the same stream, and the rest in new frames.
    pub(super) fn data(&mut self, stream: u32, mut data: &[u8], is_last: bool) {
        loop {
            let mut head = match self.last_data {
                Some(head) if head.stream == stream && (head.length < PAYLOAD_MAX || data.is_empty()) => head,
                _ => {
                    self.bytes.extend_from_slice(&[0; HEAD]);
                    Head { length: 0, kind: DATA, flags: 0, stream }
                }
            };
            let start = self.bytes.len() - head.length - HEAD;

            let part = take(&mut data, PAYLOAD_MAX - head.length);
            self.bytes.extend_from_slice(part);
            head.length += part.len();
            if is_last && data.is_empty() {
                head.flags = END_STREAM;
            }
            self.bytes[start..start + HEAD].copy_from_slice(&head.bytes());
            self.last_data = Some(head);

            if data.is_empty() {
                return;
            }
        }
    }

    /// Appends the header block that `encode` appends to its argument.
    pub(super) fn header_block(&mut self, stream: u32, is_last: bool, encode: impl FnOnce(&mut Vec<u8>)) {
        let start = self.bytes.len();
        self.frame(HEADERS, 0, stream, &[]);
        encode(&mut self.bytes);

        let length = (self.bytes.len() - start - HEAD).min(PAYLOAD_MAX);
        let continued = self.bytes.split_off(start + HEAD + length);
        let end_stream = if is_last { END_STREAM } else { 0 };
        let head = Head { length, kind: HEADERS, flags: end_stream | end_headers(&continued), stream };
        self.bytes[start..start + HEAD].copy_from_slice(&head.bytes());

        let mut rest = continued.as_slice();
        while !rest.is_empty() {
            let fragment = take(&mut rest, PAYLOAD_MAX);
            self.frame(CONTINUATION, end_headers(rest), stream, fragment);
        }
    }

    pub(super) fn reset(&mut self, stream: u32, code: ErrorCode) {
        self.frame(RST_STREAM, 0, stream, &(code as u32).to_be_bytes());
    }

    pub(super) fn window_update(&mut self, stream: u32, increment: u32) {
        self.frame(WINDOW_UPDATE, 0, stream, &increment.to_be_bytes());
    }

    pub(super) fn goaway(&mut self, last_stream: u32, code: ErrorCode, reason: &str) {
        let payload = [&last_stream.to_be_bytes(), &(code as u32).to_be_bytes(), reason.as_bytes()].concat();
        self.frame(GOAWAY, 0, 0, &payload);
    }
}

/// Flags of a frame of a header block after which `rest` follows.
fn end_headers(rest: &[u8]) -> u8 {
    if rest.is_empty() { END_HEADERS } else { 0 }
}
