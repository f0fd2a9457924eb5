//! Verification of signatures.

use crate::algorithm::{Algorithm, Hash};
use crate::public_key::{self, Curve, PublicKey};
use crate::small_rsa::{self, RSA_MIN_AWS_LC, RSA_MIN_GO};
use aws_lc_rs::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};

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
