//! Certificates.

use crate::asn1::AlgorithmIdentifier;
use crate::der::{self, INTEGER, Reader, Rules, SEQUENCE, constructed, implicit};
use crate::error::Error;
use crate::extensions::Extensions;
use crate::public_key::PublicKey;
use crate::signature::{Algorithm, Hash, SignatureError};
use crate::subject::Subject;
use crate::timestamp::{self, GENERALIZED_TIME, UTC_TIME};

/// X.509 certificate.
#[derive(Clone, Debug)]
pub struct Certificate {
    /// The whole certificate.
    pub der: Vec<u8>,
    /// 1, 2 or 3.
    pub version: i64,
    /// Serial number: big-endian, without leading zeros.
    pub serial_number: Vec<u8>,
    /// Issuer in DER, to build chains.
    pub issuer_der: Vec<u8>,
    /// Subject in DER, to build chains.
    pub subject_der: Vec<u8>,
    /// Subject.
    pub subject: Subject,
    /// Start of the validity, as Unix time in seconds.
    pub not_before: i64,
    /// End of the validity, as Unix time in seconds.
    pub not_after: i64,
    /// Key of the subject.
    pub key: PublicKey,
    /// Extensions. They are ignored before version 3.
    pub extensions: Extensions,
    /// Signed part of the certificate (TBSCertificate).
    signed: Vec<u8>,
    algorithm: Algorithm,
    signature: Vec<u8>,
}

impl Certificate {
    /// Parses a certificate.
    ///
    /// Upstream: x509.ParseCertificate
    ///
    /// # Errors
    /// Go's error.
    pub fn parse(der: &[u8]) -> Result<Certificate, Error> {
        Certificate::parse_whole(Reader::new(der, Rules::Go))
    }

    /// Parses a certificate of a file. It may have flaws that change nothing of what it allows, such as a
    /// name attribute that is not a string, or a serial number with leading zeros.
    ///
    /// # Errors
    /// Go's error.
    pub fn parse_tolerantly(der: &[u8]) -> Result<Certificate, Error> {
        Certificate::parse_whole(Reader::new(der, Rules::Tolerant))
    }

    /// Parses certificates that follow each other.
    ///
    /// Upstream: x509.ParseCertificates
    ///
    /// # Errors
    /// Go's error.
    pub fn parse_all(der: &[u8]) -> Result<Vec<Certificate>, Error> {
        let mut input = Reader::new(der, Rules::Go);
        let mut certificates = Vec::new();
        while !input.is_empty() {
            certificates.push(Certificate::take(&mut input)?);
        }
        Ok(certificates)
    }

    /// Verifies that `key` signed the certificate. SHA-1 is not accepted.
    ///
    /// # Errors
    /// [`SignatureError`].
    pub fn check_signature(&self, key: &PublicKey) -> Result<(), SignatureError> {
        match self.algorithm {
            Algorithm::RsaPkcs1(Hash::Sha1) => Err(SignatureError::Insecure("SHA1-RSA")),
            Algorithm::Ecdsa(Hash::Sha1) => Err(SignatureError::Insecure("ECDSA-SHA1")),
            algorithm => key.verify(algorithm, &self.signed, &self.signature),
        }
    }

    /// Whether `issuer` has signed the certificate. Does not check that it is a CA.
    pub fn is_issued_by(&self, issuer: &Certificate) -> bool {
        self.issuer_der == issuer.subject_der && self.check_signature(&issuer.key).is_ok()
    }

    fn parse_whole(mut input: Reader<'_>) -> Result<Certificate, Error> {
        let certificate = Certificate::take(&mut input)?;
        if !input.is_empty() {
            return Err("x509: trailing data".into());
        }
        Ok(certificate)
    }

    /// Upstream: x509.parseCertificate
    fn take(input: &mut Reader<'_>) -> Result<Certificate, Error> {
        let rules = input.rules;
        let certificate = input.element(SEQUENCE).ok_or("x509: malformed certificate")?;
        let mut outer = Reader::new(certificate.content, rules);
        let signed = outer.element(SEQUENCE).ok_or("x509: malformed tbs certificate")?;
        let mut fields = Reader::new(signed.content, rules);

        let version = take_version(&mut fields)?;
        let serial_number = fields.big_integer().ok_or("x509: malformed serial number")?;
        if der::is_negative(serial_number) {
            return Err("x509: negative serial number".into());
        }

        let algorithm = fields.enter(SEQUENCE).ok_or("x509: malformed signature algorithm identifier")?;
        let outer_algorithm = outer.enter(SEQUENCE).ok_or("x509: malformed algorithm identifier")?;
        if outer_algorithm.rest != algorithm.rest {
            return Err("x509: inner and outer signature algorithm identifiers don't match".into());
        }
        let algorithm = Algorithm::of(&algorithm_identifier(algorithm)?);

        let (issuer_der, _) = take_name(&mut fields)?;
        let mut validity = fields.enter(SEQUENCE).ok_or("x509: malformed validity")?;
        let not_before = parse_time(&mut validity)?;
        let not_after = parse_time(&mut validity)?;
        let (subject_der, subject) = take_name(&mut fields)?;
        let key = take_key(&mut fields)?;
        let extensions = take_extensions(&mut fields, version)?;
        let signature = outer.bits().ok_or("x509: malformed signature")?;

        Ok(Certificate {
            der: certificate.whole.to_vec(),
            version,
            serial_number: der::without_leading_zeros(serial_number).to_vec(),
            issuer_der,
            subject_der,
            subject,
            not_before,
            not_after,
            key,
            extensions,
            signed: signed.whole.to_vec(),
            algorithm,
            signature: signature.right_aligned(),
        })
    }
}

fn take_version(fields: &mut Reader<'_>) -> Result<i64, Error> {
    let malformed = "x509: malformed version";
    if !fields.has(constructed(0)) {
        return Ok(1);
    }

    let mut explicit = fields.enter(constructed(0)).ok_or(malformed)?;
    let number = explicit.integer(INTEGER).ok_or(malformed)?;
    if number < 0 || !explicit.is_empty() {
        return Err(malformed.into());
    }
    if number > 2 {
        return Err("x509: invalid version".into());
    }
    Ok(number + 1)
}

/// Upstream: x509.parseAI
pub(crate) fn algorithm_identifier(mut fields: Reader<'_>) -> Result<AlgorithmIdentifier<'_>, Error> {
    let oid = fields.oid().ok_or("x509: malformed OID")?;
    let parameters =
        if fields.is_empty() { &[] } else { fields.any().ok_or("x509: malformed parameters")?.whole };
    Ok(AlgorithmIdentifier { oid, parameters })
}

/// A name in DER, and its attributes. Go has the same error for issuer and subject.
pub(crate) fn take_name(fields: &mut Reader<'_>) -> Result<(Vec<u8>, Subject), Error> {
    let name = fields.element(SEQUENCE).ok_or("x509: malformed issuer")?;
    let subject = Subject::of_certificate(Reader::new(name.content, fields.rules))?;
    Ok((name.whole.to_vec(), subject))
}

/// Upstream: x509.parseTime
pub(crate) fn parse_time(validity: &mut Reader<'_>) -> Result<i64, Error> {
    if validity.has(UTC_TIME) {
        let time = validity.any().and_then(|time| timestamp::utc(time.content));
        return Ok(time.ok_or("x509: malformed UTCTime")?);
    }
    if !validity.has(GENERALIZED_TIME) {
        return Err("x509: unsupported time format".into());
    }

    let allows_fraction = validity.rules == Rules::Tolerant;
    let text =
        validity.any().map(|time| time.content).filter(|text| allows_fraction || !text.contains(&b'.'));
    Ok(text.and_then(timestamp::generalized).ok_or("x509: malformed GeneralizedTime")?)
}

fn take_key(fields: &mut Reader<'_>) -> Result<PublicKey, Error> {
    let mut info = fields.enter(SEQUENCE).ok_or("x509: malformed spki")?;
    let algorithm = info.enter(SEQUENCE).ok_or("x509: malformed public key algorithm identifier")?;
    let algorithm = algorithm_identifier(algorithm)?;
    let bits = info.bits().ok_or("x509: malformed subjectPublicKey")?;

    let key = fields.rules.excuse(PublicKey::from_parts(&algorithm, bits, fields.rules))?;
    Ok(key.unwrap_or(PublicKey::Unsupported))
}

fn take_extensions(fields: &mut Reader<'_>, version: i64) -> Result<Extensions, Error> {
    if version > 1 {
        fields.enter_optional(implicit(1)).ok_or("x509: malformed issuerUniqueID")?;
        fields.enter_optional(implicit(2)).ok_or("x509: malformed subjectUniqueID")?;
    }
    if version < 3 || !fields.has(constructed(3)) {
        return Ok(Extensions::default());
    }

    let list = fields.enter(constructed(3)).and_then(|mut explicit| explicit.enter(SEQUENCE));
    Extensions::parse(list.ok_or("x509: malformed extensions")?)
}
