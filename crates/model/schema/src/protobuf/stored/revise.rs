//! Copies a stored message with another resourceVersion.

use super::plan::Kind;
use super::scalars::Decimal;
use super::scan::{Scanner, Span, tag};
use crate::protobuf::wire::{BYTES, text_len};
use crate::types::Struct;

/// A stored message with a new resourceVersion, in the parts that are copied.
pub(crate) struct Revised<'a> {
    object: Around<'a>,
    metadata: Around<'a>,
    revision: Decimal,
}

/// A message without one of its fields.
struct Around<'a> {
    before: &'a [u8],
    number: u32,
    after: &'a [u8],
}

impl<'a> Revised<'a> {
    /// `message` must have passed [`check`](super::check()). `None` if it lacks the field of the resourceVersion,
    /// which servers write even if it is empty.
    pub(crate) fn new(ty: &Struct, message: &'a [u8], revision: u64) -> Option<Revised<'a>> {
        let plan = ty.plan()?;
        let member = &plan.members[plan.metadata?];
        let (object, metadata) = Around::find(message, member.number)?;

        let Kind::Struct(metadata_type) = &member.kind else { return None };
        let plan = metadata_type.plan()?;
        let resource_version = &plan.members[plan.resource_version?];
        let (metadata, _) = Around::find(metadata, resource_version.number)?;

        Some(Revised { object, metadata, revision: Decimal::new(revision) })
    }

    /// Leaves out all fields but the metadata.
    pub(crate) fn only_metadata(self) -> Revised<'a> {
        Revised { object: Around { before: &[], number: self.object.number, after: &[] }, ..self }
    }

    /// Length of the message.
    pub(crate) fn len(&self) -> usize {
        self.object.len_with(self.metadata_len())
    }

    /// Appends the message.
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        let revision = self.revision.as_bytes();

        out.extend_from_slice(self.object.before);
        put_header(self.object.number, self.metadata_len(), out);
        out.extend_from_slice(self.metadata.before);
        put_header(self.metadata.number, revision.len(), out);
        out.extend_from_slice(revision);
        out.extend_from_slice(self.metadata.after);
        out.extend_from_slice(self.object.after);
    }

    fn metadata_len(&self) -> usize {
        self.metadata.len_with(self.revision.as_bytes().len())
    }
}

impl<'a> Around<'a> {
    /// Splits a message at the first length-delimited field with this number, and returns its content too.
    fn find(message: &'a [u8], number: u32) -> Option<(Around<'a>, &'a [u8])> {
        let mut scanner = Scanner::new(message, Span::of(message))?;
        loop {
            let start = scanner.position();
            let (found, content) = scanner.tagged()?;
            if found == tag(number, BYTES) {
                let around = Around { before: &message[..start], number, after: &message[content.end..] };
                return Some((around, content.bytes(message)?));
            }
        }
    }

    /// Length of the message if the field has content of this length.
    fn len_with(&self, content: usize) -> usize {
        self.before.len() + text_len(self.number, content) + self.after.len()
    }
}

/// Appends the tag and the length of a length-delimited field.
pub(crate) fn put_header(number: u32, length: usize, out: &mut Vec<u8>) {
    for mut varint in [tag(number, BYTES), length as u64] {
        while varint >= 0x80 {
            out.push(varint.to_le_bytes()[0] | 0x80);
            varint >>= 7;
        }
        out.push(varint.to_le_bytes()[0]);
    }
}
