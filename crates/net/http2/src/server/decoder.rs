//! HPACK decoder of requests (RFC 7541). Its tables hold parsed fields, so a field that a client repeats,
//! such as its token, is decoded and validated once.

use crate::hpack::NAMES;
use crate::{Field, Indexing, Malformed, Name, Text};
use bytes::Bytes;
use http::uri::{Authority, Scheme};
use http::{HeaderName, HeaderValue, Method};
use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::LazyLock;

/// Maximum size of the dynamic table, in bytes as HPACK counts them: the default of HTTP/2.
pub(super) const TABLE_MAX: usize = 4096;
/// Size of a field besides its name and value, in bytes.
pub(super) const ENTRY_OVERHEAD: usize = 32;
/// `authorization` in the static table.
const AUTHORIZATION: Name<'static> = Name::Indexed(23);

/// The static table. `:status` is invalid in requests, so its values don't matter.
static STATIC_TABLE: LazyLock<Vec<Entry>> = LazyLock::new(|| {
    let entry = |(at, name): (usize, &&str)| {
        let value = match at + 1 {
            2 => "GET",
            3 => "POST",
            4 => "/",
            5 => "/index.html",
            6 => "http",
            7 => "https",
            16 => "gzip, deflate",
            _ => "",
        };
        Entry::new(HeaderKind::parse(name.as_bytes()), name.len(), Bytes::from_static(value.as_bytes()))
    };
    NAMES.iter().enumerate().map(entry).collect()
});

/// Parsed field of a request.
#[derive(Clone, Debug)]
pub(super) enum Header {
    Method(Method),
    Scheme(Scheme),
    Authority(Authority),
    Path(Bytes),
    Regular(HeaderName, HeaderValue),
    /// It makes its request malformed. Other requests may still use its name.
    Invalid(HeaderKind),
}

/// Parsed name of a field.
#[derive(Clone, Debug)]
pub(super) enum HeaderKind {
    Method,
    Scheme,
    Authority,
    Path,
    Regular(HeaderName),
    Invalid,
}

/// Field with its size.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) header: Header,
    /// Bytes as HPACK counts them.
    pub(super) size: usize,
    name_length: usize,
}

/// Authorization field that is not in the dynamic table. Most clients keep their token out of that, and send
/// it with each request.
#[derive(Debug)]
struct Authorization {
    encoded: Box<[u8]>,
    entry: Entry,
}

/// Decoder of one connection.
#[derive(Debug)]
pub(super) struct Decoder {
    /// Dynamic table, the newest entry first.
    entries: VecDeque<Entry>,
    size: usize,
    limit: usize,
    last_authorization: Option<Box<Authorization>>,
}

impl Default for Decoder {
    fn default() -> Decoder {
        Decoder { entries: VecDeque::new(), size: 0, limit: TABLE_MAX, last_authorization: None }
    }
}

impl Decoder {
    /// Passes each field of a complete header block to `add`.
    ///
    /// # Errors
    /// For invalid HPACK. The decoder can't be used after that.
    pub(super) fn decode(
        &mut self,
        mut block: &[u8],
        mut add: impl FnMut(Cow<'_, Entry>),
    ) -> Result<(), Malformed> {
        let mut has_fields = false;
        while !block.is_empty() {
            let (field, encoded) = Field::read(&mut block)?;
            match field {
                Field::TableSize(limit) => {
                    if has_fields || limit > TABLE_MAX {
                        return Err(Malformed);
                    }
                    self.limit = limit;
                    self.evict(0);
                    continue;
                }
                Field::Indexed(index) => add(Cow::Borrowed(self.entry(index)?)),
                Field::Literal(name, value, Indexing::Incremental) => {
                    let entry = self.literal(name, value)?;
                    add(Cow::Borrowed(&entry));
                    self.insert(entry);
                }
                Field::Literal(AUTHORIZATION, value, _) if encoded.len() <= TABLE_MAX => {
                    add(Cow::Borrowed(self.authorization(value, encoded)?));
                }
                Field::Literal(name, value, _) => add(Cow::Owned(self.literal(name, value)?)),
            }
            has_fields = true;
        }
        Ok(())
    }

    fn entry(&self, index: usize) -> Result<&Entry, Malformed> {
        match index.checked_sub(NAMES.len() + 1) {
            Some(at) => self.entries.get(at).ok_or(Malformed),
            None => STATIC_TABLE.get(index.wrapping_sub(1)).ok_or(Malformed),
        }
    }

    fn literal(&self, name: Name<'_>, value: Text<'_>) -> Result<Entry, Malformed> {
        let (kind, name_length) = self.name(name)?;
        let value = value.decode()?.into_owned();
        Ok(Entry::new(kind, name_length, value.into()))
    }

    /// Decodes the value only if the `encoded` field differs from the last one.
    fn authorization(&mut self, value: Text<'_>, encoded: &[u8]) -> Result<&Entry, Malformed> {
        let authorization = match self.last_authorization.take() {
            Some(last) if is_same_secret(&last.encoded, encoded) => last,
            _ => {
                let entry = self.literal(AUTHORIZATION, value)?;
                Box::new(Authorization { encoded: encoded.into(), entry })
            }
        };
        Ok(&self.last_authorization.insert(authorization).entry)
    }

    /// Returns the name of a literal field, with its length.
    fn name(&self, name: Name<'_>) -> Result<(HeaderKind, usize), Malformed> {
        match name {
            Name::Indexed(index) => {
                let entry = self.entry(index)?;
                Ok((entry.header.kind(), entry.name_length))
            }
            Name::Text(text) => {
                let name = text.decode()?;
                Ok((HeaderKind::parse(&name), name.len()))
            }
        }
    }

    /// An entry that is larger than the table only empties it.
    fn insert(&mut self, entry: Entry) {
        self.evict(entry.size);
        if entry.size <= self.limit {
            self.size += entry.size;
            self.entries.push_front(entry);
        }
    }

    /// Removes the oldest entries until `room` bytes are free.
    fn evict(&mut self, room: usize) {
        while self.size + room > self.limit
            && let Some(oldest) = self.entries.pop_back()
        {
            self.size -= oldest.size;
        }
    }
}

impl Entry {
    fn new(kind: HeaderKind, name_length: usize, value: Bytes) -> Entry {
        let size = ENTRY_OVERHEAD + name_length + value.len();
        Entry { header: Header::parse(kind, value), size, name_length }
    }
}

impl Header {
    fn parse(kind: HeaderKind, value: Bytes) -> Header {
        let parsed = match &kind {
            HeaderKind::Method => Method::from_bytes(&value).ok().map(Header::Method),
            HeaderKind::Scheme if value == "https" => Some(Header::Scheme(Scheme::HTTPS)),
            HeaderKind::Scheme if value == "http" => Some(Header::Scheme(Scheme::HTTP)),
            HeaderKind::Scheme => None,
            // It must not have a user (RFC 9113, section 8.3.1).
            HeaderKind::Authority if value.contains(&b'@') => None,
            HeaderKind::Authority => Authority::from_maybe_shared(value).ok().map(Header::Authority),
            HeaderKind::Path if value.is_empty() => None,
            HeaderKind::Path => Some(Header::Path(value)),
            HeaderKind::Regular(name) => {
                HeaderValue::from_maybe_shared(value).ok().map(|value| Header::Regular(name.clone(), value))
            }
            HeaderKind::Invalid => None,
        };
        parsed.unwrap_or(Header::Invalid(kind))
    }

    fn kind(&self) -> HeaderKind {
        match self {
            Header::Method(_) => HeaderKind::Method,
            Header::Scheme(_) => HeaderKind::Scheme,
            Header::Authority(_) => HeaderKind::Authority,
            Header::Path(_) => HeaderKind::Path,
            Header::Regular(name, _) => HeaderKind::Regular(name.clone()),
            Header::Invalid(kind) => kind.clone(),
        }
    }
}

impl HeaderKind {
    fn parse(name: &[u8]) -> HeaderKind {
        match name {
            b":method" => HeaderKind::Method,
            b":scheme" => HeaderKind::Scheme,
            b":authority" => HeaderKind::Authority,
            b":path" => HeaderKind::Path,
            // `from_lowercase` accepts it, although a name in HTTP/1.1 can't have it.
            _ if name.contains(&b'"') => HeaderKind::Invalid,
            _ => HeaderName::from_lowercase(name).map_or(HeaderKind::Invalid, HeaderKind::Regular),
        }
    }
}

/// Unlike `==`, this does not stop at the first difference. The users of a proxy share its connection, and
/// must not learn from the time how much of another token they have guessed.
fn is_same_secret(first: &[u8], second: &[u8]) -> bool {
    let different_bits = first.iter().zip(second).fold(0, |bits, (a, b)| bits | (a ^ b));
    first.len() == second.len() && different_bits == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the fields of a block: the values of pseudo-headers, and `name=value` of others.
    fn decoded(decoder: &mut Decoder, block: &[u8]) -> Result<String, Malformed> {
        let mut fields = Vec::new();
        decoder.decode(block, |entry| {
            fields.push(match &entry.header {
                Header::Method(method) => method.to_string(),
                Header::Scheme(scheme) => scheme.to_string(),
                Header::Authority(authority) => authority.to_string(),
                Header::Path(path) => String::from_utf8_lossy(path).into_owned(),
                Header::Regular(name, value) => format!("{name}={}", value.to_str().unwrap()),
                Header::Invalid(_) => "invalid".to_owned(),
            });
        })?;
        Ok(fields.join(" "))
    }

    /// Requests of RFC 7541, appendix C.3. The second and third refer to table entries of the first.
    #[test]
    fn indexed_fields_are_decoded_with_the_dynamic_table() {
        let mut decoder = Decoder::default();
        for (block, expected) in [
            (&b"\x82\x86\x84\x41\x0fwww.example.com"[..], "GET http / www.example.com"),
            (b"\x82\x86\x84\xbe\x58\x08no-cache", "GET http / www.example.com cache-control=no-cache"),
            (
                b"\x82\x87\x85\xbf\x40\x0acustom-key\x0ccustom-value",
                "GET https /index.html www.example.com custom-key=custom-value",
            ),
        ] {
            assert_eq!(decoded(&mut decoder, block).unwrap(), expected);
        }

        assert_eq!(decoder.size, 164, "table size in the RFC");
        assert_eq!(decoded(&mut decoder, b"\x7e\x01a\xbe").unwrap(), "custom-key=a custom-key=a");
    }

    #[test]
    fn old_entries_are_evicted_and_large_fields_clear_the_table() {
        let mut decoder = Decoder::default();
        for (length, entries) in [(2000, 1), (1900, 2), (100, 2), (5000, 0)] {
            let value = vec![b'v'; length];
            let name = Name::Text(Text::plain(b"a"));
            let mut block = Vec::new();
            Field::Literal(name, Text::plain(&value), Indexing::Incremental).write(&mut block);

            decoded(&mut decoder, &block).unwrap();
            assert_eq!(decoder.entries.len(), entries, "after {length}");
        }
        assert_eq!(decoder.size, 0);
    }

    #[test]
    fn invalid_field_keeps_its_place_and_its_name_in_the_table() {
        let mut decoder = Decoder::default();
        assert_eq!(decoded(&mut decoder, b"\x40\x01a\x01b\x40\x01x\x01\n").unwrap(), "a=b invalid");
        assert_eq!(decoded(&mut decoder, b"\xbf\xbe\x0f\x2f\x01y").unwrap(), "a=b invalid x=y");
    }

    #[test]
    fn each_request_gets_its_own_authorization() {
        let mut decoder = Decoder::default();
        for (block, expected) in [
            (&b"\x1f\x08\x02ab"[..], "authorization=ab"),
            (b"\x1f\x08\x02ab", "authorization=ab"),
            (b"\x82", "GET"),
            (b"\x1f\x08\x02ac", "authorization=ac"),
            (b"\x1f\x08\x01a", "authorization=a"),
            // The same two bytes, as text and as Huffman code.
            (b"\x0f\x08\x02\x64\x21", "authorization=d!"),
            (b"\x0f\x08\x82\x64\x21", "authorization=311"),
            (b"\x0f\x08\x01\n\x0f\x08\x01\n", "invalid invalid"),
        ] {
            assert_eq!(decoded(&mut decoder, block).unwrap(), expected);
        }
        assert!(decoder.entries.is_empty());
    }

    #[test]
    fn repeated_authorization_is_decoded_once_unless_it_is_long() {
        for (length, is_shared) in [(1000, true), (TABLE_MAX, false)] {
            let token = vec![b't'; length];
            let mut block = Vec::new();
            Field::Literal(AUTHORIZATION, Text::plain(&token), Indexing::Never).write(&mut block);

            let mut headers = Vec::new();
            let add = |entry: Cow<'_, Entry>| headers.push(entry.into_owned().header);
            Decoder::default().decode(&block.repeat(2), add).unwrap();

            let [Header::Regular(_, first), Header::Regular(_, second)] = &headers[..] else {
                panic!("{headers:?}");
            };
            assert_eq!(second.as_bytes(), token);
            assert_eq!(std::ptr::eq(first.as_bytes(), second.as_bytes()), is_shared, "{length}");
        }
    }

    #[test]
    fn invalid_indexes_and_table_sizes_are_rejected() {
        for block in [&b"\x80"[..], b"\xbe", b"\x82\x20", b"\x3f\xe2\x1f", b"\x40\x01a\x01b\x00"] {
            assert_eq!(decoded(&mut Decoder::default(), block), Err(Malformed), "{block:x?}");
        }

        let mut decoder = Decoder::default();
        decoded(&mut decoder, b"\x40\x01a\x01b").unwrap();
        assert_eq!(decoded(&mut decoder, b"\x20\x3f\xe1\x1f\xbe"), Err(Malformed), "the table was emptied");
    }
}
