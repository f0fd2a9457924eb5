//! Subjects and issuers. Go has two parsers for them: in a request, values that are not strings are ignored;
//! in a certificate, they are errors.

use crate::asn1::{self, Fields};
use crate::der::{self, BIT_STRING, BOOLEAN, Bits, Element, INTEGER, OID, Reader, Rules, SEQUENCE, SET};
use crate::error::Error;
use crate::timestamp::{self, GENERALIZED_TIME, UTC_TIME};

const COMMON_NAME: &str = "2.5.4.3";
const ORGANIZATION: &str = "2.5.4.10";

const UTF8_STRING: u8 = 0x0c;
const NUMERIC_STRING: u8 = 0x12;
const PRINTABLE_STRING: u8 = 0x13;
const T61_STRING: u8 = 0x14;
const IA5_STRING: u8 = 0x16;
const BMP_STRING: u8 = 0x1e;

/// Subject of a certificate or of a request.
///
/// Upstream: pkix.Name
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subject {
    /// Last common name, or "".
    pub common_name: String,
    /// Organizations in order.
    pub organizations: Vec<String>,
    /// Object identifiers and values of all attributes that are strings, in order.
    pub attributes: Vec<(String, String)>,
}

impl Subject {
    /// Parses the content of a name in a certificate.
    ///
    /// Upstream: x509.parseName
    pub(crate) fn of_certificate(mut name: Reader<'_>) -> Result<Subject, Error> {
        let mut subject = Subject::default();
        while !name.is_empty() {
            let mut set = name.enter(SET).ok_or("x509: invalid RDNSequence")?;
            while !set.is_empty() {
                let mut attribute =
                    set.enter(SEQUENCE).ok_or("x509: invalid RDNSequence: invalid attribute")?;
                let oid = attribute.oid().ok_or("x509: invalid RDNSequence: invalid attribute type")?;
                let value = attribute.any().ok_or("x509: invalid RDNSequence: invalid attribute value")?;
                if let Some(text) = name.rules.excuse(certificate_value(value))? {
                    subject.add(oid, text);
                }
            }
        }
        Ok(subject)
    }

    /// Parses the name in a request.
    pub(crate) fn of_request(name: Element<'_>) -> Result<Subject, Error> {
        let name = Fields::of(name.whole).field(SEQUENCE, "RDNSequence")?;
        let mut subject = Subject::default();
        for set in asn1::items(name, Some(SET))? {
            for attribute in asn1::items(set, Some(SEQUENCE))? {
                let mut fields = Fields::of(attribute.content);
                let oid = fields.oid()?;
                if let Some(text) = request_value(fields.any()?)? {
                    subject.add(oid, text);
                }
            }
        }
        Ok(subject)
    }

    /// Upstream: pkix.Name.FillFromRDNSequence
    fn add(&mut self, oid: String, text: String) {
        match oid.as_str() {
            COMMON_NAME => self.common_name.clone_from(&text),
            ORGANIZATION => self.organizations.push(text.clone()),
            _ => {}
        }
        self.attributes.push((oid, text));
    }
}

/// Upstream: x509.parseASN1String
fn certificate_value(value: Element<'_>) -> Result<String, Error> {
    let problem = match string(value) {
        Ok(Some(text)) => return Ok(text),
        Ok(None) => format!("unsupported string type: {}", value.tag),
        Err(string_type) => format!("invalid {string_type}"),
    };
    Err(format!("x509: invalid RDNSequence: invalid attribute value: {problem}").into())
}

/// Text of a value; `None` if it is valid, but not a string.
///
/// Upstream: asn1.parseField, for `any`
fn request_value(value: Element<'_>) -> Result<Option<String>, Error> {
    let content = value.content;
    let invalid_time = "asn1: time did not serialize back to the original value and may be invalid";
    match value.tag {
        BOOLEAN => der::boolean(content).map(|_| None),
        INTEGER => der::integer(content).map(|_| None),
        BIT_STRING => Bits::parse(content, Rules::Go).map(|_| None),
        OID => der::oid(content).map(|_| None),
        UTC_TIME if timestamp::utc(content).is_none() => Err(invalid_time.into()),
        GENERALIZED_TIME if timestamp::generalized(content).is_none() => Err(invalid_time.into()),
        UTF8_STRING => string(value).map_err(|string_type| format!("asn1: invalid {string_type}").into()),
        BMP_STRING => string(value).map_err(|string_type| format!("invalid {string_type}").into()),
        _ => string(value)
            .map_err(|string_type| Error::syntax(&format!("{string_type} contains invalid character"))),
    }
}

/// Text of a string; `None` for other types. The error is the name of the type that the content does not fit.
fn string(value: Element<'_>) -> Result<Option<String>, &'static str> {
    let content = value.content;
    let latin1 = || content.iter().copied().map(char::from).collect();
    let ascii = |is_allowed: fn(&u8) -> bool| content.iter().all(is_allowed).then(latin1);
    let text = match value.tag {
        UTF8_STRING => String::from_utf8(content.to_vec()).map_err(|_| "UTF-8 string")?,
        PRINTABLE_STRING => ascii(is_printable).ok_or("PrintableString")?,
        IA5_STRING => ascii(u8::is_ascii).ok_or("IA5String")?,
        NUMERIC_STRING => ascii(|byte| matches!(byte, b'0'..=b'9' | b' ')).ok_or("NumericString")?,
        T61_STRING => latin1(),
        BMP_STRING => bmp_string(content).ok_or("BMPString")?,
        _ => return Ok(None),
    };
    Ok(Some(text))
}

/// `*` and `&` are not allowed by the standard, but common.
fn is_printable(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || b" '()+,-./:=?*&".contains(byte)
}

/// UCS-2, without a NUL at its end.
fn bmp_string(content: &[u8]) -> Option<String> {
    let (units, []) = content.as_chunks::<2>() else { return None };
    let units = units.strip_suffix(&[[0, 0]]).unwrap_or(units);
    let character = |unit: &[u8; 2]| match u16::from_be_bytes(*unit) {
        0xfdd0..=0xfdef | 0xfffe | 0xffff => None,
        unit => char::from_u32(unit.into()),
    };
    units.iter().map(character).collect()
}
