//! Signatures with a private key, by the usual algorithm for its type.

use crate::algorithm::{Algorithm, Hash};
use crate::private_key::{KeyEncoding, PrivateKey};
use crate::public_key::{Curve, PublicKey};
use crate::small_rsa::SmallRsaKey;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{self, EcdsaKeyPair, Ed25519KeyPair, RsaKeyPair};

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
