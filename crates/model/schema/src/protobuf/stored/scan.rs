//! Reads the fields of a message as positions in the outermost one.

use super::plan::{Role, Rule, Rules};
use crate::protobuf::wire::{BYTES, Fields, VARINT, varint};

/// Part of the input.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Span {
    pub(super) start: usize,
    pub(super) end: usize,
}

impl Span {
    pub(super) fn of(input: &[u8]) -> Span {
        Span { start: 0, end: input.len() }
    }

    #[inline(always)]
    pub(super) fn len(self) -> usize {
        self.end - self.start
    }

    #[inline(always)]
    pub(super) fn bytes(self, input: &[u8]) -> Option<&[u8]> {
        input.get(self.start..self.end)
    }
}

/// Content of a field.
#[derive(Clone, Copy)]
pub(super) struct Scanned {
    /// The bytes of a varint, or those after a length.
    pub(super) content: Span,
    /// Whether the varint or the length is 0.
    pub(super) is_zero: bool,
}

/// Position in a message. Methods return `None` for an invalid one.
pub(super) struct Scanner<'a> {
    /// The input up to the end of the message.
    input: &'a [u8],
    position: usize,
}

impl<'a> Scanner<'a> {
    #[inline(always)]
    pub(super) fn new(input: &'a [u8], message: Span) -> Option<Scanner<'a>> {
        Some(Scanner { input: input.get(..message.end)?, position: message.start })
    }

    #[inline(always)]
    pub(super) fn position(&self) -> usize {
        self.position
    }

    #[inline(always)]
    pub(super) fn is_at_end(&self) -> bool {
        self.position >= self.input.len()
    }

    /// The next field and its rule. Only varints and length-delimited fields can be known.
    #[inline(always)]
    pub(super) fn field(&mut self, rules: &Rules) -> Option<(Rule, Scanned)> {
        let start = self.position;
        let tag = self.varint()?;
        let number = usize::try_from(tag >> 3).ok()?;
        let rule = rules.fields.get(number).copied().unwrap_or(Rule::UNKNOWN);
        if rule.wire == wire_type(tag) {
            return Some((rule, self.content(rule.wire)?));
        }

        if rule.role != Role::Unknown {
            return None;
        }
        self.position = end_of_unknown(self.input, start, tag)?;
        Some((rule, Scanned { content: Span { start, end: self.position }, is_zero: false }))
    }

    /// The tag and the content of the next field, which must be a varint or length-delimited.
    #[inline(always)]
    pub(super) fn tagged(&mut self) -> Option<(u64, Span)> {
        let tag = self.varint()?;
        Some((tag, self.content(wire_type(tag))?.content))
    }

    /// The content of the next field, which must have this tag.
    #[inline(always)]
    pub(super) fn expect(&mut self, number: u32, wire: u8) -> Option<Span> {
        if self.varint()? != tag(number, wire) {
            return None;
        }
        Some(self.content(wire)?.content)
    }

    #[inline(always)]
    fn content(&mut self, wire: u8) -> Option<Scanned> {
        let start = self.position;
        let number = self.varint()?;
        let is_zero = number == 0;
        if wire == VARINT {
            return Some(Scanned { content: Span { start, end: self.position }, is_zero });
        }

        let start = self.position;
        let length = usize::try_from(number).ok()?;
        if wire != BYTES || length > self.input.len() - start {
            return None;
        }

        self.position = start + length;
        Some(Scanned { content: Span { start, end: self.position }, is_zero })
    }

    #[inline(always)]
    pub(super) fn varint(&mut self) -> Option<u64> {
        let first = *self.input.get(self.position)?;
        if first < 0x80 {
            self.position += 1;
            return Some(u64::from(first));
        }

        // The tags of all fields from 16 on have two bytes.
        let second = *self.input.get(self.position + 1)?;
        if second < 0x80 {
            self.position += 2;
            return Some(u64::from(first & 0x7f) | u64::from(second) << 7);
        }

        let (number, end) = long_varint(self.input, self.position)?;
        self.position = end;
        Some(number)
    }
}

/// Tag of a field.
#[inline(always)]
pub(super) fn tag(number: u32, wire: u8) -> u64 {
    u64::from(number) << 3 | u64::from(wire)
}

#[inline(always)]
fn wire_type(tag: u64) -> u8 {
    tag.to_le_bytes()[0] & 7
}

/// The varint at `start`, and its end.
fn long_varint(input: &[u8], start: usize) -> Option<(u64, usize)> {
    let mut rest = input.get(start..)?;
    let number = varint(&mut rest).ok()?;
    Some((number, input.len() - rest.len()))
}

#[cold]
fn end_of_unknown(input: &[u8], start: usize, tag: u64) -> Option<usize> {
    let mut fields = Fields::new(input.get(start..)?);
    let (number, _) = fields.next()?.ok()?;
    // Go truncates a larger number, and may then know the field.
    if u64::from(number) != tag >> 3 {
        return None;
    }
    Some(input.len() - fields.rest().len())
}
