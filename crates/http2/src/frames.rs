//! Frames (RFC 9113, section 4), parsed as far as necessary to find header blocks. All other data passes unchanged.

use crate::Malformed;
use crate::head::{
    CONTINUATION, END_HEADERS, FRAMES_MAX, HAS_PRIORITY, HEAD, HEADERS, Head, PADDED, PAYLOAD_MAX, PREFACE,
    PRIORITY_LENGTH, take,
};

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
