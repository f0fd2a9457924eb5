//! Private keys that sign tokens.

use super::public_key::Curve;
use super::{PublicKey, encode};
use aws_lc_rs::error::Unspecified;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::KeyPair as RsaKeyPair;
use aws_lc_rs::signature::{self, EcdsaKeyPair, EcdsaSigningAlgorithm};
use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_x509::{Hash, KeyEncoding, PrivateKey, SmallRsaKey};
use std::fmt;

/// Private key, with its public key.
pub struct SigningKey {
    pair: Pair,
    public: PublicKey,
}

enum Pair {
    Rsa(RsaKeyPair),
    SmallRsa(SmallRsaKey),
    Ec(EcdsaKeyPair),
}

impl SigningKey {
    /// First private key of a PEM text; `None` if it has none that can sign.
    ///
    /// Upstream: keyutil.ParsePrivateKeyPEM
    pub fn from_pem(pem: &[u8]) -> Option<SigningKey> {
        let keys = PrivateKey::of_file(pem).ok()?;
        keys.into_iter().find_map(SigningKey::new)
    }

    fn new(key: PrivateKey) -> Option<SigningKey> {
        let pair = match (&key.encoding, &key.public) {
            (KeyEncoding::Pkcs1(der), _) => match SmallRsaKey::of(&key) {
                Some(small) => Pair::SmallRsa(small),
                None => Pair::Rsa(RsaKeyPair::from_der(der).ok()?),
            },
            (KeyEncoding::Pkcs8(der), pintle_x509::PublicKey::Ecdsa { curve, .. }) => {
                let algorithm = signing_algorithm(Curve::of(*curve)?);
                Pair::Ec(EcdsaKeyPair::from_pkcs8(algorithm, der).ok()?)
            }
            (KeyEncoding::Pkcs8(_), _) => return None,
        };

        Some(SigningKey { pair, public: PublicKey::new(key.public)? })
    }

    /// Key that verifies the tokens; its ID is in their headers.
    pub fn public_key(&self) -> &PublicKey {
        &self.public
    }

    /// Token with these claims, in compact serialization.
    ///
    /// # Errors
    /// If the key can't sign.
    pub fn sign(&self, claims: &Value) -> Result<String, Unspecified> {
        let algorithm = self.public.algorithm();
        let header = Value::from([("alg", algorithm.name().into()), ("kid", self.public.id().into())]);
        let mut token = format!("{}.{}", encode(&to_json(&header)), encode(&to_json(claims)));

        let signature = self.pair.sign(token.as_bytes())?;
        token.push('.');
        token.push_str(&encode(&signature));
        Ok(token)
    }
}

impl Pair {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Unspecified> {
        let random = SystemRandom::new();
        match self {
            Pair::Rsa(pair) => {
                let mut signature = vec![0; pair.public_modulus_len()];
                pair.sign(&signature::RSA_PKCS1_SHA256, &random, message, &mut signature)?;
                Ok(signature)
            }
            Pair::SmallRsa(key) => {
                key.sign(pintle_x509::Algorithm::RsaPkcs1(Hash::Sha256), message).ok_or(Unspecified)
            }
            Pair::Ec(pair) => Ok(pair.sign(&random, message)?.as_ref().to_vec()),
        }
    }
}

fn signing_algorithm(curve: Curve) -> &'static EcdsaSigningAlgorithm {
    match curve {
        Curve::P256 => &signature::ECDSA_P256_SHA256_FIXED_SIGNING,
        Curve::P384 => &signature::ECDSA_P384_SHA384_FIXED_SIGNING,
        Curve::P521 => &signature::ECDSA_P521_SHA512_FIXED_SIGNING,
    }
}

/// Prints the ID, not the key.
impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SigningKey({})", self.public.id())
    }
}
