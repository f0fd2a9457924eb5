//! Certificates in PEM: the CA bundles of API objects, and files with bundles or chains.

use crate::certificate::Certificate;
use crate::error::Error;
use crate::pem::{self, Block, CERTIFICATE};

/// Ends of the labels that may stand in a file of certificates. Any other block, such as PKCS7, may hide one.
const KNOWN_LABELS: [&str; 5] = [CERTIFICATE, "KEY", "PARAMETERS", "CRL", "REQUEST"];

/// Certificates of the `caBundle` of an API object. Those that cannot be parsed are skipped.
///
/// Upstream: transport.rootCertPool
///
/// # Errors
/// client-go's error if none is left.
pub fn root_certificates(bundle: &[u8]) -> Result<Vec<Certificate>, Error> {
    let mut certificates = Vec::new();
    let mut first_error = None;
    let mut rest = bundle;
    while let Some((block, after)) = pem::decode(rest) {
        rest = after;
        if is_plain_certificate(&block) {
            match Certificate::parse(&block.bytes) {
                Ok(certificate) => certificates.push(certificate),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
    }

    if !certificates.is_empty() {
        return Ok(certificates);
    }

    let reason = match first_error {
        Some(error) => format!("failed to parse certificate: {error}"),
        None if rest.is_empty() => "no valid certificate authority data seen".to_owned(),
        None => "unable to parse bytes as PEM block".to_owned(),
    };
    Err(format!("unable to load root certificates: {reason}").into())
}

fn is_plain_certificate(block: &Block) -> bool {
    block.label == CERTIFICATE && !block.has_headers
}

/// Certificates of a PEM file.
#[derive(Debug)]
pub struct CertificateFile {
    /// Certificates in order. There is at least one.
    pub certificates: Vec<Certificate>,
    /// Error of the first intact block whose certificate cannot be parsed. Some of Go's readers reject such a
    /// file.
    pub invalid: Option<Error>,
    /// Number of blocks that may be certificates, but are not in `certificates`.
    pub skipped: usize,
}

/// Error of a file without certificates. It quotes nothing of the file, which may have a private key.
#[derive(Debug, thiserror::Error)]
#[error("the file contains no certificate{cause}")]
pub struct NoCertificate {
    /// A colon and the likely cause; "" if the file just has other content.
    pub cause: String,
}

/// Error of a file of which only a part can be used. It quotes nothing of the file.
#[derive(Debug, thiserror::Error)]
pub enum NotWhole {
    /// No part can be used.
    #[error(transparent)]
    Empty(#[from] NoCertificate),
    /// A block is intact, but its content is not.
    #[error("invalid certificate: {0}")]
    Invalid(Error),
    /// A block is damaged, or has another label.
    #[error(
        "a certificate is damaged; each needs a line BEGIN CERTIFICATE and a line END CERTIFICATE of its own, not \
         indented, with only base64 between them"
    )]
    Damaged,
}

impl CertificateFile {
    /// Reads all certificates of a file, for a command whose result would be wrong without one of them.
    ///
    /// # Errors
    /// [`NotWhole`].
    pub fn whole(text: &[u8]) -> Result<Vec<Certificate>, NotWhole> {
        match CertificateFile::chain(text)? {
            CertificateFile { invalid: Some(error), .. } => Err(NotWhole::Invalid(error)),
            CertificateFile { skipped: 1.., .. } => Err(NotWhole::Damaged),
            CertificateFile { certificates, .. } => Ok(certificates),
        }
    }

    /// Reads a CA bundle. Blocks with headers or another label are only used if it has no usual ones: etcd
    /// trusts them, kube-apiserver does not.
    ///
    /// # Errors
    /// [`NoCertificate`].
    pub fn bundle(text: &[u8]) -> Result<CertificateFile, NoCertificate> {
        CertificateFile::read(text, is_plain_certificate)
    }

    /// Reads a certificate and its intermediates. Their blocks may have headers.
    ///
    /// # Errors
    /// [`NoCertificate`].
    pub fn chain(text: &[u8]) -> Result<CertificateFile, NoCertificate> {
        CertificateFile::read(text, |block| block.label == CERTIFICATE)
    }

    /// The certificates in PEM, without anything else of the file.
    pub fn to_pem(&self) -> String {
        self.certificates.iter().map(|certificate| pem::encode(CERTIFICATE, &certificate.der)).collect()
    }

    fn read(text: &[u8], is_usual: fn(&Block) -> bool) -> Result<CertificateFile, NoCertificate> {
        let blocks = pem::file_blocks(text);
        let has_usual = blocks.iter().any(is_usual);

        let mut certificates = Vec::new();
        let mut invalid = None;
        for block in blocks.iter().filter(|block| is_usual(block) || !has_usual) {
            match Certificate::parse_tolerantly(&block.bytes) {
                Ok(certificate) => certificates.push(certificate),
                Err(error) if is_usual(block) && !block.is_repaired => invalid = invalid.or(Some(error)),
                Err(_) => {}
            }
        }

        if certificates.is_empty() {
            let cause = match &invalid {
                Some(error) => format!(": {error}"),
                None if has_usual => ": a PEM block is cut short".to_owned(),
                None => pem::flaw(text).map(|flaw| format!(": {flaw}")).unwrap_or_default(),
            };
            return Err(NoCertificate { cause });
        }

        let is_known = |block: &&Block| KNOWN_LABELS.iter().any(|label| block.label.ends_with(label));
        let has_lost_block = pem::has_base64_beside(text, blocks.iter().filter(is_known));
        let skipped = pem::count_markers(text, CERTIFICATE).saturating_sub(certificates.len());
        let skipped = skipped.max(has_lost_block.into());
        Ok(CertificateFile { certificates, invalid, skipped })
    }
}
