//! Writer of messages from the end to the start: the length of a message is known when its header is written, so
//! nothing is measured twice or moved.

use super::{BYTES, FIXED64, NESTING_MAX, VARINT};
use bytes::Bytes;
use std::cell::Cell;

/// Largest buffer that a thread keeps between messages, in bytes.
const BUFFER_MAX: usize = 32 * 1024;

thread_local! {
    /// Buffer of [`ReverseWriter::reused`].
    static BUFFER: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// Buffer that grows at the front. Fields are written in reverse order.
#[derive(Debug, Default)]
pub struct ReverseWriter {
    buffer: Vec<u8>,
    /// Start of the written bytes.
    start: usize,
    nesting: usize,
    too_deep: bool,
    /// Whether the buffer goes back to the thread.
    is_reused: bool,
}

/// The document is nested more deeply than can be encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the object nests more than {NESTING_MAX} protobuf messages")]
pub struct TooDeep;

impl ReverseWriter {
    /// Empty buffer with this capacity.
    pub fn with_capacity(capacity: usize) -> ReverseWriter {
        ReverseWriter { buffer: vec![0; capacity], start: capacity, ..ReverseWriter::default() }
    }

    /// Empty buffer for a message of unknown size. It has the capacity that earlier messages of this thread needed.
    pub fn reused() -> ReverseWriter {
        let buffer = BUFFER.take();
        ReverseWriter { start: buffer.len(), buffer, is_reused: true, ..ReverseWriter::default() }
    }

    /// Written bytes.
    #[inline]
    pub fn len(&self) -> usize {
        self.buffer.len() - self.start
    }

    /// Whether the output is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Writes bytes.
    #[inline]
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.prepend(bytes.len()).copy_from_slice(bytes);
    }

    /// Writes a varint field.
    #[inline]
    pub fn number(&mut self, field: u32, number: u64) {
        self.header(tag(field, VARINT), number);
    }

    /// Writes a float field.
    pub fn double(&mut self, field: u32, number: f64) {
        self.bytes(&number.to_le_bytes());
        self.varint(tag(field, FIXED64));
    }

    /// Writes a field with text or bytes.
    pub fn text(&mut self, field: u32, text: &[u8]) {
        self.bytes(text);
        self.begin(field, text.len());
    }

    /// Writes a field with the message that `write` writes.
    pub fn message(&mut self, field: u32, write: impl FnOnce(&mut ReverseWriter)) {
        let before = self.len();

        self.nesting += 1;
        if self.nesting > NESTING_MAX {
            self.too_deep = true;
        } else {
            write(self);
        }
        self.nesting -= 1;

        self.begin(field, self.len() - before);
    }

    /// Writes the header of a field with content of this length, which follows or is written already.
    #[inline]
    pub fn begin(&mut self, field: u32, length: usize) {
        self.header(tag(field, BYTES), length as u64);
    }

    /// The written bytes.
    ///
    /// # Errors
    /// [`TooDeep`]
    pub fn finish(self) -> Result<Bytes, TooDeep> {
        if self.too_deep {
            return Err(TooDeep);
        }

        if self.is_reused && self.buffer.len() <= BUFFER_MAX {
            let message = Bytes::copy_from_slice(&self.buffer[self.start..]);
            BUFFER.set(self.buffer);
            return Ok(message);
        }

        // Cached and stored messages should not keep unused capacity.
        if self.start > self.len() / 8 {
            return Ok(Bytes::copy_from_slice(&self.buffer[self.start..]));
        }
        Ok(Bytes::from(self.buffer).slice(self.start..))
    }

    /// Writes a tag and the varint after it.
    #[inline]
    fn header(&mut self, tag: u64, number: u64) {
        // In most fields, both have one byte.
        if (tag | number) < 0x80 {
            self.bytes(&[tag as u8, number as u8]);
            return;
        }

        self.varint(number);
        self.varint(tag);
    }

    fn varint(&mut self, mut number: u64) {
        let bits = u64::BITS - (number | 1).leading_zeros();
        for digit in self.prepend(bits.div_ceil(7) as usize) {
            *digit = if number < 0x80 { number as u8 } else { number as u8 | 0x80 };
            number >>= 7;
        }
    }

    /// Adds `length` bytes at the start, which the caller must overwrite.
    #[inline]
    fn prepend(&mut self, length: usize) -> &mut [u8] {
        if self.start < length {
            self.grow(length);
        }

        self.start -= length;
        &mut self.buffer[self.start..][..length]
    }

    /// Reserves `more` bytes, and at least doubles the buffer.
    #[cold]
    fn grow(&mut self, more: usize) {
        let written = self.len();
        let capacity = (written + more).max(self.buffer.len() * 2).max(256);
        let mut buffer = vec![0; capacity];

        buffer[capacity - written..].copy_from_slice(&self.buffer[self.start..]);
        self.start = capacity - written;
        self.buffer = buffer;
    }
}

fn tag(field: u32, wire: u8) -> u64 {
    u64::from(field) << 3 | u64::from(wire)
}

fn varint(mut number: u64) -> ([u8; 10], usize) {
    let mut digits = [0; 10];
    let mut length = 0;
    loop {
        let low = number.to_le_bytes()[0] & 0x7f;
        number >>= 7;
        digits[length] = if number > 0 { low | 0x80 } else { low };
        length += 1;
        if number == 0 {
            return (digits, length);
        }
    }
}

/// Appends a field with text, bytes or a message.
pub fn put_text(field: u32, text: &[u8], out: &mut Vec<u8>) {
    for number in [tag(field, BYTES), text.len() as u64] {
        let (digits, length) = varint(number);
        out.extend_from_slice(&digits[..length]);
    }
    out.extend_from_slice(text);
}

/// Number of bytes that [`put_text`] adds for a text of this length.
pub fn text_len(field: u32, length: usize) -> usize {
    let (_, tag_len) = varint(tag(field, BYTES));
    let (_, length_len) = varint(length as u64);
    tag_len + length_len + length
}

#[cfg(test)]
mod tests {
    use super::super::{FieldContent, Fields};
    use super::*;
    use pintle_meta::value::STACK_SIZE;

    #[test]
    fn round_trips_fields() {
        for capacity in [0, 7, 1000] {
            let mut out = ReverseWriter::with_capacity(capacity);
            out.double(4, 0.5);
            out.message(3, |out| {
                out.number(1, u64::MAX);
                out.text(200, &[b'x'; 300]);
            });
            out.text(2, b"");
            out.number(1, 0);
            let bytes = out.finish().unwrap();

            let fields: Vec<_> = Fields::new(&bytes).map(Result::unwrap).collect();
            assert_eq!(fields[..2], [(1, FieldContent::Varint(0)), (2, FieldContent::Bytes(b""))]);
            assert_eq!(fields[3], (4, FieldContent::Fixed64(0.5f64.to_bits())));

            let FieldContent::Bytes(inner) = fields[2].1 else { panic!("{fields:?}") };
            let inner: Vec<_> = Fields::new(inner).map(Result::unwrap).collect();
            assert_eq!(
                inner,
                [(200, FieldContent::Bytes(&[b'x'; 300])), (1, FieldContent::Varint(u64::MAX))]
            );
        }
    }

    #[test]
    fn rejects_deep_nesting() {
        fn nest(out: &mut ReverseWriter, levels: usize) {
            if levels > 0 {
                out.message(1, |out| nest(out, levels - 1));
            }
        }

        let check_limits = || {
            for (levels, fits) in [(NESTING_MAX, true), (NESTING_MAX + 1, false), (NESTING_MAX * 2, false)] {
                let mut out = ReverseWriter::default();
                nest(&mut out, levels);
                assert_eq!(out.finish().is_ok(), fits, "{levels}");
            }
        };
        std::thread::Builder::new().stack_size(STACK_SIZE).spawn(check_limits).unwrap().join().unwrap();
    }
}
