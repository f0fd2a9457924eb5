//! Rewrites the HEADERS and CONTINUATION frames of an HTTP/2 connection (RFC 9113). Header fields pass as sent until a
//! request target has to be changed. From then on the dynamic table of hyper differs from that of the client, and all
//! fields are encoded without the table.

use super::hpack::{Field, Malformed, Next, Table};
use super::{HEAD_MAX, HEAD_SLACK, HEADER, URI_MAX, escaped};

/// Length of the connection preface, in bytes.
const PREFACE: usize = 24;
/// Length of a frame header, in bytes.
const FRAME_HEAD: usize = 9;
/// Maximum frame payload, in bytes: the default of SETTINGS_MAX_FRAME_SIZE, which this server does not change.
const PAYLOAD_MAX: usize = 16 * 1024;
/// Maximum size of request headers that still get a 431 response, in bytes. What exceeds [`HEAD_MAX`] is discarded.
const DISCARDED_MAX: usize = 4 * HEAD_MAX;
/// Maximum number of frames of one header block.
const FRAMES_MAX: usize = 1024;

const HEADERS: u8 = 1;
const CONTINUATION: u8 = 9;
const END_STREAM: u8 = 0x1;
const END_HEADERS: u8 = 0x4;
const PADDED: u8 = 0x8;
const PRIORITY: u8 = 0x20;

/// `:method: GET`, `:scheme: https` and `:path: /`, as indexes into the static table.
const ANY_REQUEST: [u8; 3] = [0x82, 0x87, 0x84];

/// Rewriter of the frames of one connection.
#[derive(Debug)]
pub(super) struct Frames {
    /// Number of bytes that pass unchanged.
    passing: usize,
    /// Start of an incomplete frame.
    frame: Vec<u8>,
    /// Header block that continues in the next frame.
    block: Option<Block>,
    fields: Fields,
}

/// Header compression state of a connection.
#[derive(Debug, Default)]
struct Fields {
    table: Table,
    /// Whether fields are encoded without the dynamic table of hyper.
    without_table: bool,
}

impl Default for Frames {
    fn default() -> Frames {
        Frames { passing: PREFACE, frame: Vec::new(), block: None, fields: Fields::default() }
    }
}

impl Frames {
    /// Rewrites `bytes` and appends the result to `out`.
    pub(super) fn rewrite(&mut self, mut bytes: &[u8], out: &mut Vec<u8>) {
        while !bytes.is_empty() {
            if self.passing > 0 {
                let (passed, rest) = bytes.split_at(self.passing.min(bytes.len()));
                out.extend_from_slice(passed);
                self.passing -= passed.len();
                bytes = rest;
                continue;
            }
            if self.frame.is_empty() && wanted(bytes) <= bytes.len() {
                let (frame, rest) = bytes.split_at(wanted(bytes));
                self.take(frame, out);
                bytes = rest;
                continue;
            }
            let missing = wanted(&self.frame) - self.frame.len();
            let (more, rest) = bytes.split_at(missing.min(bytes.len()));
            self.frame.extend_from_slice(more);
            bytes = rest;
            if wanted(&self.frame) == self.frame.len() {
                let frame = std::mem::take(&mut self.frame);
                self.take(&frame, out);
            }
        }
    }

    /// Returns whether all these bytes pass unchanged, as those of a long body do.
    pub(super) fn pass(&mut self, bytes: &[u8]) -> bool {
        let can_pass = bytes.len() <= self.passing;
        if can_pass {
            self.passing -= bytes.len();
        }
        can_pass
    }

    fn take(&mut self, frame: &[u8], out: &mut Vec<u8>) {
        let Some(head) = Head::of(frame) else { return };
        if !head.is_rewritten() && self.block.is_none() {
            out.extend_from_slice(frame);
            self.passing = head.length;
            return;
        }
        if self.headers(&head, &frame[FRAME_HEAD..], out).is_err() {
            // An invalid index makes hyper close the connection with COMPRESSION_ERROR.
            out.extend_from_slice(&frame_head(1, HEADERS, END_HEADERS, 1));
            out.push(0x80);
            self.passing = usize::MAX;
        }
    }

    fn headers(&mut self, head: &Head, payload: &[u8], out: &mut Vec<u8>) -> Result<(), Malformed> {
        let (mut block, payload) = match (head.kind, self.block.take()) {
            (HEADERS, None) => (Block::new(head), head.without_padding(payload)?),
            (CONTINUATION, Some(block)) if block.stream == head.stream => (block, payload),
            _ => return Err(Malformed),
        };
        block.read(payload, &mut self.fields)?;
        if head.flags & END_HEADERS == 0 {
            self.block = Some(block);
            return Ok(());
        }
        block.write(&mut self.fields, out)
    }
}

/// Returns how many bytes of a frame must be buffered before it can be processed.
fn wanted(frame: &[u8]) -> usize {
    match Head::of(frame) {
        Some(head) if head.is_rewritten() => FRAME_HEAD + head.length,
        _ => FRAME_HEAD,
    }
}

/// Frame header.
struct Head {
    length: usize,
    kind: u8,
    flags: u8,
    stream: u32,
}

impl Head {
    fn of(frame: &[u8]) -> Option<Head> {
        let [a, b, c, kind, flags, stream @ ..] = frame.first_chunk::<FRAME_HEAD>()?;
        let length = u32::from_be_bytes([0, *a, *b, *c]) as usize;
        Some(Head { length, kind: *kind, flags: *flags, stream: u32::from_be_bytes(*stream) })
    }

    /// Returns whether the frame is rewritten. hyper rejects frames that are too large.
    fn is_rewritten(&self) -> bool {
        matches!(self.kind, HEADERS | CONTINUATION) && self.length <= PAYLOAD_MAX
    }

    fn without_padding<'a>(&self, mut payload: &'a [u8]) -> Result<&'a [u8], Malformed> {
        let mut padding = 0;
        if self.flags & PADDED != 0 {
            let (length, rest) = payload.split_first().ok_or(Malformed)?;
            (padding, payload) = (usize::from(*length), rest);
        }
        if self.flags & PRIORITY != 0 {
            payload = payload.get(5..).ok_or(Malformed)?;
        }
        payload.get(..payload.len().checked_sub(padding).ok_or(Malformed)?).ok_or(Malformed)
    }
}

fn frame_head(length: usize, kind: u8, flags: u8, stream: u32) -> [u8; FRAME_HEAD] {
    let [_, a, b, c] = (length as u32).to_be_bytes();
    let [d, e, f, g] = stream.to_be_bytes();
    [a, b, c, kind, flags, d, e, f, g]
}

/// Header block of one request, or of its trailers.
#[derive(Debug)]
struct Block {
    stream: u32,
    ends_stream: u8,
    /// Start of an incomplete field.
    unread: Vec<u8>,
    /// Remaining bytes of a field that is too large.
    skipping: usize,
    /// Fields so far, encoded for hyper.
    written: Vec<u8>,
    /// Target that is too long for `:path`.
    target: Option<Vec<u8>>,
    is_request: bool,
    /// Whether the fields exceed the limit of a request.
    is_large: bool,
    received: usize,
    frames: usize,
}

impl Block {
    fn new(head: &Head) -> Block {
        Block {
            stream: head.stream,
            ends_stream: head.flags & END_STREAM,
            unread: Vec::new(),
            skipping: 0,
            written: Vec::new(),
            target: None,
            is_request: false,
            is_large: false,
            received: 0,
            frames: 0,
        }
    }

    /// Decodes the fields of one more frame.
    fn read(&mut self, payload: &[u8], fields: &mut Fields) -> Result<(), Malformed> {
        self.frames += 1;
        self.received += payload.len();
        if self.frames > FRAMES_MAX || self.received > DISCARDED_MAX {
            return Err(Malformed);
        }
        let skipped = self.skipping.min(payload.len());
        self.skipping -= skipped;
        let mut bytes = &payload[skipped..];
        let joined;
        if !self.unread.is_empty() {
            self.unread.extend_from_slice(bytes);
            joined = std::mem::take(&mut self.unread);
            bytes = &joined;
        }
        loop {
            let length = match fields.table.next(bytes)? {
                Next::Field(field, length) => {
                    self.add(&field, &bytes[..length], &mut fields.without_table);
                    length
                }
                Next::Nothing(length) => {
                    if !fields.without_table {
                        self.written.extend_from_slice(&bytes[..length]);
                    }
                    length
                }
                Next::Incomplete => break,
                Next::TooLarge(length) => {
                    self.is_large = true;
                    self.skipping = length.saturating_sub(bytes.len());
                    length.min(bytes.len())
                }
            };
            bytes = &bytes[length..];
        }
        self.unread = bytes.to_vec();
        Ok(())
    }

    /// Adds a field. `sent` is its encoding by the client.
    fn add(&mut self, field: &Field<'_>, sent: &[u8], without_table: &mut bool) {
        self.is_request |= field.is_pseudo();
        // One byte can refer to a table entry of thousands of bytes.
        self.is_large |= self.written.len() > HEAD_MAX + HEAD_SLACK;
        if self.is_too_large() {
            // The remaining fields are decoded only to keep the dynamic table current.
            self.written = Vec::new();
            return;
        }
        if let Some(path) = field.path() {
            let target = escaped(path);
            let is_long = target.len() > URI_MAX;
            if is_long || target.len() != path.len() {
                *without_table = true;
                let short: &[u8] = if is_long { b"/" } else { &target };
                Field::new(":path", short).write(&mut self.written);
                self.target = is_long.then(|| target.into_owned());
                return;
            }
        }
        if *without_table {
            field.write(&mut self.written);
        } else {
            self.written.extend_from_slice(sent);
        }
    }

    /// Returns whether the fields are too large. hyper finds those that are too large only when decoded.
    fn is_too_large(&self) -> bool {
        self.is_large || self.received > HEAD_MAX + HEAD_SLACK
    }

    /// Encodes the header block into frames and appends them to `out`.
    fn write(mut self, fields: &mut Fields, out: &mut Vec<u8>) -> Result<(), Malformed> {
        if !self.unread.is_empty() || self.skipping > 0 {
            return Err(Malformed);
        }
        if self.is_too_large() {
            fields.without_table = true;
            // Trailers are dropped. A request gets a 431 response.
            self.written = if self.is_request { ANY_REQUEST.to_vec() } else { Vec::new() };
            self.target = self.is_request.then(Vec::new);
        }
        if let Some(target) = &self.target {
            Field::new(HEADER.as_str(), target).write(&mut self.written);
        }
        let (mut kind, mut rest) = (HEADERS, self.written.as_slice());
        loop {
            let (payload, after) = rest.split_at(rest.len().min(PAYLOAD_MAX));
            let end = if after.is_empty() { END_HEADERS } else { 0 };
            let flags = if kind == HEADERS { end | self.ends_stream } else { end };
            out.extend_from_slice(&frame_head(payload.len(), kind, flags, self.stream));
            out.extend_from_slice(payload);
            if after.is_empty() {
                return Ok(());
            }
            (kind, rest) = (CONTINUATION, after);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
            [&frame_head(piece.len(), kind, flags, 1)[..], *piece].concat()
        });
        frames.collect::<Vec<_>>().concat()
    }

    /// Rewrites the frames of a connection, received in pieces of `piece` bytes.
    fn rewritten(frames: &[u8], piece: usize) -> Vec<u8> {
        let all = [&[b'p'; PREFACE][..], frames].concat();
        let (mut connection, mut out) = (Frames::default(), Vec::new());
        all.chunks(piece).for_each(|piece| connection.rewrite(piece, &mut out));
        out.split_off(PREFACE)
    }

    #[test]
    fn paths_are_escaped_and_other_frames_pass_unchanged() {
        let data = [&frame_head(100_000, 0, 0, 1)[..], &[7; 100_000]].concat();
        let sent = [frames(&[(":path", "/a?b=<c"), ("x", "y")], 7), data.clone()].concat();
        let want = [frames(&[(":path", "/a?b=%3Cc"), ("x", "y")], PAYLOAD_MAX), data].concat();
        for piece in [1, 10, 1000, 1_000_000] {
            assert!(rewritten(&sent, piece) == want, "in pieces of {piece}");
        }
    }

    /// The second request refers to table entries of the first.
    #[test]
    fn indexed_fields_are_encoded_as_literals_after_a_rewrite() {
        let block = |block: &[u8]| [&frame_head(block.len(), HEADERS, END_HEADERS, 1)[..], block].concat();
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
        let out = rewritten(&[&frame_head(block.len(), HEADERS, END_HEADERS, 1)[..], &block].concat(), 5000);
        assert!(out.len() < 100 && out[FRAME_HEAD..].starts_with(&ANY_REQUEST), "{} bytes", out.len());
    }

    #[test]
    fn invalid_header_blocks_close_the_connection() {
        let end = [&frame_head(1, HEADERS, END_HEADERS, 1)[..], &[0x80]].concat();
        let unknown = [&frame_head(1, HEADERS, END_HEADERS, 3)[..], &[0xff]].concat();
        let alone = frame_head(0, CONTINUATION, END_HEADERS, 1).to_vec();
        let without_end = frame_head(0, CONTINUATION, 0, 1).repeat(FRAMES_MAX + 1);
        let without_end = [frame_head(0, HEADERS, 0, 1).to_vec(), without_end].concat();
        for sent in [unknown, alone, without_end] {
            assert_eq!(rewritten(&sent, 4096)[..end.len()], end);
        }
    }
}
