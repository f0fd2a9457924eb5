//! HPACK header compression of HTTP/2 (RFC 7541). Fields are decoded with the dynamic table of the connection, and
//! encoded without one. Strings stay Huffman-coded unless their text is needed.

use super::HEAD_MAX;
pub(super) use pintle_http2::Malformed;
use pintle_http2::huffman;
use std::borrow::Cow;
use std::collections::VecDeque;

/// Maximum size of the dynamic table, in bytes as HPACK counts them: the default of HTTP/2.
const TABLE_MAX: usize = 4096;
/// Overhead of a table entry, in bytes (RFC 7541, section 4.1).
const FIELD_COST: usize = 32;
/// Entries of the static table that are named `:path`.
const PATHS: std::ops::RangeInclusive<usize> = 4..=5;

/// Names in the static table (RFC 7541, appendix A), starting at index 1.
const NAMES: [&str; 61] = [
    ":authority",
    ":method",
    ":method",
    ":path",
    ":path",
    ":scheme",
    ":scheme",
    ":status",
    ":status",
    ":status",
    ":status",
    ":status",
    ":status",
    ":status",
    "accept-charset",
    "accept-encoding",
    "accept-language",
    "accept-ranges",
    "accept",
    "access-control-allow-origin",
    "age",
    "allow",
    "authorization",
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-length",
    "content-location",
    "content-range",
    "content-type",
    "cookie",
    "date",
    "etag",
    "expect",
    "expires",
    "from",
    "host",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-range",
    "if-unmodified-since",
    "last-modified",
    "link",
    "location",
    "max-forwards",
    "proxy-authenticate",
    "proxy-authorization",
    "range",
    "referer",
    "refresh",
    "retry-after",
    "server",
    "set-cookie",
    "strict-transport-security",
    "transfer-encoding",
    "user-agent",
    "vary",
    "via",
    "www-authenticate",
];

/// String literal as the client sent it.
#[derive(Clone, Debug, PartialEq)]
struct Text<'a> {
    bytes: Cow<'a, [u8]>,
    is_compressed: bool,
}

/// Header field.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Field<'a> {
    name: Name<'a>,
    /// `None` if the value is that of the static table entry.
    value: Option<Text<'a>>,
}

#[derive(Clone, Debug, PartialEq)]
enum Name<'a> {
    /// Index into the static table, starting at 1.
    Static(usize),
    Text(Text<'a>),
}

/// Result of decoding the start of a header block.
#[derive(Debug, PartialEq)]
pub(super) enum Next<'a> {
    /// Field, and its encoded length in bytes.
    Field(Field<'a>, usize),
    /// Dynamic table size update, and its encoded length in bytes.
    Nothing(usize),
    /// The representation is incomplete.
    Incomplete,
    /// Field whose value exceeds [`HEAD_MAX`], and its encoded length in bytes.
    TooLarge(usize),
}

impl<'a> Text<'a> {
    fn plain(bytes: &'a [u8]) -> Text<'a> {
        Text { bytes: Cow::Borrowed(bytes), is_compressed: false }
    }

    fn decompressed(self) -> Result<Text<'a>, Malformed> {
        if !self.is_compressed {
            return Ok(self);
        }
        let mut bytes = Vec::with_capacity(self.bytes.len() * 8 / 5);
        huffman::decode(&self.bytes, |byte| bytes.push(byte))?;
        Ok(Text { bytes: Cow::Owned(bytes), is_compressed: false })
    }

    /// Returns the length of the decoded string, in bytes.
    fn length(&self) -> Result<usize, Malformed> {
        let mut length = self.bytes.len();
        if self.is_compressed {
            length = 0;
            huffman::decode(&self.bytes, |_| length += 1)?;
        }
        Ok(length)
    }

    fn borrowed(&self) -> Text<'_> {
        Text { bytes: Cow::Borrowed(&self.bytes), is_compressed: self.is_compressed }
    }

    fn into_owned(self) -> Text<'static> {
        Text { bytes: Cow::Owned(self.bytes.into_owned()), is_compressed: self.is_compressed }
    }

    fn write(&self, out: &mut Vec<u8>) {
        integer(out, if self.is_compressed { 0x80 } else { 0 }, 7, self.bytes.len());
        out.extend_from_slice(&self.bytes);
    }
}

impl Name<'_> {
    fn is_path(&self) -> bool {
        match self {
            Name::Static(entry) => PATHS.contains(entry),
            Name::Text(text) => *text.bytes == *b":path",
        }
    }

    fn length(&self) -> Result<usize, Malformed> {
        match self {
            Name::Static(entry) => Ok(NAMES[entry - 1].len()),
            Name::Text(text) => text.length(),
        }
    }

    fn borrowed(&self) -> Name<'_> {
        match self {
            Name::Static(entry) => Name::Static(*entry),
            Name::Text(text) => Name::Text(text.borrowed()),
        }
    }

    fn into_owned(self) -> Name<'static> {
        match self {
            Name::Static(entry) => Name::Static(entry),
            Name::Text(text) => Name::Text(text.into_owned()),
        }
    }
}

impl<'a> Field<'a> {
    pub(super) fn new(name: &'a str, value: &'a [u8]) -> Field<'a> {
        Field { name: Name::Text(Text::plain(name.as_bytes())), value: Some(Text::plain(value)) }
    }

    /// Returns the request path, if the field carries one as a literal.
    pub(super) fn path(&self) -> Option<&[u8]> {
        self.value.as_ref().filter(|_| self.name.is_path()).map(|path| &*path.bytes)
    }

    /// Returns whether this is a pseudo-header field. Requests have them, trailers do not.
    pub(super) fn is_pseudo(&self) -> bool {
        match &self.name {
            Name::Static(entry) => NAMES[entry - 1].starts_with(':'),
            Name::Text(text) => text.bytes.starts_with(b":"),
        }
    }

    /// Encodes the field without using or changing the dynamic table.
    pub(super) fn write(&self, out: &mut Vec<u8>) {
        match (&self.name, &self.value) {
            (Name::Static(entry), None) => return integer(out, 0x80, 7, *entry),
            (Name::Static(entry), Some(_)) => integer(out, 0, 4, *entry),
            (Name::Text(text), _) => {
                out.push(0);
                text.write(out);
            }
        }
        self.value.as_ref().unwrap_or(&Text::plain(b"")).write(out);
    }
}

/// Appends an integer whose prefix has `prefix` bits and follows `flags` (RFC 7541, section 5.1).
fn integer(out: &mut Vec<u8>, flags: u8, prefix: u32, value: usize) {
    let most = (1_usize << prefix) - 1;
    if value < most {
        return out.push(flags | value as u8);
    }
    out.push(flags | most as u8);
    let mut rest = value - most;
    while rest >= 0x80 {
        out.push(0x80 | (rest & 0x7f) as u8);
        rest >>= 7;
    }
    out.push(rest as u8);
}

/// Dynamic table of a connection (RFC 7541, section 2.3.2).
#[derive(Debug)]
pub(super) struct Table {
    /// Entries with their sizes, newest first.
    fields: VecDeque<(Field<'static>, usize)>,
    size: usize,
    limit: usize,
}

impl Default for Table {
    fn default() -> Table {
        Table { fields: VecDeque::new(), size: 0, limit: TABLE_MAX }
    }
}

impl Table {
    /// Decodes the representation at the start of `bytes`. Only paths are Huffman-decoded.
    ///
    /// # Errors
    /// [`Malformed`], when the representation violates RFC 7541.
    pub(super) fn next<'a>(&'a mut self, bytes: &'a [u8]) -> Result<Next<'a>, Malformed> {
        let Some(first) = bytes.first() else { return Ok(Next::Incomplete) };
        let prefix = match first {
            0x80.. => 7,
            0x40.. => 6,
            0x20.. => 5,
            _ => 4,
        };
        let mut reader = Reader { bytes, at: 0 };
        let Some(number) = reader.integer(prefix)? else { return Ok(Next::Incomplete) };
        if prefix == 7 {
            return Ok(Next::Field(self.field(number)?, reader.at));
        }
        if prefix == 5 {
            if number > TABLE_MAX {
                return Err(Malformed);
            }
            self.limit = number;
            self.evict(0);
            return Ok(Next::Nothing(reader.at));
        }
        let name = match number {
            0 => match reader.string()? {
                Read::Whole(text) => Name::Text(text.decompressed()?),
                Read::Incomplete => return Ok(Next::Incomplete),
                Read::TooLarge(_) => return Err(Malformed),
            },
            entry => self.field(entry)?.name.into_owned(),
        };
        let is_indexed = prefix == 6;
        match reader.string()? {
            Read::Whole(mut value) => {
                if name.is_path() {
                    value = value.decompressed()?;
                }
                let field = Field { name, value: Some(value) };
                if is_indexed {
                    self.insert(&field)?;
                }
                Ok(Next::Field(field, reader.at))
            }
            Read::Incomplete => Ok(Next::Incomplete),
            Read::TooLarge(end) => {
                if is_indexed {
                    self.evict(usize::MAX);
                }
                Ok(Next::TooLarge(end))
            }
        }
    }

    fn field(&self, entry: usize) -> Result<Field<'_>, Malformed> {
        match entry.checked_sub(NAMES.len() + 1) {
            Some(recent) => {
                let (field, _) = self.fields.get(recent).ok_or(Malformed)?;
                Ok(Field { name: field.name.borrowed(), value: field.value.as_ref().map(Text::borrowed) })
            }
            None if entry == 0 => Err(Malformed),
            None => Ok(Field { name: Name::Static(entry), value: None }),
        }
    }

    fn insert(&mut self, field: &Field<'_>) -> Result<(), Malformed> {
        let value = field.value.as_ref().map_or(Ok(0), Text::length)?;
        let size = FIELD_COST + field.name.length()? + value;
        self.evict(size);
        if size <= self.limit {
            self.size += size;
            let (name, value) = (field.name.clone(), field.value.clone());
            let field = Field { name: name.into_owned(), value: value.map(Text::into_owned) };
            self.fields.push_front((field, size));
        }
        Ok(())
    }

    /// Evicts the oldest entries until `room` bytes are free.
    fn evict(&mut self, room: usize) {
        while self.size.saturating_add(room) > self.limit
            && let Some((_, size)) = self.fields.pop_back()
        {
            self.size -= size;
        }
    }
}

struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

enum Read<'a> {
    Whole(Text<'a>),
    Incomplete,
    /// Offset of the end of the string.
    TooLarge(usize),
}

impl<'a> Reader<'a> {
    fn integer(&mut self, prefix: u32) -> Result<Option<usize>, Malformed> {
        let most = (1_usize << prefix) - 1;
        let Some(first) = self.bytes.get(self.at) else { return Ok(None) };
        self.at += 1;
        let mut value = usize::from(*first) & most;
        if value < most {
            return Ok(Some(value));
        }
        // Four bytes hold more than any valid value.
        for shift in [0, 7, 14, 21] {
            let Some(byte) = self.bytes.get(self.at) else { return Ok(None) };
            self.at += 1;
            value += usize::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(Some(value));
            }
        }
        Err(Malformed)
    }

    fn string(&mut self) -> Result<Read<'a>, Malformed> {
        let Some(first) = self.bytes.get(self.at) else { return Ok(Read::Incomplete) };
        let Some(length) = self.integer(7)? else { return Ok(Read::Incomplete) };
        let end = self.at + length;
        if length > HEAD_MAX {
            return Ok(Read::TooLarge(end));
        }
        let Some(text) = self.bytes.get(self.at..end) else { return Ok(Read::Incomplete) };
        self.at = end;
        Ok(Read::Whole(Text { bytes: Cow::Borrowed(text), is_compressed: first & 0x80 != 0 }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decodes a whole header block into names and values.
    fn read(table: &mut Table, mut block: &[u8]) -> Vec<(String, String)> {
        let mut read = Vec::new();
        while !block.is_empty() {
            let used = match table.next(block).unwrap() {
                Next::Field(field, used) => {
                    let text = |text: Text<'_>| {
                        String::from_utf8(text.decompressed().unwrap().bytes.into_owned()).unwrap()
                    };
                    let name = match field.name {
                        Name::Static(entry) => NAMES[entry - 1].to_owned(),
                        Name::Text(name) => text(name),
                    };
                    read.push((name, field.value.map(text).unwrap_or_default()));
                    used
                }
                Next::Nothing(used) => used,
                other => panic!("{other:?}"),
            };
            block = &block[used..];
        }
        read
    }

    fn pairs(fields: &[(&str, &str)]) -> Vec<(String, String)> {
        fields.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    /// Requests of RFC 7541, appendix C.3. The second and third refer to table entries of the first.
    #[test]
    fn indexed_fields_are_decoded_with_the_dynamic_table() {
        let mut table = Table::default();
        let first = b"\x82\x86\x84\x41\x0fwww.example.com";
        let line = [(":method", ""), (":scheme", ""), (":path", "")];
        let host = (":authority", "www.example.com");
        assert_eq!(read(&mut table, first), pairs(&[line[0], line[1], line[2], host]));
        let second = b"\x82\x86\x84\xbe\x58\x08no-cache";
        let cache = ("cache-control", "no-cache");
        assert_eq!(read(&mut table, second), pairs(&[line[0], line[1], line[2], host, cache]));
        let third = b"\x82\x87\x85\xbf\x40\x0acustom-key\x0ccustom-value";
        let custom = ("custom-key", "custom-value");
        assert_eq!(read(&mut table, third), pairs(&[line[0], line[1], line[2], host, custom]));
        assert_eq!(table.size, 164, "table size in the RFC");
    }

    #[test]
    fn old_entries_are_evicted_and_large_fields_clear_the_table() {
        let mut table = Table::default();
        let field = |name: &str, length: usize| {
            let mut out = vec![0x40];
            Text::plain(name.as_bytes()).write(&mut out);
            Text::plain("v".repeat(length).as_bytes()).write(&mut out);
            out
        };
        read(&mut table, &[field("a", 2000), field("b", 1900), field("c", 100)].concat());
        assert_eq!(table.fields.len(), 2);
        read(&mut table, &field("d", 5000));
        assert_eq!((table.fields.len(), table.size), (0, 0));
        assert_eq!(table.next(&[0xbe]), Err(Malformed), "the table is empty");
    }

    #[test]
    fn encoded_fields_do_not_use_the_dynamic_table() {
        let mut table = Table::default();
        let mut out = Vec::new();
        let value = "v".repeat(70_000);
        Field { name: Name::Static(2), value: None }.write(&mut out);
        Field { name: Name::Static(58), value: Some(Text::plain(b"kubectl")) }.write(&mut out);
        Field::new("x-long", value.as_bytes()).write(&mut out);
        let want = pairs(&[(":method", ""), ("user-agent", "kubectl"), ("x-long", &value)]);
        assert_eq!(read(&mut table, &out), want);
        assert_eq!(table.size, 0);
        assert_eq!(table.next(&out[11..100]), Ok(Next::Incomplete));
    }
}
