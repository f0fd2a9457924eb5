//! The reader with which Go parses certificate requests. Unlike that for certificates, it accepts high tag
//! numbers and names what is wrong. Both ignore elements after the last field of a structure.

use crate::der::{self, BIT_STRING, Bits, Element, Header, INTEGER, OID, Rules, SEQUENCE};
use crate::error::Error;

/// Options of a field without a struct tag, as Go prints them in errors.
const NO_OPTIONS: &str = "{optional:false explicit:false application:false private:false defaultValue:<nil> \
    tag:<nil> stringType:0 timeType:0 set:false omitEmpty:false}";

/// Object identifier and parameters of an algorithm.
///
/// Upstream: pkix.AlgorithmIdentifier
pub(crate) struct AlgorithmIdentifier<'a> {
    pub(crate) oid: String,
    /// Encoded element; empty if there is none.
    pub(crate) parameters: &'a [u8],
}

/// Reader of the fields of a structure.
///
/// Upstream: asn1.parseField
pub(crate) struct Fields<'a> {
    bytes: &'a [u8],
    offset: usize,
}

impl<'a> Fields<'a> {
    pub(crate) fn of(bytes: &'a [u8]) -> Fields<'a> {
        Fields { bytes, offset: 0 }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.offset == self.bytes.len()
    }

    fn header(&self) -> Result<Header, Error> {
        if self.is_empty() {
            return Err(Error::syntax("sequence truncated"));
        }
        Header::parse(&self.bytes[self.offset..], Rules::Go)
    }

    fn take(&mut self, header: Header, truncated: &str) -> Result<Element<'a>, Error> {
        let element = header.element(&self.bytes[self.offset..]).ok_or_else(|| Error::syntax(truncated))?;
        self.offset += element.whole.len();
        Ok(element)
    }

    /// Next field, of any type.
    pub(crate) fn any(&mut self) -> Result<Element<'a>, Error> {
        self.take(self.header()?, "data truncated")
    }

    /// Next field, which must have this tag. Errors name the type that it has in Go; slices have no name.
    pub(crate) fn field(&mut self, tag: u8, go_type: &str) -> Result<Element<'a>, Error> {
        let found = self.header()?;
        if found.tag == tag {
            return self.any();
        }

        let Header { number, length, .. } = found;
        let expected = tag & 0x1f;
        let class = found.tag >> 6;
        let is_compound = found.tag & 0x20 != 0;
        let offset = self.offset + found.size;
        Err(Error::structure(&format!(
            "tags don't match ({expected} vs {{class:{class} tag:{number} length:{length} \
             isCompound:{is_compound}}}) {NO_OPTIONS} {go_type} @{offset}"
        )))
    }

    /// Whether there is a next field with this tag.
    pub(crate) fn has(&self, tag: u8) -> Result<bool, Error> {
        Ok(!self.is_empty() && self.header()?.tag == tag)
    }

    /// Steps into an explicit tag, whose length Go ignores.
    pub(crate) fn explicit(&mut self, number: u8) -> Result<&mut Fields<'a>, Error> {
        if !self.optional_explicit(number)? {
            return Err(Error::structure("explicitly tagged member didn't match"));
        }
        Ok(self)
    }

    /// Steps into an explicit tag if it is next. Returns whether it was.
    pub(crate) fn optional_explicit(&mut self, number: u8) -> Result<bool, Error> {
        if self.is_empty() {
            return Ok(false);
        }
        let header = self.header()?;
        if self.offset + header.size == self.bytes.len() {
            return Err(Error::structure("explicit tag has no child"));
        }
        if header.length == 0 && [der::implicit(number), der::constructed(number)].contains(&header.tag) {
            return Err(Error::structure("zero length explicit tag was not an asn1.Flag"));
        }

        let is_next = header.tag == der::constructed(number);
        if is_next {
            self.offset += header.size;
        }
        Ok(is_next)
    }

    /// Reader of the next field, which is a structure.
    pub(crate) fn structure(&mut self, go_type: &str) -> Result<Fields<'a>, Error> {
        Ok(Fields::of(self.field(SEQUENCE, go_type)?.content))
    }

    pub(crate) fn oid(&mut self) -> Result<String, Error> {
        der::oid(self.field(OID, "ObjectIdentifier")?.content)
    }

    pub(crate) fn integer(&mut self) -> Result<i64, Error> {
        der::integer(self.field(INTEGER, "int")?.content)
    }

    pub(crate) fn bits(&mut self) -> Result<Bits<'a>, Error> {
        Bits::parse(self.field(BIT_STRING, "BitString")?.content, Rules::Go)
    }

    pub(crate) fn algorithm(&mut self) -> Result<AlgorithmIdentifier<'a>, Error> {
        let mut fields = self.structure("AlgorithmIdentifier")?;
        let oid = fields.oid()?;
        let parameters = if fields.is_empty() { &[] } else { fields.any()?.whole };
        Ok(AlgorithmIdentifier { oid, parameters })
    }
}

/// Items of a SEQUENCE OF or SET OF. With `tag`, all must have that tag.
///
/// Upstream: asn1.parseSequenceOf
pub(crate) fn items(list: Element<'_>, tag: Option<u8>) -> Result<Vec<Element<'_>>, Error> {
    let mut fields = Fields::of(list.content);
    let mut items = Vec::new();
    while !fields.is_empty() {
        let header = fields.header()?;
        if tag.is_some_and(|tag| tag != header.tag) {
            return Err(Error::structure("sequence tag mismatch"));
        }
        items.push(fields.take(header, "truncated sequence")?);
    }
    Ok(items)
}
