//! Rewrites the header blocks of an HTTP/2 connection. Header fields pass as sent until a request target has to be
//! changed. From then on the dynamic table of hyper differs from that of the client, and all fields are encoded without
//! the table.

use super::{HEAD_MAX, HEAD_SLACK, HEADER, URI_MAX, escaped};
use pintle_http2::{END_HEADERS, Field, Frames, HEADERS, Malformed, Table, frame};

/// Maximum size of request headers that still get a 431 response, in bytes. Larger ones close the connection.
const BLOCK_MAX: usize = 4 * HEAD_MAX;
/// Size up to which any header block may grow when it is encoded without the table, in bytes. A larger block may also
/// grow by [`GROWTH_FACTOR`], as one with thousands of fields of one name does.
const GROWTH_MAX: usize = 64 * 1024;
const GROWTH_FACTOR: usize = 8;
/// `:method: GET`, `:scheme: https` and `:path: /`, as indexes into the static table.
const ANY_REQUEST: [u8; 3] = [0x82, 0x87, 0x84];

/// Rewriter of the header blocks of one connection.
#[derive(Debug)]
pub(super) struct HeaderBlocks {
    /// `None` after a malformed block.
    frames: Option<Frames>,
    table: Table,
    /// Whether fields are encoded without the dynamic table of hyper.
    without_table: bool,
    /// Bytes that wait until hyper has read the blocks before them.
    postponed: Vec<u8>,
    /// Number of fields so far. The reader resets it.
    pub(super) fields_read: usize,
}

impl HeaderBlocks {
    pub(super) fn new() -> HeaderBlocks {
        HeaderBlocks {
            frames: Some(Frames::new(BLOCK_MAX)),
            table: Table::default(),
            without_table: false,
            postponed: Vec::new(),
            fields_read: 0,
        }
    }

    /// Bytes of the buffers for an incomplete block, which grow by doubling, and for postponed bytes.
    pub(super) fn buffered(&self) -> usize {
        2 * self.frames.as_ref().map_or(0, |frames| frames.held().len()) + self.postponed.len()
    }

    /// Consumes `bytes` if all of them pass unchanged.
    pub(super) fn pass(&mut self, bytes: &[u8]) -> bool {
        self.frames.as_mut().is_none_or(|frames| frames.pass(bytes.len()))
    }

    /// Continues with the bytes that `rewrite` has postponed. None are left if `out` stays empty.
    pub(super) fn resume(&mut self, out: &mut Vec<u8>) {
        let postponed = std::mem::take(&mut self.postponed);
        if !postponed.is_empty() {
            self.rewrite(&postponed, out);
        }
    }

    /// Rewrites `bytes` and appends the result to `out`. Postpones the rest of them once `out` is large.
    pub(super) fn rewrite(&mut self, bytes: &[u8], out: &mut Vec<u8>) {
        if self.rewrite_blocks(bytes, out).is_err() {
            // An invalid index makes hyper close the connection.
            out.extend(frame(HEADERS, END_HEADERS, 1, &[0x80]));
            self.frames = None;
        }
    }

    fn rewrite_blocks(&mut self, mut bytes: &[u8], out: &mut Vec<u8>) -> Result<(), Malformed> {
        out.reserve(bytes.len());
        while let Some(frames) = &mut self.frames
            && let Some(block) = frames.next_block(&mut bytes, out)?
        {
            let fields = self.rewrite_fields(&block.fields)?;
            block.write(&fields, out);

            if out.len() > HEAD_MAX {
                self.postponed = bytes.to_vec();
                break;
            }
        }
        Ok(())
    }

    fn rewrite_fields(&mut self, mut fields: &[u8]) -> Result<Vec<u8>, Malformed> {
        let mut written = Vec::with_capacity(fields.len());
        let mut is_too_large = fields.len() > HEAD_MAX + HEAD_SLACK;
        let written_max = (GROWTH_MAX + GROWTH_FACTOR * fields.len()).min(HEAD_MAX + HEAD_SLACK);
        let mut has_path = false;
        let mut long_target = None;

        while !fields.is_empty() {
            let (field, sent) = Field::read(&mut fields)?;
            self.fields_read += 1;
            let resolved = self.table.resolve(field)?;

            // hyper rejects a second path.
            let is_path = !has_path && resolved.is_some_and(|field| field.has_name(":path"));
            has_path |= is_path;

            // One byte can refer to a table entry of thousands of bytes.
            is_too_large |= sent.len() > HEAD_MAX || written.len() > written_max;

            if is_too_large {
                // The remaining fields are read only to keep the dynamic table current.
            } else if is_path && let Some(target) = changed_target(resolved)? {
                self.without_table = true;
                if target.len() > URI_MAX {
                    Field::new(":path", b"/").write(&mut written);
                    long_target = Some(target);
                } else {
                    Field::new(":path", &target).write(&mut written);
                }
            } else if !self.without_table {
                written.extend_from_slice(sent);
            } else if let Some(field) = resolved {
                field.write(&mut written);
            }
            self.table.update(field)?;
        }

        if is_too_large {
            self.without_table = true;
            if !has_path {
                // Trailers are dropped.
                return Ok(Vec::new());
            }
            // Placeholder request, which gets a 431 response.
            written = ANY_REQUEST.to_vec();
            long_target = Some(Vec::new());
        }
        if let Some(target) = long_target {
            Field::new(HEADER.as_str(), &target).write(&mut written);
        }
        Ok(written)
    }
}

/// Returns the escaped value of a `:path` field, unless `http::Uri` can hold it as it is.
fn changed_target(path: Option<Field<'_>>) -> Result<Option<Vec<u8>>, Malformed> {
    let Some(Field::Literal(_, value, _)) = path else { return Ok(None) };
    let sent = value.decode()?;
    let target = escaped(&sent);

    if target.len() == sent.len() && target.len() <= URI_MAX {
        return Ok(None);
    }
    Ok(Some(target.into_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_http2::{CONTINUATION, FRAMES_MAX, PAYLOAD_MAX, PREFACE};

    /// Length of a frame header, in bytes.
    const FRAME_HEAD: usize = 9;

    /// Frames with these header fields, each with a payload of at most `payload` bytes.
    fn frames(fields: &[(&str, &str)], payload: usize) -> Vec<u8> {
        let mut block = Vec::new();
        for (name, value) in fields {
            Field::new(name, value.as_bytes()).write(&mut block);
        }

        let pieces = block.chunks(payload).collect::<Vec<_>>();
        let last = pieces.len() - 1;
        let frames = pieces.iter().enumerate().map(|(at, piece)| {
            let kind = if at == 0 { HEADERS } else { CONTINUATION };
            let flags = if at == last { END_HEADERS } else { 0 };
            frame(kind, flags, 1, piece)
        });
        frames.collect::<Vec<_>>().concat()
    }

    /// Rewrites the frames of a connection, received in pieces of `piece` bytes.
    fn rewritten(frames: &[u8], piece: usize) -> Vec<u8> {
        let all = [PREFACE, frames].concat();
        let mut connection = HeaderBlocks::new();
        let mut out = Vec::new();
        for piece in all.chunks(piece) {
            connection.rewrite(piece, &mut out);
        }
        out.split_off(PREFACE.len())
    }

    #[test]
    fn paths_are_escaped_and_other_frames_pass_unchanged() {
        let data = frame(0, 0, 1, &[7; 100_000]);
        let sent = [frames(&[(":path", "/a?b=<c"), ("x", "y")], 7), data.clone()].concat();
        let want = [frames(&[(":path", "/a?b=%3Cc"), ("x", "y")], PAYLOAD_MAX), data].concat();
        for piece in [1, 10, 1000, 1_000_000] {
            assert!(rewritten(&sent, piece) == want, "in pieces of {piece}");
        }
    }

    /// The second request refers to table entries of the first.
    #[test]
    fn indexed_fields_are_encoded_as_literals_after_a_rewrite() {
        let block = |block: &[u8]| frame(HEADERS, END_HEADERS, 1, block);
        let first = block(b"\x40\x01x\x01y\x44\x02/<");
        let second = block(b"\xbf\xbe");
        let changed = block(b"\x40\x01x\x01y\x00\x05:path\x04/%3C");
        let written = block(b"\x00\x01x\x01y\x00\x05:path\x04/%3C");

        assert_eq!(rewritten(&[first, second].concat(), 5), [changed, written].concat());

        let same = [block(b"\x40\x01x\x01y\x44\x02/a"), block(b"\xbf\xbe")].concat();
        assert_eq!(rewritten(&same, 1000), same, "nothing has to be changed");
    }

    #[test]
    fn long_path_moves_to_a_header() {
        let path = format!("/{}", "x".repeat(200_000));
        let sent = frames(&[(":path", &path), ("x", "y")], PAYLOAD_MAX);
        let want = frames(&[(":path", "/"), ("x", "y"), (HEADER.as_str(), &path)], PAYLOAD_MAX);
        assert!(rewritten(&sent, 5000) == want);
    }

    #[test]
    fn headers_that_are_too_large_become_a_placeholder_request() {
        let large = "x".repeat(3 * HEAD_MAX);
        let long = vec![(":path", "/"), ("large", large.as_str()), ("x", "y")];
        let mut many = vec![("name", "value"); HEAD_MAX / 10];
        many.insert(0, (":path", "/"));
        for fields in [long, many] {
            let out = rewritten(&frames(&fields, PAYLOAD_MAX), 5000);
            assert!(out.len() < 100 && out.ends_with(b"\0"), "{} bytes", out.len());
            assert!(out[FRAME_HEAD..].starts_with(&ANY_REQUEST));
        }
    }

    #[test]
    fn indexed_fields_count_with_their_decoded_size() {
        let mut block = b"\x44\x02/<\x40\x01x\x7f\xa1\x1e".to_vec();
        block.extend([b'y'; 4000]);
        block.extend([0xbe; 10_000]);

        let out = rewritten(&frame(HEADERS, END_HEADERS, 1, &block), 5000);
        assert!(out.len() < 100 && out[FRAME_HEAD..].starts_with(&ANY_REQUEST), "{} bytes", out.len());
    }

    /// Request with a target that is rewritten, and a field of 4,000 bytes that gets the index `0xbe`.
    fn request_with_large_entry() -> Vec<u8> {
        let mut block = b"\x04\x02/<\x40\x01x\x7f\xa1\x1e".to_vec();
        block.extend([b'y'; 4000]);
        frame(HEADERS, END_HEADERS, 1, &block)
    }

    #[test]
    fn small_block_does_not_grow_to_a_megabyte() {
        let mut block = ANY_REQUEST.to_vec();
        block.extend([0xbe; 250]);
        let sent = [request_with_large_entry(), frame(HEADERS, END_HEADERS, 3, &block)].concat();
        let out = rewritten(&sent, 5000);
        assert!(out.len() < 5000, "{} bytes", out.len());
    }

    #[test]
    fn blocks_of_one_read_are_rewritten_in_parts() {
        let small = frame(HEADERS, END_HEADERS, 3, &[0xbe]);
        let sent = [PREFACE.to_vec(), request_with_large_entry(), small.repeat(1000)].concat();
        let mut connection = HeaderBlocks::new();
        let mut out = Vec::new();
        connection.rewrite(&sent, &mut out);

        let mut values = 0;
        while !out.is_empty() {
            assert!(out.len() < 2 * HEAD_MAX, "{} bytes", out.len());
            values += memchr::memchr_iter(b'y', &out).count();
            out.clear();
            connection.resume(&mut out);
        }
        assert_eq!(values, 1001 * 4000);
    }

    #[test]
    fn invalid_header_blocks_close_the_connection() {
        let end = frame(HEADERS, END_HEADERS, 1, &[0x80]);
        let unknown = frame(HEADERS, END_HEADERS, 3, &[0xff]);
        let alone = frame(CONTINUATION, END_HEADERS, 1, &[]);
        let without_end = frame(CONTINUATION, 0, 1, &[]).repeat(FRAMES_MAX + 1);
        let without_end = [frame(HEADERS, 0, 1, &[]), without_end].concat();
        for sent in [unknown, alone, without_end] {
            assert_eq!(rewritten(&sent, 4096)[..end.len()], end);
        }
    }
}
