//! Certificate revocation lists (CRL; RFC 5280, section 5).
//!
//! rcgen does not write them here: it demands the key usage `cRLSign`, which kubeadm's CAs lack, and it can't
//! repeat every name of an issuer byte for byte.

use crate::algorithm::Algorithm;
use crate::certificate::{Certificate, algorithm_identifier, parse_time, take_name};
use crate::der::{
    self, BIT_STRING, INTEGER, OCTET_STRING, OID, Reader, Rules, SEQUENCE, constructed, encode, implicit,
};
use crate::error::Error;
use crate::extensions::{Extension, parse_extension_list};
use crate::private_key::PrivateKey;
use crate::signing;
use crate::timestamp::{self, GENERALIZED_TIME, UTC_TIME};

const CRL_NUMBER: &str = "2.5.29.20";
const ISSUING_DISTRIBUTION_POINT: &str = "2.5.29.28";
/// Object identifiers in DER, without tag and length.
const CRL_NUMBER_DER: &[u8] = &[0x55, 0x1d, 20];
const AUTHORITY_KEY_ID_DER: &[u8] = &[0x55, 0x1d, 35];

const MALFORMED: &str = "x509: malformed crl";
/// Shortest validity of a new list, in seconds.
const VALIDITY_MIN: i64 = 86_400;

/// Revocation list of one CA.
#[derive(Clone, Debug)]
pub struct RevocationList {
    /// Issuer in DER.
    pub issuer_der: Vec<u8>,
    /// CRL number; `None` if there is none, or if it has more than 63 bits.
    pub number: Option<i64>,
    /// Time of issue, as Unix time in seconds.
    pub this_update: i64,
    /// Time at which it expires, as Unix time in seconds.
    pub next_update: Option<i64>,
    /// Revoked certificates.
    pub entries: Vec<RevocationEntry>,
    pub(crate) der: Vec<u8>,
    /// Common name of the issuer, for errors.
    pub(crate) issuer_name: String,
    /// Signed part of the list (TBSCertList).
    signed: Vec<u8>,
    algorithm: Algorithm,
    signature: Vec<u8>,
}

/// One revoked certificate.
#[derive(Clone, Debug)]
pub struct RevocationEntry {
    /// Big-endian, without leading zeros.
    pub serial_number: Vec<u8>,
    /// The whole entry, so that the next list keeps its time and reason.
    der: Vec<u8>,
}

impl RevocationList {
    /// Upstream: x509.ParseRevocationList, which does not accept version 1
    pub(crate) fn parse(der: &[u8]) -> Result<RevocationList, Error> {
        let mut input = Reader::new(der, Rules::Tolerant);
        let mut outer = input.enter(SEQUENCE).ok_or(MALFORMED)?;
        let signed = outer.element(SEQUENCE).ok_or(MALFORMED)?;
        let algorithm = algorithm_identifier(outer.enter(SEQUENCE).ok_or(MALFORMED)?)?;
        let signature = outer.bits().ok_or(MALFORMED)?;

        // The version, and the algorithm once more.
        let mut fields = Reader::new(signed.content, Rules::Tolerant);
        fields.enter_optional(INTEGER).ok_or(MALFORMED)?;
        fields.enter(SEQUENCE).ok_or(MALFORMED)?;

        let (issuer_der, issuer) = take_name(&mut fields)?;
        let this_update = parse_time(&mut fields)?;
        let has_next_update = fields.has(UTC_TIME) || fields.has(GENERALIZED_TIME);
        let next_update = if has_next_update { Some(parse_time(&mut fields)?) } else { None };

        let mut listed = fields.enter_optional(SEQUENCE).ok_or(MALFORMED)?;
        let mut entries = Vec::new();
        while !listed.is_empty() {
            entries.push(RevocationEntry::take(&mut listed)?);
        }

        let extensions = take_extensions(&mut fields.enter_optional(constructed(0)).ok_or(MALFORMED)?)?;
        let number = extensions.into_iter().find(|extension| extension.oid == CRL_NUMBER);
        if !input.is_empty() || !fields.is_empty() {
            return Err("x509: trailing data".into());
        }

        Ok(RevocationList {
            issuer_der,
            number: number.and_then(|mut extension| extension.value.integer(INTEGER)),
            this_update,
            next_update,
            entries,
            der: der.to_vec(),
            issuer_name: issuer.common_name,
            signed: signed.whole.to_vec(),
            algorithm: Algorithm::of(&algorithm),
            signature: signature.right_aligned(),
        })
    }

    /// Signs a list that expires with `issuer`. `now` is a Unix time in seconds.
    pub(crate) fn sign(
        issuer: &Certificate,
        key: &PrivateKey,
        number: i64,
        entries: &[RevocationEntry],
        now: i64,
    ) -> Result<RevocationList, Error> {
        let algorithm = signing::algorithm_der(key);
        let version_2 = encode(INTEGER, &[1]);
        let mut fields = vec![version_2, algorithm.to_vec(), issuer.subject_der.clone()];
        fields.push(encode_time(now)?);
        fields.push(encode_time(issuer.not_after.max(now + VALIDITY_MIN))?);

        if !entries.is_empty() {
            let entries: Vec<&[u8]> = entries.iter().map(|entry| entry.der.as_slice()).collect();
            fields.push(encode(SEQUENCE, &entries.concat()));
        }

        let mut extensions = encode_extension(CRL_NUMBER_DER, &encode_unsigned(&number.to_be_bytes()));
        if let Some(id) = &issuer.extensions.key_id {
            let value = encode(SEQUENCE, &encode(implicit(0), id));
            extensions.extend(encode_extension(AUTHORITY_KEY_ID_DER, &value));
        }
        fields.push(encode(constructed(0), &encode(SEQUENCE, &extensions)));

        let signed = encode(SEQUENCE, &fields.concat());
        let signature = signing::sign(key, &signed).ok_or("signing with the key of the CA failed")?;
        let signature = encode(BIT_STRING, &[vec![0], signature].concat());
        RevocationList::parse(&encode(SEQUENCE, &[signed, algorithm.to_vec(), signature].concat()))
    }

    /// Whether `issuer` has signed the list. It does not need the key usage `cRLSign`.
    pub(crate) fn is_issued_by(&self, issuer: &Certificate) -> bool {
        self.issuer_der == issuer.subject_der
            && issuer.key.verify(self.algorithm, &self.signed, &self.signature).is_ok()
    }
}

impl RevocationEntry {
    /// Entry for a revocation at `now`, a Unix time in seconds.
    pub(crate) fn new(serial_number: &[u8], now: i64) -> Result<RevocationEntry, Error> {
        let der = encode(SEQUENCE, &[encode_unsigned(serial_number), encode_time(now)?].concat());
        Ok(RevocationEntry { serial_number: der::without_leading_zeros(serial_number).to_vec(), der })
    }

    fn take(entries: &mut Reader<'_>) -> Result<RevocationEntry, Error> {
        let entry = entries.element(SEQUENCE).ok_or(MALFORMED)?;
        let mut fields = Reader::new(entry.content, entries.rules);
        let serial_number = der::without_leading_zeros(fields.big_integer().ok_or(MALFORMED)?);
        parse_time(&mut fields)?;
        take_extensions(&mut fields)?;

        Ok(RevocationEntry { serial_number: serial_number.to_vec(), der: entry.whole.to_vec() })
    }
}

/// Delta lists and entries for other issuers have critical extensions, and would be misread. A distribution
/// point only limits which certificates a list may have.
fn take_extensions<'a>(fields: &mut Reader<'a>) -> Result<Vec<Extension<'a>>, Error> {
    let extensions = parse_extension_list(fields.enter_optional(SEQUENCE).ok_or(MALFORMED)?)?;

    for Extension { oid, is_critical, .. } in &extensions {
        if *is_critical && oid != ISSUING_DISTRIBUTION_POINT {
            return Err(format!("the critical extension {oid} of a revocation list is not supported").into());
        }
    }
    Ok(extensions)
}

fn encode_extension(oid: &[u8], value: &[u8]) -> Vec<u8> {
    encode(SEQUENCE, &[encode(OID, oid), encode(OCTET_STRING, value)].concat())
}

fn encode_unsigned(number: &[u8]) -> Vec<u8> {
    let mut content = der::without_leading_zeros(number).to_vec();
    if content.is_empty() || der::is_negative(&content) {
        content.insert(0, 0);
    }
    encode(INTEGER, &content)
}

fn encode_time(seconds: i64) -> Result<Vec<u8>, Error> {
    let (tag, text) = timestamp::format(seconds).ok_or("a time is out of range")?;
    Ok(encode(tag, text.as_bytes()))
}
