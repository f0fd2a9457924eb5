//! Certificates of the other side of a handshake.

use crate::certificate::Certificate;
use crate::invalid_certificate::InvalidCertificate;
use pintle_x509::{Algorithm, Curve, Hash, PublicKey};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::CertificateDer;
use rustls::{DigitallySignedStruct, Error, PeerIncompatible, SignatureScheme};

/// Rules by which the certificates of the other side are parsed.
#[derive(Clone, Copy, Debug)]
pub(crate) enum PeerRules {
    /// Exactly Go's.
    Go,
    /// Those of files, so that members of storage can connect with each certificate that they load.
    Tolerant,
}

impl PeerRules {
    pub(crate) fn parse(self, der: &CertificateDer<'_>) -> Result<Certificate, InvalidCertificate> {
        let parsed = match self {
            PeerRules::Go => pintle_x509::Certificate::parse(der),
            PeerRules::Tolerant => pintle_x509::Certificate::parse_tolerantly(der),
        };
        parsed.map(Certificate::new).map_err(|error| InvalidCertificate::Malformed(error.to_string()))
    }

    /// Parses the intermediate certificates that the other side sent.
    pub(crate) fn parse_all(
        self,
        certificates: &[CertificateDer<'_>],
    ) -> Result<Vec<Certificate>, InvalidCertificate> {
        certificates.iter().map(|der| self.parse(der)).collect()
    }
}

/// Verifies that the other side has the private key of its certificate.
pub(crate) fn verify_signature(
    certificate: &Certificate,
    signed: &DigitallySignedStruct,
    is_tls13: bool,
    message: &[u8],
) -> Result<HandshakeSignatureValid, Error> {
    let key = &certificate.parsed.key;

    let algorithm = algorithm(signed.scheme).filter(|algorithm| !is_tls13 || fits_tls13(*algorithm, key));
    let algorithm = algorithm.ok_or(PeerIncompatible::NoSignatureSchemesInCommon)?;
    key.verify(algorithm, message, signed.signature()).map_err(InvalidCertificate::from)?;
    Ok(HandshakeSignatureValid::assertion())
}

fn algorithm(scheme: SignatureScheme) -> Option<Algorithm> {
    Some(match scheme {
        SignatureScheme::RSA_PKCS1_SHA256 => Algorithm::RsaPkcs1(Hash::Sha256),
        SignatureScheme::RSA_PKCS1_SHA384 => Algorithm::RsaPkcs1(Hash::Sha384),
        SignatureScheme::RSA_PKCS1_SHA512 => Algorithm::RsaPkcs1(Hash::Sha512),
        SignatureScheme::RSA_PSS_SHA256 => Algorithm::RsaPss(Hash::Sha256),
        SignatureScheme::RSA_PSS_SHA384 => Algorithm::RsaPss(Hash::Sha384),
        SignatureScheme::RSA_PSS_SHA512 => Algorithm::RsaPss(Hash::Sha512),
        SignatureScheme::ECDSA_NISTP256_SHA256 => Algorithm::Ecdsa(Hash::Sha256),
        SignatureScheme::ECDSA_NISTP384_SHA384 => Algorithm::Ecdsa(Hash::Sha384),
        SignatureScheme::ECDSA_NISTP521_SHA512 => Algorithm::Ecdsa(Hash::Sha512),
        SignatureScheme::ED25519 => Algorithm::Ed25519,
        _ => return None,
    })
}

/// TLS 1.3 requires a specific curve for each hash, and does not allow PKCS #1 (RFC 8446, section 4.2.3).
fn fits_tls13(algorithm: Algorithm, key: &PublicKey) -> bool {
    match (algorithm, key) {
        (Algorithm::Ecdsa(hash), PublicKey::Ecdsa { curve, .. }) => matches!(
            (hash, curve),
            (Hash::Sha256, Curve::P256) | (Hash::Sha384, Curve::P384) | (Hash::Sha512, Curve::P521)
        ),
        (Algorithm::Ecdsa(_) | Algorithm::RsaPkcs1(_), _) => false,
        _ => true,
    }
}
