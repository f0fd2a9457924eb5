//! Signatures: algorithms and their identifiers, verification, and signing with a private key, by the usual algorithm
//! for its type.

use crate::asn1::{AlgorithmIdentifier, Fields};
use crate::der::{INTEGER, NULL};
use crate::private_key::{KeyEncoding, PrivateKey};
use crate::public_key::{self, Curve, ED25519, PublicKey};
use crate::small_rsa::{self, RSA_MIN_AWS_LC, RSA_MIN_GO, SmallRsaKey};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{
    self, EcdsaKeyPair, Ed25519KeyPair, RsaKeyPair, RsaPublicKeyComponents, UnparsedPublicKey,
    VerificationAlgorithm,
};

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

/// Why a signature was rejected, with Go's text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    /// The algorithm or the key is not supported.
    #[error("x509: cannot verify signature: algorithm unimplemented")]
    Unsupported,
    /// The named algorithm is insecure.
    #[error("x509: cannot verify signature: insecure algorithm {0}")]
    Insecure(&'static str),
    /// The key does not fit the algorithm.
    #[error(
        "x509: signature algorithm specifies an {expected} public key, but have public key of type {found}"
    )]
    KeyType {
        /// Key type of the algorithm.
        expected: &'static str,
        /// Go's type of the key.
        found: &'static str,
    },
    /// The RSA key has only this many bits.
    #[error("crypto/rsa: {0}-bit keys are insecure (see https://go.dev/pkg/crypto/rsa#hdr-Minimum_key_size)")]
    ShortKey(usize),
    /// The signature is wrong, or no signature can be right for the key.
    #[error("{0}")]
    Wrong(&'static str),
}

impl PublicKey {
    /// Verifies a signature of `message`.
    ///
    /// Upstream: x509.checkSignature
    ///
    /// # Errors
    /// [`SignatureError`].
    pub fn verify(
        &self,
        algorithm: Algorithm,
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), SignatureError> {
        let expected = match algorithm {
            Algorithm::Unsupported => return Err(SignatureError::Unsupported),
            Algorithm::RsaPkcs1(Hash::Md5) => return Err(SignatureError::Insecure("MD5-RSA")),
            Algorithm::RsaPkcs1(_) | Algorithm::RsaPss(_) => "RSA",
            Algorithm::Ecdsa(_) => "ECDSA",
            Algorithm::Ed25519 => "Ed25519",
        };
        let wrong_type = |found| Err(SignatureError::KeyType { expected, found });

        match (self, algorithm) {
            (PublicKey::Rsa { modulus, exponent }, Algorithm::RsaPkcs1(_) | Algorithm::RsaPss(_)) => {
                verify_rsa(modulus, exponent, algorithm, message, signature)
            }
            (PublicKey::Ecdsa { curve, point }, Algorithm::Ecdsa(hash)) => {
                let key = UnparsedPublicKey::new(ecdsa(*curve, hash)?, point);
                key.verify(message, signature)
                    .map_err(|_| SignatureError::Wrong("x509: ECDSA verification failure"))
            }
            (PublicKey::Ed25519(key), Algorithm::Ed25519) => {
                let key = UnparsedPublicKey::new(&signature::ED25519, key);
                key.verify(message, signature)
                    .map_err(|_| SignatureError::Wrong("x509: Ed25519 verification failure"))
            }
            (PublicKey::Rsa { .. }, _) => wrong_type("*rsa.PublicKey"),
            (PublicKey::Ecdsa { .. }, _) => wrong_type("*ecdsa.PublicKey"),
            (PublicKey::Ed25519(_), _) => wrong_type("ed25519.PublicKey"),
            (PublicKey::Unsupported, _) => Err(SignatureError::Unsupported),
        }
    }

    /// Whether `signature` is one of `message` by RSA-PSS, with a salt of any length.
    ///
    /// Upstream: rsa.VerifyPSS with rsa.PSSSaltLengthAuto
    pub fn verifies_pss(&self, hash: Hash, message: &[u8], signature: &[u8]) -> bool {
        let PublicKey::Rsa { modulus, exponent } = self else { return false };
        if public_key::bit_length(modulus) < RSA_MIN_GO || check_rsa_key(modulus, exponent).is_err() {
            return false;
        }

        // Most salts are as long as the hash, and aws-lc-rs is faster.
        self.verify(Algorithm::RsaPss(hash), message, signature).is_ok()
            || small_rsa::verify_any_salt(&public_key::pkcs1(modulus, exponent), hash, message, signature)
                .is_some()
    }
}

fn verify_rsa(
    modulus: &[u8],
    exponent: &[u8],
    algorithm: Algorithm,
    message: &[u8],
    signature: &[u8],
) -> Result<(), SignatureError> {
    let wrong = SignatureError::Wrong("crypto/rsa: verification error");
    let bits = public_key::bit_length(modulus);
    if bits < RSA_MIN_GO {
        return Err(SignatureError::ShortKey(bits));
    }
    check_rsa_key(modulus, exponent).map_err(SignatureError::Wrong)?;

    let parameters = match algorithm {
        Algorithm::RsaPkcs1(Hash::Sha1) => &signature::RSA_PKCS1_1024_8192_SHA1_FOR_LEGACY_USE_ONLY,
        _ if bits < RSA_MIN_AWS_LC => {
            let key = public_key::pkcs1(modulus, exponent);
            return small_rsa::verify(&key, algorithm, message, signature).ok_or(wrong);
        }
        Algorithm::RsaPkcs1(Hash::Sha256) => &signature::RSA_PKCS1_2048_8192_SHA256,
        Algorithm::RsaPkcs1(Hash::Sha384) => &signature::RSA_PKCS1_2048_8192_SHA384,
        Algorithm::RsaPkcs1(Hash::Sha512) => &signature::RSA_PKCS1_2048_8192_SHA512,
        Algorithm::RsaPss(Hash::Sha256) => &signature::RSA_PSS_2048_8192_SHA256,
        Algorithm::RsaPss(Hash::Sha384) => &signature::RSA_PSS_2048_8192_SHA384,
        Algorithm::RsaPss(Hash::Sha512) => &signature::RSA_PSS_2048_8192_SHA512,
        _ => return Err(SignatureError::Unsupported),
    };
    RsaPublicKeyComponents { n: modulus, e: exponent }
        .verify(parameters, message, signature)
        .map_err(|_| wrong)
}

/// Upstream: rsa.checkPublicKey
fn check_rsa_key(modulus: &[u8], exponent: &[u8]) -> Result<(), &'static str> {
    let is_even = |number: &[u8]| number.last().is_none_or(|last| last & 1 == 0);
    if is_even(modulus) {
        Err("crypto/rsa: public modulus is even")
    } else if exponent == [1] {
        Err("crypto/rsa: public exponent too small or negative")
    } else if is_even(exponent) {
        Err("crypto/rsa: public exponent is even")
    } else if public_key::bit_length(exponent) > 31 {
        Err("crypto/rsa: public exponent too large")
    } else {
        Ok(())
    }
}

fn ecdsa(curve: Curve, hash: Hash) -> Result<&'static dyn VerificationAlgorithm, SignatureError> {
    Ok(match (curve, hash) {
        (Curve::P256, Hash::Sha1) => &signature::ECDSA_P256_SHA1_ASN1,
        (Curve::P256, Hash::Sha256) => &signature::ECDSA_P256_SHA256_ASN1,
        (Curve::P256, Hash::Sha384) => &signature::ECDSA_P256_SHA384_ASN1,
        (Curve::P256, Hash::Sha512) => &signature::ECDSA_P256_SHA512_ASN1,
        (Curve::P384, Hash::Sha256) => &signature::ECDSA_P384_SHA256_ASN1,
        (Curve::P384, Hash::Sha384) => &signature::ECDSA_P384_SHA384_ASN1,
        (Curve::P384, Hash::Sha512) => &signature::ECDSA_P384_SHA512_ASN1,
        (Curve::P521, Hash::Sha1) => &signature::ECDSA_P521_SHA1_ASN1,
        (Curve::P521, Hash::Sha256) => &signature::ECDSA_P521_SHA256_ASN1,
        (Curve::P521, Hash::Sha384) => &signature::ECDSA_P521_SHA384_ASN1,
        (Curve::P521, Hash::Sha512) => &signature::ECDSA_P521_SHA512_ASN1,
        _ => return Err(SignatureError::Unsupported),
    })
}

/// AlgorithmIdentifier of the signatures of [`sign`], in DER.
pub(crate) fn algorithm_der(key: &PrivateKey) -> &'static [u8] {
    match key.public {
        PublicKey::Rsa { .. } => b"\x30\x0d\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x0b\x05\x00",
        PublicKey::Ecdsa { curve: Curve::P521, .. } => b"\x30\x0a\x06\x08\x2a\x86\x48\xce\x3d\x04\x03\x04",
        PublicKey::Ecdsa { curve: Curve::P384, .. } => b"\x30\x0a\x06\x08\x2a\x86\x48\xce\x3d\x04\x03\x03",
        PublicKey::Ecdsa { .. } => b"\x30\x0a\x06\x08\x2a\x86\x48\xce\x3d\x04\x03\x02",
        PublicKey::Ed25519(_) | PublicKey::Unsupported => b"\x30\x05\x06\x03\x2b\x65\x70",
    }
}

/// Signs a message; `None` if the key is damaged or not supported.
pub(crate) fn sign(key: &PrivateKey, message: &[u8]) -> Option<Vec<u8>> {
    if let Some(key) = SmallRsaKey::of(key) {
        return key.sign(Algorithm::RsaPkcs1(Hash::Sha256), message);
    }

    let (KeyEncoding::Pkcs1(der) | KeyEncoding::Pkcs8(der)) = &key.encoding;
    let random = SystemRandom::new();
    match key.public {
        PublicKey::Rsa { .. } => {
            let pair = RsaKeyPair::from_der(der).ok()?;
            let mut signed = vec![0; pair.public_modulus_len()];
            pair.sign(&signature::RSA_PKCS1_SHA256, &random, message, &mut signed).ok()?;
            Some(signed)
        }
        PublicKey::Ecdsa { curve, .. } => {
            let algorithm = match curve {
                Curve::P521 => &signature::ECDSA_P521_SHA512_ASN1_SIGNING,
                Curve::P384 => &signature::ECDSA_P384_SHA384_ASN1_SIGNING,
                Curve::P256 | Curve::P224 => &signature::ECDSA_P256_SHA256_ASN1_SIGNING,
            };
            let pair = EcdsaKeyPair::from_pkcs8(algorithm, der).ok()?;
            Some(pair.sign(&random, message).ok()?.as_ref().to_vec())
        }
        PublicKey::Ed25519(_) | PublicKey::Unsupported => {
            let pair = Ed25519KeyPair::from_pkcs8_maybe_unchecked(der).ok()?;
            Some(pair.sign(message).as_ref().to_vec())
        }
    }
}
