//! Frames (RFC 9113, sections 4 and 6): their headers, types and flags. They are parsed as far as necessary to find
//! header blocks. All other data passes unchanged.

use crate::Malformed;

/// First bytes of a client.
pub const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// Maximum frame payload, in bytes: the default of SETTINGS_MAX_FRAME_SIZE.
pub const PAYLOAD_MAX: usize = 16 * 1024;
/// Maximum number of frames of one header block.
pub const FRAMES_MAX: usize = 1024;
/// Length of a frame header, in bytes.
pub(crate) const HEAD: usize = 9;
/// Length of the priority fields, in bytes.
pub(crate) const PRIORITY_LENGTH: usize = 5;

/// Type of a frame with a part of a body.
pub const DATA: u8 = 0;
/// Type of the first frame of a header block.
pub const HEADERS: u8 = 1;
pub(crate) const PRIORITY: u8 = 2;
/// Type of the frame that aborts a stream.
pub const RST_STREAM: u8 = 3;
/// Type of a frame with the parameters of its sender.
pub const SETTINGS: u8 = 4;
pub(crate) const PUSH_PROMISE: u8 = 5;
/// Type of a frame that the peer sends back.
pub const PING: u8 = 6;
/// Type of the frame that announces the end of a connection.
pub const GOAWAY: u8 = 7;
/// Type of a frame that permits more DATA.
pub const WINDOW_UPDATE: u8 = 8;
/// Type of the other frames of a header block.
pub const CONTINUATION: u8 = 9;

/// Flag of the last DATA or HEADERS frame of a stream.
pub const END_STREAM: u8 = 0x1;
/// Flag of the response to SETTINGS or PING.
pub const ACK: u8 = 0x1;
/// Flag of the last frame of a header block.
pub const END_HEADERS: u8 = 0x4;
pub(crate) const PADDED: u8 = 0x8;
pub(crate) const HAS_PRIORITY: u8 = 0x20;

/// Frame header.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Head {
    pub(crate) length: usize,
    pub(crate) kind: u8,
    pub(crate) flags: u8,
    /// With its reserved bit.
    pub(crate) stream: u32,
}

impl Head {
    /// Reads the start of `frame`; `None` if it is shorter than a header.
    pub(crate) fn of(frame: &[u8]) -> Option<Head> {
        let [a, b, c, kind, flags, stream @ ..] = *frame.first_chunk::<HEAD>()?;
        let length = u32::from_be_bytes([0, a, b, c]) as usize;
        Some(Head { length, kind, flags, stream: u32::from_be_bytes(stream) })
    }

    pub(crate) fn bytes(&self) -> [u8; HEAD] {
        let [_, a, b, c] = (self.length as u32).to_be_bytes();
        let [d, e, f, g] = self.stream.to_be_bytes();
        [a, b, c, self.kind, self.flags, d, e, f, g]
    }

    pub(crate) fn has(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    /// Returns the payload of a DATA or HEADERS frame without its padding; `None` if that is too long.
    pub(crate) fn unpadded<'a>(&self, payload: &'a [u8]) -> Option<&'a [u8]> {
        if !self.has(PADDED) {
            return Some(payload);
        }

        let (padding, rest) = payload.split_first()?;
        let length = rest.len().checked_sub(usize::from(*padding))?;
        Some(&rest[..length])
    }
}

/// Encodes one frame.
pub fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [&Head { length: payload.len(), kind, flags, stream }.bytes(), payload].concat()
}

/// Removes at most `length` bytes from the start of `bytes`, and returns them.
pub(crate) fn take<'a>(bytes: &mut &'a [u8], length: usize) -> &'a [u8] {
    let (taken, rest) = bytes.split_at(length.min(bytes.len()));
    *bytes = rest;
    taken
}

/// Finds the header blocks in the data of a client, which may arrive in pieces of any size.
#[derive(Debug)]
pub struct Frames {
    /// Maximum size of a header block with its frames, in bytes.
    block_max: usize,
    /// Number of bytes that pass unchanged.
    passing: usize,
    /// Incomplete frame header or header block.
    held: Vec<u8>,
    /// Length of the complete frames in `held`.
    complete: usize,
    /// Number of the complete frames in `held`.
    count: usize,
}

impl Frames {
    /// Starts before the preface. Blocks of more than `block_max` bytes are [`Malformed`].
    pub fn new(block_max: usize) -> Frames {
        Frames { block_max, passing: PREFACE.len(), held: Vec::new(), complete: 0, count: 0 }
    }

    /// Consumes the next `length` bytes if all of them pass unchanged, as those of a long body do.
    pub fn pass(&mut self, length: usize) -> bool {
        let Some(passing) = self.passing.checked_sub(length) else { return false };
        self.passing = passing;
        true
    }

    /// Consumes `bytes` up to the end of the next header block, and appends all other frames to `out`.
    ///
    /// # Errors
    /// For a block that is too large, interrupted or wrongly padded. Only [`Frames::held`] may be called then.
    pub fn next_block(&mut self, bytes: &mut &[u8], out: &mut Vec<u8>) -> Result<Option<Block>, Malformed> {
        loop {
            let passed = take(bytes, self.passing);
            out.extend_from_slice(passed);
            self.passing -= passed.len();

            self.hold(self.complete + HEAD, bytes);
            let Some(head) = Head::of(&self.held[self.complete..]) else { return Ok(None) };
            // h2 rejects frames that are too large.
            let is_of_block = matches!(head.kind, HEADERS | CONTINUATION) && head.length <= PAYLOAD_MAX;
            if !is_of_block && self.count == 0 {
                out.append(&mut self.held);
                self.passing = head.length;
                continue;
            }

            let kind = if self.count == 0 { HEADERS } else { CONTINUATION };
            let is_same_stream = Head::of(&self.held).is_some_and(|first| first.stream == head.stream);
            let end = self.complete + HEAD + head.length;
            let is_next = is_of_block && head.kind == kind && is_same_stream;
            if !is_next || end > self.block_max || self.count == FRAMES_MAX {
                return Err(Malformed);
            }

            self.hold(end, bytes);
            if self.held.len() < end {
                return Ok(None);
            }

            self.complete = end;
            self.count += 1;
            if head.flags & END_HEADERS != 0 {
                return self.finish_block().map(Some);
            }
        }
    }

    /// Returns the bytes that are consumed, but neither passed on nor returned in a block.
    pub fn held(&self) -> &[u8] {
        &self.held
    }

    /// Moves bytes to `held` until it has `length`.
    fn hold(&mut self, length: usize, bytes: &mut &[u8]) {
        self.held.extend_from_slice(take(bytes, length.saturating_sub(self.held.len())));
    }

    fn finish_block(&mut self) -> Result<Block, Malformed> {
        let mut frames = self.held.as_slice();
        let first = Head::of(frames).ok_or(Malformed)?;
        let padded = &take(&mut frames, HEAD + first.length)[HEAD..];
        let mut payload = first.unpadded(padded).ok_or(Malformed)?;
        let priority_length = if first.has(HAS_PRIORITY) { PRIORITY_LENGTH } else { 0 };
        let priority = payload.split_off(..priority_length).ok_or(Malformed)?.to_vec();

        let mut fields = payload.to_vec();
        while let Some(head) = Head::of(frames) {
            fields.extend_from_slice(&take(&mut frames, HEAD + head.length)[HEAD..]);
        }

        let sent = std::mem::take(&mut self.held);
        self.complete = 0;
        self.count = 0;
        Ok(Block {
            sent,
            fields,
            priority,
            flags: first.flags & !(PADDED | END_HEADERS),
            stream: first.stream,
        })
    }
}

/// Header block of one request, or of its trailers.
#[derive(Debug)]
pub struct Block {
    /// Its frames, as the client sent them.
    pub sent: Vec<u8>,
    /// Its encoded fields.
    pub fields: Vec<u8>,
    priority: Vec<u8>,
    flags: u8,
    stream: u32,
}

impl Block {
    /// Appends the block to `out` with other fields, in as few frames as possible.
    pub fn write(&self, mut fields: &[u8], out: &mut Vec<u8>) {
        let mut head = Head { length: 0, kind: HEADERS, flags: self.flags, stream: self.stream };
        let mut priority = self.priority.as_slice();
        while head.flags & END_HEADERS == 0 {
            let fragment = take(&mut fields, PAYLOAD_MAX - priority.len());
            head.length = priority.len() + fragment.len();
            let end = if fields.is_empty() { END_HEADERS } else { 0 };
            head.flags |= end;

            out.extend_from_slice(&head.bytes());
            out.extend_from_slice(std::mem::take(&mut priority));
            out.extend_from_slice(fragment);
            head = Head { kind: CONTINUATION, flags: end, ..head };
        }
    }
}
