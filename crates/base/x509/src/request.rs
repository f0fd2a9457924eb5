//! Certificate requests (PKCS #10).

use crate::alt_names::{ALT_NAMES, AltNames};
use crate::asn1::{self, Fields};
use crate::der::{self, BOOLEAN, Element, OCTET_STRING, Reader, Rules, SEQUENCE, SET};
use crate::error::Error;
use crate::public_key::PublicKey;
use crate::signature::{Algorithm, SignatureError};
use crate::subject::Subject;
use std::collections::HashSet;

/// Object identifier of the attribute with the requested extensions.
const EXTENSION_REQUEST: &str = "1.2.840.113549.1.9.14";

/// Request for a certificate.
#[derive(Clone, Debug)]
pub struct CertificateRequest {
    /// Requested subject.
    pub subject: Subject,
    /// Requested subject alternative names.
    pub names: AltNames,
    /// Key to be certified.
    pub key: PublicKey,
    /// Signed part of the request (CertificationRequestInfo).
    signed: Vec<u8>,
    algorithm: Algorithm,
    signature: Vec<u8>,
}

impl CertificateRequest {
    /// Parses a request. Its signature is not verified.
    ///
    /// Upstream: x509.ParseCertificateRequest
    ///
    /// # Errors
    /// Go's error.
    pub fn parse(der: &[u8]) -> Result<CertificateRequest, Error> {
        let mut input = Fields::of(der);
        let mut request = input.structure("certificateRequest")?;
        let signed = request.field(SEQUENCE, "tbsCertificateRequest")?;

        let mut info = Fields::of(signed.content);
        let _version = info.integer()?;
        let subject = info.any()?;
        let mut key_info = info.structure("publicKeyInfo")?;
        let key_algorithm = key_info.algorithm()?;
        let key_bits = key_info.bits()?;
        let attributes = asn1::items(info.field(der::constructed(0), "")?, None)?;

        let algorithm = request.algorithm()?;
        let signature = request.bits()?;
        if !input.is_empty() {
            return Err(Error::syntax("trailing data"));
        }

        // The order of the fields is that of Go's errors.
        Ok(CertificateRequest {
            key: PublicKey::from_parts(&key_algorithm, key_bits, Rules::Go)?,
            subject: Subject::of_request(subject)?,
            names: requested_names(&attributes)?,
            signed: signed.whole.to_vec(),
            algorithm: Algorithm::of(&algorithm),
            signature: signature.right_aligned(),
        })
    }

    /// Verifies that the request was signed with its own key.
    ///
    /// Upstream: x509.CertificateRequest.CheckSignature
    ///
    /// # Errors
    /// [`SignatureError`].
    pub fn check_signature(&self) -> Result<(), SignatureError> {
        self.key.verify(self.algorithm, &self.signed, &self.signature)
    }
}

/// Upstream: x509.parseCSRExtensions
fn requested_names(attributes: &[Element<'_>]) -> Result<AltNames, Error> {
    let mut seen = HashSet::new();
    let mut names = None;
    for list in attributes.iter().filter_map(|attribute| extension_list(*attribute)) {
        let list = asn1::items(Fields::of(list.whole).field(SEQUENCE, "")?, Some(SEQUENCE))?;
        let extensions: Vec<_> = list.into_iter().map(extension).collect::<Result<_, _>>()?;
        for (oid, value) in extensions {
            if oid == ALT_NAMES {
                names = Some(value);
            }
            if !seen.insert(oid) {
                return Err("x509: certificate request contains duplicate requested extensions".into());
            }
        }
    }
    names.map_or(Ok(AltNames::default()), |names| AltNames::parse(Reader::new(names, Rules::Go)))
}

/// First value of an attribute that requests extensions. Malformed attributes are ignored.
fn extension_list(attribute: Element<'_>) -> Option<Element<'_>> {
    let mut fields = Fields::of(attribute.whole).structure("pkcs10Attribute").ok()?;
    if fields.oid().ok()? != EXTENSION_REQUEST {
        return None;
    }
    asn1::items(fields.field(SET, "").ok()?, None).ok()?.first().copied()
}

/// Object identifier and value of an extension.
fn extension(extension: Element<'_>) -> Result<(String, &[u8]), Error> {
    let mut fields = Fields::of(extension.content);
    let oid = fields.oid()?;
    if fields.has(BOOLEAN)? {
        der::boolean(fields.any()?.content)?;
    }
    Ok((oid, fields.field(OCTET_STRING, "")?.content))
}
