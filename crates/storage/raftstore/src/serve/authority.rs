//! Filter between a connection and the HTTP/2 server that corrects invalid values of `:authority`.
//!
//! etcdctl 3.4 sends a whole URL (`http://127.0.0.1:2379`, `unix:///run/etcd.sock`) with some requests. Go servers
//! accept it, but the h2 crate resets the stream. gRPC services do not use the authority, so its bytes may be changed.
//! Plain HTTP requests are checked by their host, but no browser sends an invalid one. The alternative is a fork of h2.
//!
//! The filter stops when the first header block is valid or the connection does not use HTTP/2.
//!
//! It needs no HPACK table. The new value has the same length, so the tables of client and server keep the same entries.
//! It does not correct a name from the dynamic table, an empty value, or a header block of more than 64 KiB. Data that it
//! can't parse goes to h2 unchanged.

use http::uri::Authority;
use pintle_http2::{Block, Field, Frames, Malformed, PREFACE, Text};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, ReadBuf};

/// Bytes read at once while filtering.
const READ_BYTES: usize = 8 << 10;

/// Filtered data that was not read yet. Its size is limited by one read and one header block.
#[derive(Default)]
pub(super) struct AuthorityFilter {
    frames: FrameFilter,
    ready: Vec<u8>,
    /// Number of bytes in `ready` that were read.
    read: usize,
}

impl AuthorityFilter {
    /// Whether the filter is finished, so that the connection can be read directly.
    pub(super) fn is_over(&self) -> bool {
        self.frames.is_over() && self.ready.is_empty()
    }

    /// Reads filtered data from `inner`.
    pub(super) fn poll_read(
        &mut self,
        mut inner: Pin<&mut (impl AsyncRead + ?Sized)>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.ready.is_empty() {
            let mut bytes = [0; READ_BYTES];
            let mut read = ReadBuf::new(&mut bytes);
            ready!(inner.as_mut().poll_read(cx, &mut read))?;

            if read.filled().is_empty() {
                // End of the connection: the HTTP/2 server handles incomplete data.
                self.frames.end(&mut self.ready);
                if self.ready.is_empty() {
                    return Poll::Ready(Ok(()));
                }
            } else {
                self.frames.take(read.filled(), &mut self.ready);
            }
        }

        let unread = &self.ready[self.read..];
        let count = unread.len().min(buffer.remaining());
        buffer.put_slice(&unread[..count]);
        self.read += count;

        if self.read == self.ready.len() {
            self.read = 0;
            // Not `clear`, so that an idle connection keeps no buffer.
            self.ready = Vec::new();
        }
        Poll::Ready(Ok(()))
    }
}

/// Maximum size of a header block with its frames in bytes. Larger ones are not filtered.
const BLOCK_MAX: usize = 64 << 10;

/// Filters the data of a client, and decides which header blocks are corrected. All other data is passed on unchanged.
struct FrameFilter {
    /// `None` when filtering is finished.
    frames: Option<Frames>,
    /// Part of the preface that has not arrived yet.
    preface: &'static [u8],
    /// Whether an invalid authority was found. Then later blocks are filtered, too.
    has_rewritten: bool,
}

impl Default for FrameFilter {
    fn default() -> FrameFilter {
        FrameFilter { frames: Some(Frames::new(BLOCK_MAX)), preface: PREFACE, has_rewritten: false }
    }
}

impl FrameFilter {
    fn is_over(&self) -> bool {
        self.frames.is_none()
    }

    /// Processes received data and appends the result to `out`.
    fn take(&mut self, mut bytes: &[u8], out: &mut Vec<u8>) {
        let (expected, later) = self.preface.split_at(self.preface.len().min(bytes.len()));
        self.preface = later;
        if !bytes.starts_with(expected) {
            // Not HTTP/2.
            self.end(out);
        }

        while let Some(frames) = &mut self.frames {
            match frames.next_block(&mut bytes, out) {
                Ok(Some(block)) => self.correct(&block, out),
                Ok(None) => break,
                Err(Malformed) => self.end(out),
            }
        }
        out.extend_from_slice(bytes);
    }

    /// Ends the filtering, and passes on the held data.
    fn end(&mut self, out: &mut Vec<u8>) {
        if let Some(frames) = self.frames.take() {
            out.extend_from_slice(frames.held());
        }
    }

    fn correct(&mut self, block: &Block, out: &mut Vec<u8>) {
        match rewrite_authority(&block.fields) {
            Ok(fields) if fields != block.fields => {
                self.has_rewritten = true;
                block.write(&fields, out);
            }
            Ok(_) if self.has_rewritten => out.extend_from_slice(&block.sent),
            // All requests of a client have the same authority: if the first one is valid, so are the others.
            Ok(_) | Err(Malformed) => {
                out.extend_from_slice(&block.sent);
                self.end(out);
            }
        }
    }
}

/// Returns the fields, with invalid values of `:authority` replaced. The dynamic table is not tracked. A value is
/// replaced by one of the same length, so the tables of both sides keep the same entries and sizes, and later
/// references of the client remain valid.
fn rewrite_authority(mut fields: &[u8]) -> Result<Vec<u8>, Malformed> {
    let mut written = Vec::with_capacity(fields.len());
    while !fields.is_empty() {
        let (field, sent) = Field::read(&mut fields)?;
        if !field.has_name(":authority") {
            written.extend_from_slice(sent);
            continue;
        }

        // The entry in the static table has an empty value. A request without the field is valid.
        let Field::Literal(name, value, indexing) = field else { continue };
        let value = value.decode()?;
        if Authority::try_from(&*value).is_ok() {
            written.extend_from_slice(sent);
        } else {
            let value: Vec<u8> = value.iter().copied().map(to_unreserved).collect();
            Field::Literal(name, Text::plain(&value), indexing).write(&mut written);
        }
    }
    Ok(written)
}

/// Replaces a byte that is not allowed in a host (RFC 3986, unreserved).
fn to_unreserved(byte: u8) -> u8 {
    if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) { byte } else { b'-' }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_http2::{CONTINUATION, END_HEADERS, HEADERS, PAYLOAD_MAX};

    const PADDED: u8 = 0x8;
    const PRIORITY: u8 = 0x20;

    /// Encodes `:authority` as a literal with indexing, without Huffman encoding.
    fn authority(value: &str) -> Vec<u8> {
        [&[0x41, u8::try_from(value.len()).unwrap()], value.as_bytes()].concat()
    }

    fn frame(kind: u8, flags: u8, payload: &[u8]) -> Vec<u8> {
        pintle_http2::frame(kind, flags, 1, payload)
    }

    /// Returns the result, which must not depend on how the input is split.
    fn filter(bytes: &[u8]) -> (Vec<u8>, bool) {
        let filter_in_parts = |size: usize| {
            let mut frames = FrameFilter::default();
            let mut out = Vec::new();
            bytes.chunks(size).for_each(|piece| frames.take(piece, &mut out));
            let is_over = frames.is_over();
            frames.end(&mut out);
            (out, is_over)
        };

        let whole = filter_in_parts(bytes.len());
        for size in [1, 2, 3, 7, 64] {
            assert!(filter_in_parts(size) == whole, "split into parts of {size}");
        }
        whole
    }

    fn connection(frames: &[Vec<u8>]) -> Vec<u8> {
        [PREFACE.to_vec(), frame(4, 0, &[]), frames.concat()].concat()
    }

    #[test]
    fn keeps_valid_connections_and_other_protocols() {
        let valid =
            connection(&[frame(HEADERS, END_HEADERS, &authority("127.0.0.1:2379")), frame(0, 1, b"data")]);
        for bytes in [&valid[..], b"GET /health HTTP/1.1\r\n\r\n", b"PRI * HTTP/1.0\r\n\r\n"] {
            assert_eq!(filter(bytes), (bytes.to_vec(), true));
        }
    }

    #[test]
    fn replaces_invalid_values_by_valid_ones_of_the_same_length() {
        let input = authority("http://[::1]:2379");
        let request = |fields: &[u8]| [frame(HEADERS, END_HEADERS, fields), frame(0, 1, &[7; 100])].concat();
        let (out, is_over) = filter(&connection(&[request(&input), request(&input)]));

        let rewritten = authority("http------1--2379");
        assert_eq!(rewritten.len(), input.len());
        assert_eq!((out, is_over), (connection(&[request(&rewritten), request(&rewritten)]), false));
    }

    #[test]
    fn removes_padding_and_keeps_priority() {
        let fields = authority("http://a");
        let padded = [&[3][..], &[1, 2, 3, 4, 5], &fields, &[0; 3]].concat();
        let input = frame(HEADERS, END_HEADERS | PADDED | PRIORITY | 1, &padded);
        let payload = [&[1, 2, 3, 4, 5][..], &authority("http---a")].concat();
        let expected = frame(HEADERS, END_HEADERS | PRIORITY | 1, &payload);

        assert_eq!(filter(&connection(&[input])).0, connection(&[expected]));
    }

    #[test]
    fn joins_blocks_in_several_frames() {
        let fields = [authority("http://a"), vec![0x82; 20_000]].concat();
        let input = [
            frame(HEADERS, 1, &fields[..5]),
            frame(CONTINUATION, 0, &fields[5..9_000]),
            frame(CONTINUATION, END_HEADERS, &fields[9_000..]),
        ];
        let fields = [authority("http---a"), vec![0x82; 20_000]].concat();
        let expected = [
            frame(HEADERS, 1, &fields[..PAYLOAD_MAX]),
            frame(CONTINUATION, END_HEADERS, &fields[PAYLOAD_MAX..]),
        ];

        assert_eq!(filter(&connection(&input)).0, connection(&expected));
    }

    #[test]
    fn passes_on_malformed_frames() {
        for bytes in [
            connection(&[frame(HEADERS, END_HEADERS | PADDED, &[200, 1])]),
            connection(&[frame(HEADERS, END_HEADERS, &[0x41, 0xff])]),
            connection(&[frame(HEADERS, END_HEADERS, &[]), frame(0, 1, b"data")]),
            connection(&[frame(HEADERS, 0, &authority("http://a")), frame(0, 1, b"data")]),
            connection(&[vec![0xff, 0xff, 0xff, HEADERS, 0, 0, 0, 0, 1], vec![0; 100]]),
        ] {
            assert_eq!(filter(&bytes).0, bytes);
        }
    }

    fn raw(prefix: &[u8], value: &[u8]) -> Vec<u8> {
        let mut field = Vec::new();
        Field::new("", value).write(&mut field);
        // The first two bytes are the empty name.
        [prefix, &field[2..]].concat()
    }

    #[test]
    fn finds_every_form_of_a_literal() {
        let named = raw(&[0x40], b":authority");
        for head in [&[0x41][..], &[0x01], &[0x11], &named] {
            let valid = raw(head, b"127.0.0.1:2379");
            assert_eq!(rewrite_authority(&valid), Ok(valid));
            let rewritten = raw(head, b"http---127.0.0.1-2379");
            assert_eq!(rewrite_authority(&raw(head, b"http://127.0.0.1:2379")), Ok(rewritten));
        }
    }

    #[test]
    fn decodes_huffman_values() {
        // The request in RFC 7541, C.4.1, and the same with `http://a` instead of `www.example.com`.
        let valid = [
            0x82, 0x86, 0x84, 0x41, 0x8c, 0xf1, 0xe3, 0xc2, 0xe5, 0xf2, 0x3a, 0x6b, 0xa0, 0xab, 0x90, 0xf4,
            0xff,
        ];
        assert_eq!(rewrite_authority(&valid), Ok(valid.to_vec()));

        let invalid = [&valid[..4], &[0x86, 0x9d, 0x29, 0xae, 0xe3, 0x0c, 0x0f], &[0x90]].concat();
        let rewritten = [&valid[..3], &raw(&[0x41], b"http---a"), &[0x90]].concat();
        assert_eq!(rewrite_authority(&invalid), Ok(rewritten));
    }

    #[test]
    fn keeps_other_fields() {
        let others = [vec![0x3f, 0xe1, 0x1f, 0x82, 0xbe], raw(&[0x00, 1, b'a'], &[b'/'; 300])].concat();
        let block = [&others[..], &raw(&[0x41], &[b'/'; 300]), &others].concat();
        let expected = [&others[..], &raw(&[0x41], &[b'-'; 300]), &others].concat();
        assert_eq!(rewrite_authority(&block), Ok(expected));
        assert_eq!(rewrite_authority(&others), Ok(others));
    }

    #[test]
    fn omits_an_empty_authority() {
        assert_eq!(rewrite_authority(&[0x82, 0x81, 0x84]), Ok(vec![0x82, 0x84]));
    }

    #[test]
    fn rejects_malformed_blocks() {
        for block in
            [&[0x41][..], &[0x41, 0x05, b'a'], &[0x7f, 0x80, 0x80, 0x80, 0x80, 0x80], &[0x41, 0x81, 0]]
        {
            assert_eq!(rewrite_authority(block), Err(Malformed), "{block:x?}");
        }
    }
}
