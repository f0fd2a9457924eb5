//! Header fields in HPACK (RFC 7541, sections 5 and 6). Strings stay Huffman-coded unless their text is needed.

use crate::{Malformed, huffman};
use std::borrow::Cow;

/// Names in the static table (RFC 7541, appendix A), starting at index 1.
#[rustfmt::skip]
pub(crate) const NAMES: [&str; 61] = [
    ":authority", ":method", ":method", ":path", ":path", ":scheme", ":scheme",
    ":status", ":status", ":status", ":status", ":status", ":status", ":status",
    "accept-charset", "accept-encoding", "accept-language", "accept-ranges", "accept",
    "access-control-allow-origin", "age", "allow", "authorization", "cache-control",
    "content-disposition", "content-encoding", "content-language", "content-length", "content-location",
    "content-range", "content-type", "cookie", "date", "etag", "expect", "expires", "from", "host",
    "if-match", "if-modified-since", "if-none-match", "if-range", "if-unmodified-since",
    "last-modified", "link", "location", "max-forwards", "proxy-authenticate", "proxy-authorization",
    "range", "referer", "refresh", "retry-after", "server", "set-cookie", "strict-transport-security",
    "transfer-encoding", "user-agent", "vary", "via", "www-authenticate",
];

/// One representation in a header block.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Field<'a> {
    /// Name and value of the table entry with this index.
    Indexed(usize),
    /// Name with a literal value.
    Literal(Name<'a>, Text<'a>, Indexing),
    /// New maximum size of the dynamic table, in bytes.
    TableSize(usize),
}

/// Name of a literal field.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Name<'a> {
    /// Name of the table entry with this index.
    Indexed(usize),
    /// Literal name.
    Text(Text<'a>),
}

/// Whether a literal field enters the dynamic table. The numbers are the first bits of its encoding.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Indexing {
    /// It does.
    Incremental = 0x40,
    /// It does not.
    Without = 0,
    /// It does not, nor that of the next hop.
    Never = 0x10,
}

impl<'a> Field<'a> {
    /// Returns a field that neither uses nor changes the dynamic table.
    pub fn new(name: &'a str, value: &'a [u8]) -> Field<'a> {
        Field::Literal(Name::Text(Text::plain(name.as_bytes())), Text::plain(value), Indexing::Without)
    }

    /// Removes one field from the start of `block`. Returns it with its encoding.
    ///
    /// # Errors
    /// If the field is incomplete.
    pub fn read(block: &mut &'a [u8]) -> Result<(Field<'a>, &'a [u8]), Malformed> {
        let start = *block;
        let field = match block.first().ok_or(Malformed)? {
            0x80.. => Field::Indexed(read_integer(block, 7)?),
            0x40.. => Field::read_literal(block, Indexing::Incremental)?,
            0x20.. => Field::TableSize(read_integer(block, 5)?),
            0x10.. => Field::read_literal(block, Indexing::Never)?,
            _ => Field::read_literal(block, Indexing::Without)?,
        };
        Ok((field, &start[..start.len() - block.len()]))
    }

    fn read_literal(block: &mut &'a [u8], indexing: Indexing) -> Result<Field<'a>, Malformed> {
        let name = match read_integer(block, indexing.prefix())? {
            0 => Name::Text(Text::read(block)?),
            index => Name::Indexed(index),
        };
        Ok(Field::Literal(name, Text::read(block)?, indexing))
    }

    /// Returns whether the field has this name. A name in the dynamic table is not found.
    pub fn has_name(&self, name: &str) -> bool {
        match *self {
            Field::Indexed(index) | Field::Literal(Name::Indexed(index), ..) => {
                NAMES.get(index.wrapping_sub(1)) == Some(&name)
            }
            // No Huffman code is longer than four bytes.
            Field::Literal(Name::Text(text), ..) if text.bytes.len() <= 4 * name.len() => {
                text.decode().is_ok_and(|text| text == name.as_bytes())
            }
            _ => false,
        }
    }

    /// Appends the encoding of the field to `out`.
    pub fn write(&self, out: &mut Vec<u8>) {
        match *self {
            Field::Indexed(index) => write_integer(0x80, 7, index, out),
            Field::TableSize(size) => write_integer(0x20, 5, size, out),
            Field::Literal(Name::Indexed(index), value, indexing) => {
                write_integer(indexing as u8, indexing.prefix(), index, out);
                value.write(out);
            }
            Field::Literal(Name::Text(name), value, indexing) => {
                out.push(indexing as u8);
                name.write(out);
                value.write(out);
            }
        }
    }
}

impl Indexing {
    /// Number of bits of the first byte that belong to the index of the name.
    fn prefix(self) -> u32 {
        if self == Indexing::Incremental { 6 } else { 4 }
    }
}

/// String literal, as the client sent it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Text<'a> {
    bytes: &'a [u8],
    is_compressed: bool,
}

impl<'a> Text<'a> {
    /// Returns a string without Huffman code.
    pub fn plain(bytes: &'a [u8]) -> Text<'a> {
        Text { bytes, is_compressed: false }
    }

    /// Returns the text.
    ///
    /// # Errors
    /// For an invalid Huffman code.
    pub fn decode(&self) -> Result<Cow<'a, [u8]>, Malformed> {
        if !self.is_compressed {
            return Ok(Cow::Borrowed(self.bytes));
        }
        huffman::decode(self.bytes).map(Cow::Owned)
    }

    fn read(block: &mut &'a [u8]) -> Result<Text<'a>, Malformed> {
        let is_compressed = block.first().ok_or(Malformed)? & 0x80 != 0;
        let length = read_integer(block, 7)?;
        Ok(Text { bytes: block.split_off(..length).ok_or(Malformed)?, is_compressed })
    }

    fn write(&self, out: &mut Vec<u8>) {
        write_integer(if self.is_compressed { 0x80 } else { 0 }, 7, self.bytes.len(), out);
        out.extend_from_slice(self.bytes);
    }
}

/// Reads an integer whose prefix has `prefix` bits.
fn read_integer(block: &mut &[u8], prefix: u32) -> Result<usize, Malformed> {
    let prefix_max = (1_usize << prefix) - 1;
    let mut value = usize::from(*block.split_off_first().ok_or(Malformed)?) & prefix_max;
    if value < prefix_max {
        return Ok(value);
    }

    // Four bytes hold more than any valid value.
    for shift in [0, 7, 14, 21] {
        let byte = block.split_off_first().ok_or(Malformed)?;
        value += usize::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(value);
        }
    }
    Err(Malformed)
}

/// Appends an integer whose prefix has `prefix` bits and follows `flags`.
fn write_integer(flags: u8, prefix: u32, value: usize, out: &mut Vec<u8>) {
    let prefix_max = (1_usize << prefix) - 1;
    out.push(flags | value.min(prefix_max) as u8);
    let Some(mut rest) = value.checked_sub(prefix_max) else { return };

    while rest >= 0x80 {
        out.push(0x80 | (rest & 0x7f) as u8);
        rest >>= 7;
    }
    out.push(rest as u8);
}
