//! Signature algorithms and their identifiers.

use crate::asn1::{AlgorithmIdentifier, Fields};
use crate::der::{INTEGER, NULL};
use crate::public_key::ED25519;

const MGF1: &str = "1.2.840.113549.1.1.8";

/// Hash function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hash {
    /// MD5, which is never accepted.
    Md5,
    /// SHA-1, which is only accepted in certificate requests.
    Sha1,
    /// SHA-256.
    Sha256,
    /// SHA-384.
    Sha384,
    /// SHA-512.
    Sha512,
}

/// Signature algorithm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Algorithm {
    /// RSA with the padding of PKCS #1 v1.5.
    RsaPkcs1(Hash),
    /// RSA-PSS with a salt as long as the hash.
    RsaPss(Hash),
    /// ECDSA.
    Ecdsa(Hash),
    /// Ed25519.
    Ed25519,
    /// Any other algorithm.
    Unsupported,
}

impl Algorithm {
    /// Upstream: x509.getSignatureAlgorithmFromAI
    pub(crate) fn of(identifier: &AlgorithmIdentifier<'_>) -> Algorithm {
        match identifier.oid.as_str() {
            "1.2.840.113549.1.1.4" => Algorithm::RsaPkcs1(Hash::Md5),
            "1.2.840.113549.1.1.5" | "1.3.14.3.2.29" => Algorithm::RsaPkcs1(Hash::Sha1),
            "1.2.840.113549.1.1.11" => Algorithm::RsaPkcs1(Hash::Sha256),
            "1.2.840.113549.1.1.12" => Algorithm::RsaPkcs1(Hash::Sha384),
            "1.2.840.113549.1.1.13" => Algorithm::RsaPkcs1(Hash::Sha512),
            "1.2.840.113549.1.1.10" => {
                pss_hash(identifier.parameters).map_or(Algorithm::Unsupported, Algorithm::RsaPss)
            }
            "1.2.840.10045.4.1" => Algorithm::Ecdsa(Hash::Sha1),
            "1.2.840.10045.4.3.2" => Algorithm::Ecdsa(Hash::Sha256),
            "1.2.840.10045.4.3.3" => Algorithm::Ecdsa(Hash::Sha384),
            "1.2.840.10045.4.3.4" => Algorithm::Ecdsa(Hash::Sha512),
            ED25519 if identifier.parameters.is_empty() => Algorithm::Ed25519,
            _ => Algorithm::Unsupported,
        }
    }
}

/// Hash of the parameters of RSA-PSS. Only the usual combinations of hash, mask and salt are accepted.
fn pss_hash(parameters: &[u8]) -> Option<Hash> {
    let mut fields = Fields::of(parameters).structure("pssParameters").ok()?;
    let hash = fields.explicit(0).and_then(Fields::algorithm).ok()?;
    let mask = fields.explicit(1).and_then(Fields::algorithm).ok()?;
    let salt_length = fields.explicit(2).and_then(Fields::integer).ok()?;
    let has_trailer = fields.optional_explicit(3).ok()? && fields.has(INTEGER).ok()?;
    if has_trailer && fields.integer() != Ok(1) {
        return None;
    }

    let mask_hash = Fields::of(mask.parameters).algorithm().ok()?;
    let is_plain = |hash: &AlgorithmIdentifier<'_>| hash.parameters.is_empty() || hash.parameters == NULL;
    if mask.oid != MGF1 || mask_hash.oid != hash.oid || !is_plain(&hash) || !is_plain(&mask_hash) {
        return None;
    }

    match (hash.oid.as_str(), salt_length) {
        ("2.16.840.1.101.3.4.2.1", 32) => Some(Hash::Sha256),
        ("2.16.840.1.101.3.4.2.2", 48) => Some(Hash::Sha384),
        ("2.16.840.1.101.3.4.2.3", 64) => Some(Hash::Sha512),
        _ => None,
    }
}
