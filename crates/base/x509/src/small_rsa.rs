//! RSA keys of 1024 to 2047 bits. They are weak, but old clusters use them, and Kubernetes accepts them.

use crate::private_key::{KeyEncoding, PrivateKey};
use crate::public_key::{PublicKey, bit_length};
use crate::signature::{Algorithm, Hash};
use rsa::pkcs1::{DecodeRsaPrivateKey, DecodeRsaPublicKey};
use rsa::sha2::{Sha256, Sha384, Sha512};
use rsa::signature::{SignatureEncoding, Signer, Verifier};
use rsa::{pkcs1v15, pss};
use std::fmt;

/// Shortest RSA key that Go accepts, in bits.
pub(crate) const RSA_MIN_GO: usize = 1024;
/// Shortest RSA key that aws-lc-rs supports, in bits.
pub(crate) const RSA_MIN_AWS_LC: usize = 2048;

/// Verifies a signature with a key in PKCS #1 format; `None` if it is wrong.
pub(crate) fn verify(key: &[u8], algorithm: Algorithm, message: &[u8], signature: &[u8]) -> Option<()> {
    let key = rsa::PublicKey::from_pkcs1_der(key).ok()?;
    let pkcs1 = || pkcs1v15::Signature::try_from(signature).ok();
    let pss = || pss::Signature::try_from(signature).ok();
    let verified = match algorithm {
        Algorithm::RsaPkcs1(Hash::Sha256) => {
            pkcs1v15::VerifyingKey::<Sha256>::new(key).verify(message, &pkcs1()?)
        }
        Algorithm::RsaPkcs1(Hash::Sha384) => {
            pkcs1v15::VerifyingKey::<Sha384>::new(key).verify(message, &pkcs1()?)
        }
        Algorithm::RsaPkcs1(Hash::Sha512) => {
            pkcs1v15::VerifyingKey::<Sha512>::new(key).verify(message, &pkcs1()?)
        }
        Algorithm::RsaPss(Hash::Sha256) => pss::VerifyingKey::<Sha256>::new(key).verify(message, &pss()?),
        Algorithm::RsaPss(Hash::Sha384) => pss::VerifyingKey::<Sha384>::new(key).verify(message, &pss()?),
        Algorithm::RsaPss(Hash::Sha512) => pss::VerifyingKey::<Sha512>::new(key).verify(message, &pss()?),
        _ => return None,
    };
    verified.ok()
}

/// Like [`verify`], for RSA-PSS with a salt of any length, which aws-lc-rs does not support for any key.
pub(crate) fn verify_any_salt(key: &[u8], hash: Hash, message: &[u8], signature: &[u8]) -> Option<()> {
    let key = rsa::PublicKey::from_pkcs1_der(key).ok()?;
    let signature = pss::Signature::try_from(signature).ok()?;
    let verified = match hash {
        Hash::Sha256 => pss::VerifyingKey::<Sha256>::new_with_auto_salt_len(key).verify(message, &signature),
        Hash::Sha384 => pss::VerifyingKey::<Sha384>::new_with_auto_salt_len(key).verify(message, &signature),
        Hash::Sha512 => pss::VerifyingKey::<Sha512>::new_with_auto_salt_len(key).verify(message, &signature),
        Hash::Md5 | Hash::Sha1 => return None,
    };
    verified.ok()
}

/// RSA private key that is too short for aws-lc-rs.
#[derive(Clone)]
pub struct SmallRsaKey(Box<rsa::PrivateKey>);

impl SmallRsaKey {
    /// The key, if it is a valid RSA key of this size.
    pub fn of(key: &PrivateKey) -> Option<SmallRsaKey> {
        let PublicKey::Rsa { modulus, .. } = &key.public else { return None };
        let KeyEncoding::Pkcs1(der) = &key.encoding else { return None };
        if bit_length(modulus) >= RSA_MIN_AWS_LC {
            return None;
        }
        rsa::PrivateKey::from_pkcs1_der(der).ok().map(Box::new).map(SmallRsaKey)
    }

    /// Signature of `message`; `None` if the algorithm is not RSA with SHA-256 or SHA-384, or signing fails.
    pub fn sign(&self, algorithm: Algorithm, message: &[u8]) -> Option<Vec<u8>> {
        let key = (*self.0).clone();
        Some(match algorithm {
            Algorithm::RsaPkcs1(Hash::Sha256) => {
                pkcs1v15::SigningKey::<Sha256>::new(key).try_sign(message).ok()?.to_vec()
            }
            Algorithm::RsaPkcs1(Hash::Sha384) => {
                pkcs1v15::SigningKey::<Sha384>::new(key).try_sign(message).ok()?.to_vec()
            }
            Algorithm::RsaPss(Hash::Sha256) => {
                pss::SigningKey::<Sha256>::new(key).try_sign(message).ok()?.to_vec()
            }
            Algorithm::RsaPss(Hash::Sha384) => {
                pss::SigningKey::<Sha384>::new(key).try_sign(message).ok()?.to_vec()
            }
            _ => return None,
        })
    }
}

/// Does not print the key.
impl fmt::Debug for SmallRsaKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SmallRsaKey")
    }
}
