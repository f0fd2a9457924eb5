//! DER elements and their primitive values, and the reader with which Go parses certificates.

use crate::error::Error;
use std::fmt::Write;

pub(crate) const BOOLEAN: u8 = 0x01;
pub(crate) const INTEGER: u8 = 0x02;
pub(crate) const BIT_STRING: u8 = 0x03;
pub(crate) const OCTET_STRING: u8 = 0x04;
pub(crate) const OID: u8 = 0x06;
pub(crate) const SEQUENCE: u8 = 0x30;
pub(crate) const SET: u8 = 0x31;
/// Encoding of NULL.
pub(crate) const NULL: &[u8] = &[5, 0];

/// Bits of a tag whose number follows in further bytes.
const HIGH_TAG: u8 = 0x1f;

/// Tag of a primitive element that its context names.
pub(crate) const fn implicit(number: u8) -> u8 {
    0x80 | number
}

/// Tag of a constructed element that its context names.
pub(crate) const fn constructed(number: u8) -> u8 {
    0xa0 | number
}

/// Rules by which bytes are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rules {
    /// Exactly Go's.
    Go,
    /// For files of the operator: also lengths, integers and booleans in BER, and flaws in parts that are not
    /// used.
    Tolerant,
}

impl Rules {
    /// Result of reading a part of a certificate that is not needed.
    pub(crate) fn excuse<T>(self, result: Result<T, Error>) -> Result<Option<T>, Error> {
        match self {
            Rules::Go => result.map(Some),
            Rules::Tolerant => Ok(result.ok()),
        }
    }
}

/// Tag and length of an element.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Header {
    /// First byte: class, form and, if it is below 31, the number.
    pub(crate) tag: u8,
    pub(crate) number: u32,
    /// Length of the content.
    pub(crate) length: usize,
    /// Length of the header.
    pub(crate) size: usize,
}

/// Tag, length and content.
#[derive(Clone, Copy)]
pub(crate) struct Element<'a> {
    pub(crate) tag: u8,
    pub(crate) content: &'a [u8],
    /// The element with its header.
    pub(crate) whole: &'a [u8],
}

impl Header {
    /// Upstream: asn1.parseTagAndLength
    pub(crate) fn parse(bytes: &[u8], rules: Rules) -> Result<Header, Error> {
        let mut rest = bytes;
        let tag = take_byte(&mut rest)?;
        let mut number = u32::from(tag & HIGH_TAG);
        if tag & HIGH_TAG == HIGH_TAG {
            number = parse_base128_int(&mut rest)?;
            if number < u32::from(HIGH_TAG) {
                return Err(Error::syntax("non-minimal tag"));
            }
        }

        let length = take_length(&mut rest, rules)?;
        Ok(Header { tag, number, length, size: bytes.len() - rest.len() })
    }

    /// Element with this header at the start of `bytes`; `None` if they end before it does.
    pub(crate) fn element(self, bytes: &[u8]) -> Option<Element<'_>> {
        let whole = bytes.get(..self.size + self.length)?;
        Some(Element { tag: self.tag, content: &whole[self.size..], whole })
    }
}

fn take_byte(bytes: &mut &[u8]) -> Result<u8, Error> {
    bytes.split_off_first().copied().ok_or_else(|| Error::syntax("truncated tag or length"))
}

fn take_length(bytes: &mut &[u8], rules: Rules) -> Result<usize, Error> {
    let first = take_byte(bytes)?;
    if first < 0x80 {
        return Ok(first.into());
    }
    if first == 0x80 {
        return Err(Error::syntax("indefinite length found (not DER)"));
    }

    let mut length = 0;
    for _ in 0..first & 0x7f {
        let byte = take_byte(bytes)?;
        if length >= 1 << 23 {
            return Err(Error::structure("length too large"));
        }
        length = length << 8 | usize::from(byte);
        if length == 0 && rules == Rules::Go {
            return Err(Error::structure("superfluous leading zeros in length"));
        }
    }

    if length < 0x80 && rules == Rules::Go {
        return Err(Error::structure("non-minimal length"));
    }
    Ok(length)
}

/// Upstream: asn1.parseBase128Int
fn parse_base128_int(bytes: &mut &[u8]) -> Result<u32, Error> {
    let too_large = || Error::structure("base 128 integer too large");
    if bytes.first() == Some(&0x80) {
        return Err(Error::syntax("integer is not minimally encoded"));
    }

    let mut number: u64 = 0;
    let mut count = 0;
    while let Some(byte) = bytes.split_off_first() {
        count += 1;
        if count > 5 {
            return Err(too_large());
        }
        number = number << 7 | u64::from(byte & 0x7f);
        if byte & 0x80 == 0 {
            return i32::try_from(number).map(i32::unsigned_abs).map_err(|_| too_large());
        }
    }
    Err(Error::syntax("truncated base 128 integer"))
}

/// Object identifier with dots, such as `2.5.4.3`.
///
/// Upstream: asn1.parseObjectIdentifier
pub(crate) fn oid(mut content: &[u8]) -> Result<String, Error> {
    if content.is_empty() {
        return Err(Error::syntax("zero length OBJECT IDENTIFIER"));
    }

    // The first number holds two arcs.
    let first = parse_base128_int(&mut content)?;
    let root = (first / 40).min(2);
    let mut text = format!("{root}.{}", first - root * 40);
    while !content.is_empty() {
        write!(text, ".{}", parse_base128_int(&mut content)?).expect("writing to a string succeeds");
    }
    Ok(text)
}

/// Upstream: asn1.parseBool
pub(crate) fn boolean(content: &[u8]) -> Result<bool, Error> {
    match content {
        [0] => Ok(false),
        [0xff] => Ok(true),
        _ => Err(Error::syntax("invalid boolean")),
    }
}

/// Upstream: asn1.checkInteger
fn check_integer(content: &[u8]) -> Result<(), Error> {
    match content {
        [] => Err(Error::structure("empty integer")),
        [0, ..0x80, ..] | [0xff, 0x80..=0xff, ..] => Err(Error::structure("integer not minimally-encoded")),
        _ => Ok(()),
    }
}

/// Upstream: asn1.parseInt64
pub(crate) fn integer(content: &[u8]) -> Result<i64, Error> {
    check_integer(content)?;
    if content.len() > 8 {
        return Err(Error::structure("integer too large"));
    }

    let sign = if is_negative(content) { -1 } else { 0 };
    Ok(content.iter().fold(sign, |number, byte| number << 8 | i64::from(*byte)))
}

pub(crate) fn is_negative(integer: &[u8]) -> bool {
    integer.first().is_some_and(|first| first & 0x80 != 0)
}

/// Bytes of an integer without leading zeros; `None` unless it is positive.
pub(crate) fn positive(integer: &[u8]) -> Option<&[u8]> {
    if is_negative(integer) {
        return None;
    }
    integer.iter().position(|byte| *byte != 0).map(|first| &integer[first..])
}

/// Bytes of an unsigned integer without leading zeros; empty for 0.
pub(crate) fn without_leading_zeros(integer: &[u8]) -> &[u8] {
    &integer[integer.iter().take_while(|byte| **byte == 0).count()..]
}

/// Content of a BIT STRING.
#[derive(Clone, Copy)]
pub(crate) struct Bits<'a> {
    pub(crate) bytes: &'a [u8],
    /// Unused bits of the last byte, which are zero.
    padding: u8,
}

impl<'a> Bits<'a> {
    /// Upstream: asn1.parseBitString
    pub(crate) fn parse(content: &'a [u8], rules: Rules) -> Result<Bits<'a>, Error> {
        let Some((&padding, bytes)) = content.split_first() else {
            return Err(Error::syntax("zero length BIT STRING"));
        };
        let is_padded = match bytes.last() {
            Some(last) => rules == Rules::Tolerant || last.trailing_zeros() >= u32::from(padding),
            None => padding == 0,
        };
        if padding > 7 || !is_padded {
            return Err(Error::syntax("invalid padding bits in BIT STRING"));
        }
        Ok(Bits { bytes, padding })
    }

    /// The bits with the padding at their start.
    ///
    /// Upstream: asn1.BitString.RightAlign
    pub(crate) fn right_aligned(self) -> Vec<u8> {
        let previous = std::iter::once(&0).chain(self.bytes);
        let pairs = previous.zip(self.bytes).map(|(high, low)| u16::from_be_bytes([*high, *low]));
        pairs.map(|pair| (pair >> self.padding).to_be_bytes()[1]).collect()
    }
}

/// Encodes an element.
pub(crate) fn encode(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = content.len().to_be_bytes();
    let mut element = vec![tag];
    match positive(&length) {
        None => element.push(0),
        Some([short @ ..0x80]) => element.push(*short),
        Some(long) => {
            element.push(0x80 | long.len() as u8);
            element.extend(long);
        }
    }
    element.extend(content);
    element
}

/// Reader of consecutive elements. Its methods return `None` for anything unexpected; the caller names the
/// error.
///
/// Upstream: cryptobyte.String
#[derive(Clone, Copy)]
pub(crate) struct Reader<'a> {
    pub(crate) rest: &'a [u8],
    pub(crate) rules: Rules,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8], rules: Rules) -> Reader<'a> {
        Reader { rest: bytes, rules }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// Whether the next element has this tag.
    pub(crate) fn has(&self, tag: u8) -> bool {
        self.rest.first() == Some(&tag)
    }

    /// Next element. Tag numbers above 30 are not supported.
    pub(crate) fn any(&mut self) -> Option<Element<'a>> {
        let element = Header::parse(self.rest, self.rules).ok()?.element(self.rest)?;
        if element.tag & HIGH_TAG == HIGH_TAG {
            return None;
        }
        self.rest = &self.rest[element.whole.len()..];
        Some(element)
    }

    pub(crate) fn element(&mut self, tag: u8) -> Option<Element<'a>> {
        self.any().filter(|element| element.tag == tag)
    }

    /// Reader of the content of the next element.
    pub(crate) fn enter(&mut self, tag: u8) -> Option<Reader<'a>> {
        Some(Reader::new(self.element(tag)?.content, self.rules))
    }

    /// Like [`enter`](Self::enter); the reader is empty if the next element has another tag.
    pub(crate) fn enter_optional(&mut self, tag: u8) -> Option<Reader<'a>> {
        if self.has(tag) { self.enter(tag) } else { Some(Reader::new(&[], self.rules)) }
    }

    /// An object identifier. Go cannot read those with numbers above 31 bits, such as UUIDs. In a file, they
    /// get a text that equals no known identifier.
    pub(crate) fn oid(&mut self) -> Option<String> {
        let content = self.element(OID)?.content;
        let text = self.rules.excuse(oid(content)).ok()?;
        Some(text.unwrap_or_else(|| format!("{content:02x?}")))
    }

    /// A BOOLEAN that is false if it is absent.
    pub(crate) fn flag(&mut self) -> Option<bool> {
        if !self.has(BOOLEAN) {
            return Some(false);
        }
        match self.element(BOOLEAN)?.content {
            [byte] if self.rules == Rules::Tolerant => Some(*byte != 0),
            content => boolean(content).ok(),
        }
    }

    pub(crate) fn integer(&mut self, tag: u8) -> Option<i64> {
        let mut content = self.element(tag)?.content;
        while self.rules == Rules::Tolerant && matches!(content, [0, ..0x80, ..]) {
            content = &content[1..];
        }
        integer(content).ok()
    }

    /// An INTEGER of any size, in two's complement.
    pub(crate) fn big_integer(&mut self) -> Option<&'a [u8]> {
        let content = self.element(INTEGER)?.content;
        self.rules.excuse(check_integer(content)).ok()?;
        Some(content)
    }

    pub(crate) fn bits(&mut self) -> Option<Bits<'a>> {
        Bits::parse(self.element(BIT_STRING)?.content, self.rules).ok()
    }
}
