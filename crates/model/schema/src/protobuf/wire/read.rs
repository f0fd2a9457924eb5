//! Reader of message fields without copies. Groups are skipped.

use super::{BYTES, END_GROUP, FIXED32, FIXED64, GROUP, VARINT, WireError};

/// Content of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldContent<'a> {
    /// A number of variable length.
    Varint(u64),
    /// Eight bytes.
    Fixed64(u64),
    /// Four bytes.
    Fixed32(u32),
    /// Text, a message, or packed numbers.
    Bytes(&'a [u8]),
    /// A group. Kubernetes types have none.
    Group,
}

impl FieldContent<'_> {
    /// Wire type.
    #[inline]
    pub(crate) fn wire(self) -> u8 {
        match self {
            FieldContent::Varint(_) => VARINT,
            FieldContent::Fixed64(_) => FIXED64,
            FieldContent::Fixed32(_) => FIXED32,
            FieldContent::Bytes(_) => BYTES,
            FieldContent::Group => GROUP,
        }
    }
}

/// Iterator over the fields of a message. Ends after the first error.
#[derive(Clone, Debug)]
pub struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    /// Fields of this message.
    pub fn new(message: &'a [u8]) -> Fields<'a> {
        Fields(message)
    }

    /// Bytes that are not read yet.
    pub(crate) fn rest(&self) -> &'a [u8] {
        self.0
    }

    #[inline(always)]
    fn next_field(&mut self) -> Result<(u32, FieldContent<'a>), WireError> {
        let (tag, wire) = self.tag()?;
        if wire == END_GROUP {
            return Err(WireError::EndGroup);
        }

        // Go counts fields in an i32.
        let number = (tag >> 3) as i32;
        if number <= 0 {
            return Err(WireError::IllegalTag { number, wire });
        }
        Ok((number.cast_unsigned(), self.content(wire)?))
    }

    #[inline(always)]
    fn tag(&mut self) -> Result<(u64, u8), WireError> {
        let tag = varint(&mut self.0)?;
        Ok((tag, tag.to_le_bytes()[0] & 7))
    }

    #[inline(always)]
    fn content(&mut self, wire: u8) -> Result<FieldContent<'a>, WireError> {
        Ok(match wire {
            VARINT => FieldContent::Varint(varint(&mut self.0)?),
            FIXED64 => FieldContent::Fixed64(u64::from_le_bytes(self.array()?)),
            FIXED32 => FieldContent::Fixed32(u32::from_le_bytes(self.array()?)),
            BYTES => {
                let length = varint(&mut self.0)?;
                let length = i64::try_from(length).map_err(|_| WireError::NegativeLength)?;
                let length = usize::try_from(length).map_err(|_| WireError::Truncated)?;
                FieldContent::Bytes(self.take(length)?)
            }
            GROUP => {
                self.skip_group()?;
                FieldContent::Group
            }
            other => return Err(WireError::IllegalWire(other)),
        })
    }

    /// Counts nested groups instead of recursing.
    fn skip_group(&mut self) -> Result<(), WireError> {
        let mut depth = 1usize;
        while depth > 0 {
            let (_, wire) = self.tag()?;
            match wire {
                GROUP => depth += 1,
                END_GROUP => depth -= 1,
                wire => drop(self.content(wire)?),
            }
        }
        Ok(())
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], WireError> {
        let (taken, rest) = self.0.split_first_chunk::<N>().ok_or(WireError::Truncated)?;
        self.0 = rest;
        Ok(*taken)
    }

    #[inline(always)]
    fn take(&mut self, length: usize) -> Result<&'a [u8], WireError> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or(WireError::Truncated)?;
        self.0 = rest;
        Ok(taken)
    }
}

impl<'a> Iterator for Fields<'a> {
    type Item = Result<(u32, FieldContent<'a>), WireError>;

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        if self.0.is_empty() {
            return None;
        }

        let field = self.next_field();
        if field.is_err() {
            self.0 = &[];
        }
        Some(field)
    }
}

/// The content of the length-delimited field at `path`, such as `[2, 10]` for the node of a Pod. The last one of a
/// repeated field counts. The search in a message ends at truncated bytes.
pub fn find<'a>(mut message: &'a [u8], path: &[u32]) -> Option<&'a [u8]> {
    for wanted in path {
        let mut found = None;
        let mut fields = Fields::new(message);
        while let Some(Ok((number, content))) = fields.next() {
            if number == *wanted
                && let FieldContent::Bytes(bytes) = content
            {
                found = Some(bytes);
            }
        }
        message = found?;
    }
    Some(message)
}

/// Removes a varint from the start of `rest`.
///
/// # Errors
/// [`WireError::Truncated`] or [`WireError::Overflow`].
#[inline(always)]
pub fn varint(rest: &mut &[u8]) -> Result<u64, WireError> {
    // Most varints have one byte.
    if let Some((byte, after)) = rest.split_first()
        && *byte < 0x80
    {
        *rest = after;
        return Ok(u64::from(*byte));
    }
    long_varint(rest)
}

fn long_varint(rest: &mut &[u8]) -> Result<u64, WireError> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let (byte, after) = rest.split_first().ok_or(WireError::Truncated)?;
        *rest = after;
        number |= u64::from(byte & 0x7f) << shift;
        if *byte < 0x80 {
            return Ok(number);
        }
    }
    Err(WireError::Overflow)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Result<Vec<(u32, FieldContent<'_>)>, WireError> {
        Fields::new(bytes).collect()
    }

    #[test]
    fn reads_all_wire_types() {
        let message = [
            &[0x08, 0x96, 0x01][..],
            &[0x11, 1, 0, 0, 0, 0, 0, 0, 0],
            &[0x1a, 2, b'a', b'b'],
            &[0x25, 2, 0, 0, 0],
            // Field 5: a group with a number and a group inside.
            &[0x2b, 0x08, 0x01, 0x33, 0x34, 0x2c],
        ]
        .concat();
        let expected = [
            (1, FieldContent::Varint(150)),
            (2, FieldContent::Fixed64(1)),
            (3, FieldContent::Bytes(b"ab")),
            (4, FieldContent::Fixed32(2)),
            (5, FieldContent::Group),
        ];

        assert_eq!(read(&message).unwrap(), expected);
    }

    #[test]
    fn errors_match_kube_apiserver() {
        for (bytes, text) in [
            (&[0x08][..], "unexpected EOF"),
            (&[0x0a, 5, b'a'], "unexpected EOF"),
            (&[0x09, 0, 0], "unexpected EOF"),
            (&[0x0b, 0x08, 0x01], "unexpected EOF"),
            (&[0xff; 20], "proto: integer overflow"),
            (
                &[0x0a, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01],
                "proto: negative length found during unmarshaling",
            ),
            (&[0x0e], "proto: illegal wireType 6"),
            (&[0x00, 0x00], "illegal tag 0 (wire type 0)"),
            (&[0x0c], "wiretype end group for non-group"),
        ] {
            assert_eq!(read(bytes).unwrap_err().to_string(), text, "{bytes:x?}");
        }
    }

    #[test]
    fn nested_groups_need_no_stack() {
        let bomb = vec![0x0b; 1 << 20];
        assert_eq!(read(&bomb), Err(WireError::Truncated));
    }
}
