//! Certificate revocation lists (CRL; RFC 5280, section 5).
//!
//! rcgen does not write them here: it demands the key usage `cRLSign`, which kubeadm's CAs lack, and it can't
//! repeat every name of an issuer byte for byte.

use crate::certificate::{Certificate, algorithm_identifier, parse_time, take_name};
use crate::der::{
    self, BIT_STRING, INTEGER, OCTET_STRING, OID, Reader, Rules, SEQUENCE, constructed, encode, implicit,
};
use crate::error::Error;
use crate::extensions::{Extension, parse_extension_list};
use crate::pem::{self, CERTIFICATE};
use crate::private_key::PrivateKey;
use crate::signature::{self, Algorithm};
use crate::timestamp::{self, GENERALIZED_TIME, UTC_TIME};
use std::collections::HashSet;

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
    /// CRL number; `None` if there is none, or if it has more than 63 bits.
    pub number: Option<i64>,
    /// Time of issue, as Unix time in seconds.
    pub this_update: i64,
    /// Time at which it expires, as Unix time in seconds.
    pub next_update: Option<i64>,
    /// Revoked certificates.
    pub entries: Vec<RevocationEntry>,
    /// The whole list in DER.
    pub der: Vec<u8>,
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

        let (_, issuer) = take_name(&mut fields)?;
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
        let algorithm = signature::algorithm_der(key);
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
        let signature = signature::sign(key, &signed).ok_or("signing with the key of the CA failed")?;
        let signature = encode(BIT_STRING, &[vec![0], signature].concat());
        RevocationList::parse(&encode(SEQUENCE, &[signed, algorithm.to_vec(), signature].concat()))
    }

    /// Whether `issuer` has signed the list. It does not need the key usage `cRLSign`.
    ///
    /// The names are not compared. Programs such as cfssl encode the name of the CA again, with other string types
    /// and without the attributes that they don't know.
    pub(crate) fn is_issued_by(&self, issuer: &Certificate) -> bool {
        issuer.key.verify(self.algorithm, &self.signed, &self.signature).is_ok()
    }

    /// A number that is higher for a newer list of the same CA.
    pub fn version(&self) -> i64 {
        self.number.unwrap_or(self.this_update)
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

/// PEM label of revocation lists.
const X509_CRL: &str = "X509 CRL";
/// Start of the line with the number of lists. Without it, a file that is cut off between two lists looks intact.
const LIST_COUNT: &str = "# Number of revocation lists below:";

/// Content of a file with revocation lists: one list in DER, as etcd reads it, or PEM with lists and the certificates
/// of their issuers. No damaged part is ever skipped, because that would admit revoked certificates.
#[derive(Debug, Default)]
pub struct RevocationFile {
    /// Lists in order.
    pub lists: Vec<RevocationList>,
    /// Certificates of issuers. A server knows no intermediate CA otherwise.
    pub certificates: Vec<Certificate>,
    is_der: bool,
}

impl RevocationFile {
    /// Parses a file. Verifies no signature.
    ///
    /// # Errors
    /// If it has no list, or a part of it is damaged.
    pub fn parse(bytes: &[u8]) -> Result<RevocationFile, Error> {
        if matches!(bytes, [0x30, 0x81..=0x84, ..] | [0x30, _, 0x30, ..]) {
            // A template may add a line break. Anything else may be a second list, which must not be ignored.
            let list = Reader::new(bytes, Rules::Tolerant).element(SEQUENCE).ok_or(MALFORMED)?.whole;
            let is_padding = |byte: &u8| byte.is_ascii_whitespace() || *byte == 0;
            if !bytes[list.len()..].iter().all(is_padding) {
                return Err("x509: trailing data".into());
            }

            let lists = vec![RevocationList::parse(list)?];
            return Ok(RevocationFile { lists, certificates: Vec::new(), is_der: true });
        }

        // Each block has four groups of dashes. Others are what is left of a damaged one.
        let blocks = pem::file_blocks(bytes);
        let text = String::from_utf8_lossy(bytes);
        if text.matches("-----").count() != 4 * blocks.len() {
            return Err("a PEM block is damaged or incomplete".into());
        }

        let mut file = RevocationFile::default();
        for block in blocks {
            match block.label.as_str() {
                X509_CRL => file.lists.push(RevocationList::parse(&block.bytes)?),
                CERTIFICATE => file.certificates.push(Certificate::parse_tolerantly(&block.bytes)?),
                _ => return Err("a PEM block is neither a revocation list nor a certificate".into()),
            }
        }

        if file.lists.is_empty() {
            return Err("the file contains no revocation list".into());
        }

        // Concatenated files have several such lines.
        let counts =
            text.lines().filter_map(|line| line.strip_prefix(LIST_COUNT)?.trim().parse::<usize>().ok());
        if file.lists.len() < counts.fold(0, usize::saturating_add) {
            return Err(
                format!("the file is cut off: it has fewer lists than the line {LIST_COUNT:?} says").into()
            );
        }
        Ok(file)
    }

    /// Verifies that each list is signed by a CA of `trusted`, or by one of the file that leads to such a CA.
    /// A list of a CA that has expired or is revoked is accepted, since it can only reject clients.
    ///
    /// # Errors
    /// For the first list that is not.
    pub fn verify(&self, trusted: &[Certificate]) -> Result<(), Error> {
        for list in &self.lists {
            if self.issuers_of(list, trusted).is_empty() {
                let name = &list.issuer_name;
                let problem = format!(
                    "the revocation list of {name:?} is damaged, or not signed by a trusted CA; if that is \
                     an intermediate CA, append its certificate to this file, in PEM"
                );
                return Err(problem.into());
            }
        }
        Ok(())
    }

    /// The CAs that have signed a list, among `trusted` and those of this file that lead to one of them. A CA whose
    /// certificate was issued again can occur several times.
    pub fn issuers_of<'a>(
        &'a self,
        list: &RevocationList,
        trusted: &'a [Certificate],
    ) -> Vec<&'a Certificate> {
        let mut issuers: Vec<&Certificate> = trusted.iter().collect();
        let mut others: Vec<&Certificate> = self.certificates.iter().collect();
        while let Some(at) =
            others.iter().position(|other| issuers.iter().any(|issuer| other.is_issued_by(issuer)))
        {
            issuers.push(others.swap_remove(at));
        }

        issuers.retain(|issuer| list.is_issued_by(issuer));
        issuers
    }

    /// Adds serial numbers to the list of `issuer`, or with `is_undo` removes them, and signs it with the next CRL
    /// number. Returns whether that was needed: not if the list stays as it is, and has not expired at `now`, a
    /// Unix time in seconds.
    ///
    /// # Errors
    /// If the list can't be signed.
    pub fn revoke(
        &mut self,
        issuer: &Certificate,
        key: &PrivateKey,
        serial_numbers: &[Vec<u8>],
        is_undo: bool,
        now: i64,
    ) -> Result<bool, Error> {
        let own: Vec<&RevocationList> = self.lists.iter().filter(|list| list.is_issued_by(issuer)).collect();
        let mut entries: Vec<RevocationEntry> = own.iter().flat_map(|list| list.entries.clone()).collect();
        let mut listed = HashSet::new();
        entries.retain(|entry| listed.insert(entry.serial_number.clone()));

        let count = entries.len();
        for serial_number in serial_numbers {
            let entry = RevocationEntry::new(serial_number, now)?;
            if is_undo {
                entries.retain(|kept| kept.serial_number != entry.serial_number);
            } else if listed.insert(entry.serial_number.clone()) {
                entries.push(entry);
            }
        }

        let has_expired = own.iter().any(|list| list.next_update.is_some_and(|time| time <= now));
        if entries.len() == count && !own.is_empty() && !has_expired {
            return Ok(false);
        }

        // A list without a number has its time as its version, and the next one must be newer than that.
        let number = own.iter().map(|list| list.version()).max().unwrap_or_default().saturating_add(1);
        let next = RevocationList::sign(issuer, key, number, &entries, now)?;
        self.lists.retain(|list| !list.is_issued_by(issuer));
        self.lists.push(next);
        Ok(true)
    }

    /// Content of the file. DER stays DER while it has only one list, so that etcd can still read it.
    pub fn encode(&self) -> Vec<u8> {
        if let ([list], true) = (self.lists.as_slice(), self.is_der) {
            return list.der.clone();
        }

        let certificates = self.certificates.iter().map(|issuer| pem::encode(CERTIFICATE, &issuer.der));
        let lists = self.lists.iter().map(|list| pem::encode(X509_CRL, &list.der));
        let blocks: String = certificates.chain(lists).collect();
        format!("{LIST_COUNT} {}\n{blocks}", self.lists.len()).into_bytes()
    }
}
