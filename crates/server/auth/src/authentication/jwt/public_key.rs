//! Public keys, and the PEM files that contain them.

use super::{Algorithm, decode, encode};
use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::signature::{self, UnparsedPublicKey};
use pintle_meta::{Map, Value};
use pintle_x509::{Certificate, Hash, PrivateKey, pem};

/// RSA or ECDSA key that verifies tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublicKey {
    id: String,
    key: Key,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Key {
    /// Big-endian, without leading zeros.
    Rsa { modulus: Vec<u8>, exponent: Vec<u8> },
    /// Uncompressed point: 4, then both coordinates.
    Ec { curve: Curve, point: Vec<u8> },
}

/// Elliptic curve. It has one algorithm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Curve {
    P256,
    P384,
    P521,
}

impl Curve {
    pub(super) const ALL: [Curve; 3] = [Curve::P256, Curve::P384, Curve::P521];

    pub(super) fn of(curve: pintle_x509::Curve) -> Option<Curve> {
        match curve {
            pintle_x509::Curve::P224 => None,
            pintle_x509::Curve::P256 => Some(Curve::P256),
            pintle_x509::Curve::P384 => Some(Curve::P384),
            pintle_x509::Curve::P521 => Some(Curve::P521),
        }
    }

    pub(super) fn algorithm(self) -> Algorithm {
        match self {
            Curve::P256 => Algorithm::Es256,
            Curve::P384 => Algorithm::Es384,
            Curve::P521 => Algorithm::Es512,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Curve::P256 => "P-256",
            Curve::P384 => "P-384",
            Curve::P521 => "P-521",
        }
    }

    /// Length of a coordinate in bytes.
    fn length(self) -> usize {
        match self {
            Curve::P256 => 32,
            Curve::P384 => 48,
            Curve::P521 => 66,
        }
    }
}

impl PublicKey {
    /// Key of a SubjectPublicKeyInfo in DER.
    pub fn from_der(der: &[u8]) -> Option<PublicKey> {
        PublicKey::new(pintle_x509::PublicKey::parse(der).ok()?)
    }

    /// The key with the ID that Kubernetes computes; `None` if it can't verify tokens.
    ///
    /// Upstream: serviceaccount.keyIDFromPublicKey
    pub(super) fn new(key: pintle_x509::PublicKey) -> Option<PublicKey> {
        let der = key.to_der()?;
        let id = encode(digest(&SHA256, &der).as_ref());

        let key = match key {
            pintle_x509::PublicKey::Rsa { modulus, exponent } => Key::Rsa { modulus, exponent },
            pintle_x509::PublicKey::Ecdsa { curve, point } => Key::Ec { curve: Curve::of(curve)?, point },
            _ => return None,
        };
        Some(PublicKey { id, key })
    }

    /// Key of a JSON Web Key (RFC 7517). `None` if it can't verify signatures.
    pub fn from_jwk(jwk: &Value) -> Option<PublicKey> {
        if !matches!(jwk.text_at(&["use"]), "" | "sig") {
            return None;
        }

        let key = match jwk.text_at(&["kty"]) {
            "RSA" => rsa_key(jwk)?,
            "EC" => ec_key(jwk)?,
            _ => return None,
        };
        Some(PublicKey { id: jwk.text_at(&["kid"]).to_owned(), key })
    }

    /// JSON Web Key, with the members in kube-apiserver's order.
    ///
    /// Upstream: serviceaccount.jwkFromPublicKey
    pub fn to_jwk(&self) -> Value {
        let mut jwk = Map::new();
        jwk.insert("use", "sig");
        jwk.insert("kty", if matches!(self.key, Key::Rsa { .. }) { "RSA" } else { "EC" });
        jwk.insert("kid", self.id.as_str());
        if let Key::Ec { curve, .. } = &self.key {
            jwk.insert("crv", curve.name());
        }
        jwk.insert("alg", self.algorithm().name());

        match &self.key {
            Key::Rsa { modulus, exponent } => {
                jwk.insert("n", encode(modulus));
                jwk.insert("e", encode(exponent));
            }
            Key::Ec { curve, point } => {
                let (x, y) = point[1..].split_at(curve.length());
                jwk.insert("x", encode(x));
                jwk.insert("y", encode(y));
            }
        }
        Value::Map(jwk)
    }

    /// The same key under another ID.
    #[must_use]
    pub fn with_id(self, id: String) -> PublicKey {
        PublicKey { id, ..self }
    }

    /// `kid` of the tokens that this key verifies; "" if a JSON Web Key has none.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Algorithm with which service accounts use this key.
    ///
    /// Upstream: serviceaccount.algorithmFromPublicKey
    pub fn algorithm(&self) -> Algorithm {
        match &self.key {
            Key::Rsa { .. } => Algorithm::Rs256,
            Key::Ec { curve, .. } => curve.algorithm(),
        }
    }

    /// Whether `signature` is one of this key for `message`. False if the key has no such algorithm.
    pub(super) fn verifies(&self, algorithm: Algorithm, message: &[u8], signature: &[u8]) -> bool {
        match &self.key {
            Key::Rsa { modulus, exponent } => {
                let key =
                    pintle_x509::PublicKey::Rsa { modulus: modulus.clone(), exponent: exponent.clone() };
                let pkcs1 =
                    |hash| key.verify(pintle_x509::Algorithm::RsaPkcs1(hash), message, signature).is_ok();

                match algorithm {
                    Algorithm::Rs256 => pkcs1(Hash::Sha256),
                    Algorithm::Rs384 => pkcs1(Hash::Sha384),
                    Algorithm::Rs512 => pkcs1(Hash::Sha512),
                    Algorithm::Ps256 => key.verifies_pss(Hash::Sha256, message, signature),
                    Algorithm::Ps384 => key.verifies_pss(Hash::Sha384, message, signature),
                    Algorithm::Ps512 => key.verifies_pss(Hash::Sha512, message, signature),
                    Algorithm::Es256 | Algorithm::Es384 | Algorithm::Es512 => false,
                }
            }
            Key::Ec { curve, point } => {
                let parameters = match curve {
                    Curve::P256 => &signature::ECDSA_P256_SHA256_FIXED,
                    Curve::P384 => &signature::ECDSA_P384_SHA384_FIXED,
                    Curve::P521 => &signature::ECDSA_P521_SHA512_FIXED,
                };

                algorithm == curve.algorithm()
                    && UnparsedPublicKey::new(parameters, point).verify(message, signature).is_ok()
            }
        }
    }
}

fn rsa_key(jwk: &Value) -> Option<Key> {
    let number = |name| {
        let bytes = decode_member(jwk, name)?;
        let first_digit = bytes.iter().position(|byte| *byte != 0)?;
        Some(bytes[first_digit..].to_vec())
    };

    Some(Key::Rsa { modulus: number("n")?, exponent: number("e")? })
}

fn ec_key(jwk: &Value) -> Option<Key> {
    let curve = Curve::ALL.into_iter().find(|curve| curve.name() == jwk.text_at(&["crv"]))?;
    let x = decode_member(jwk, "x")?;
    let y = decode_member(jwk, "y")?;
    if x.len() != curve.length() || y.len() != curve.length() {
        return None;
    }

    Some(Key::Ec { curve, point: [&[4], &x[..], &y[..]].concat() })
}

fn decode_member(jwk: &Value, name: &str) -> Option<Vec<u8>> {
    decode(jwk.get(name)?.as_str()?)
}

/// Public keys of a PEM file with public keys, private keys and certificates, whatever their labels. Other
/// blocks are ignored.
///
/// Upstream: keyutil.ParsePublicKeysPEM
pub(crate) fn keys_from_pem(text: &[u8]) -> Vec<PublicKey> {
    pem::file_blocks(text).iter().filter_map(|block| public_key(&block.bytes)).collect()
}

fn public_key(der: &[u8]) -> Option<PublicKey> {
    if let Some(private) = PrivateKey::parse(der) {
        return PublicKey::new(private.public);
    }
    if let Ok(certificate) = Certificate::parse_tolerantly(der) {
        return PublicKey::new(certificate.key);
    }
    PublicKey::from_der(der)
}
