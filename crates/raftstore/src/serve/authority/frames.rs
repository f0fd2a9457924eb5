//! Decides which header blocks of a connection are corrected. All other data is passed on unchanged.

use super::block::rewrite_authority;
use pintle_http2::{Block, Frames, Malformed, PREFACE};

/// Maximum size of a header block with its frames in bytes. Larger ones are not filtered.
const BLOCK_MAX: usize = 64 << 10;

/// Filters the data of a client.
pub(super) struct FrameFilter {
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
    pub(super) fn is_over(&self) -> bool {
        self.frames.is_none()
    }

    /// Processes received data and appends the result to `out`.
    pub(super) fn take(&mut self, mut bytes: &[u8], out: &mut Vec<u8>) {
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
    pub(super) fn end(&mut self, out: &mut Vec<u8>) {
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
}
