//! Private keys in the formats of PKCS #1, PKCS #8 and SEC 1. As in Go, the content decides the format, not
//! the label of its PEM block.

use crate::asn1::Fields;
use crate::der::{INTEGER, OCTET_STRING, Reader, Rules, SEQUENCE};
use crate::error::Error;
use crate::pem;
use crate::public_key::{self, Curve, PublicKey, RSA};
use aws_lc_rs::signature::{self, EcdsaKeyPair, Ed25519KeyPair, KeyPair};
use std::fmt;

/// RSA, ECDSA or Ed25519 private key. Whether the numbers of an RSA key fit together is checked by its
/// signer.
#[derive(Clone, Debug)]
pub struct PrivateKey {
    /// Public key that belongs to it.
    pub public: PublicKey,
    /// The key for a library that signs.
    pub encoding: KeyEncoding,
}

/// Private key in DER.
#[derive(Clone)]
pub enum KeyEncoding {
    /// Format of RSA keys.
    Pkcs1(Vec<u8>),
    /// Format of all other keys.
    Pkcs8(Vec<u8>),
}

impl PrivateKey {
    /// Parses a key; `None` if it has none of the formats.
    ///
    /// Upstream: tls.parsePrivateKey
    pub fn parse(der: &[u8]) -> Option<PrivateKey> {
        // Go ignores what follows a key, except for PKCS #1.
        let key = Reader::new(der, Rules::Go).element(SEQUENCE)?.whole;
        parse_pkcs1_private_key(der)
            .or_else(|| parse_pkcs1_private_key(rsa_in_pkcs8(key)?))
            .or_else(|| parse_ecdsa(key))
            .or_else(|| parse_ed25519(key))
    }

    /// Keys of a PEM file, in order. There is at least one.
    ///
    /// # Errors
    /// Why there is none, without any content of the file.
    pub fn of_file(text: &[u8]) -> Result<Vec<PrivateKey>, Error> {
        let blocks = pem::file_blocks(text);
        let keys: Vec<PrivateKey> =
            blocks.iter().filter_map(|block| PrivateKey::parse(&block.bytes)).collect();
        if keys.is_empty() {
            let reason = PrivateKey::why_unusable(text);
            return Err(format!("the file contains no usable private key: {reason}").into());
        }
        Ok(keys)
    }

    /// Likely reason why a PEM file has no key that can be used. It quotes nothing of the file.
    pub fn why_unusable(text: &[u8]) -> &'static str {
        match pem::file_blocks(text).iter().find(|block| block.label.ends_with("PRIVATE KEY")) {
            Some(key) if key.has_headers || key.label.starts_with("ENCRYPTED") => {
                "the key is encrypted; remove its passphrase, for example with `openssl pkey`"
            }
            Some(key) if key.label.starts_with("OPENSSH") => "the key has the format of OpenSSH",
            Some(_) => "the key is damaged, or its algorithm, curve or size is not supported",
            None => pem::flaw(text).unwrap_or("it has no PEM block with such a key"),
        }
    }
}

/// Upstream: x509.ParsePKCS1PrivateKey
fn parse_pkcs1_private_key(der: &[u8]) -> Option<PrivateKey> {
    let mut outer = Reader::new(der, Rules::Go);
    let mut numbers = outer.enter(SEQUENCE)?;
    let version = numbers.integer(INTEGER)?;
    let public = public_key::rsa(&mut numbers).ok()?;
    // The private exponent and two primes.
    for _ in 0..3 {
        numbers.big_integer()?;
    }

    if version > 1 || !outer.is_empty() {
        return None;
    }
    Some(PrivateKey { public, encoding: KeyEncoding::Pkcs1(der.to_vec()) })
}

/// Upstream: x509.ParsePKCS8PrivateKey
fn rsa_in_pkcs8(der: &[u8]) -> Option<&[u8]> {
    let mut fields = Fields::of(der).structure("pkcs8").ok()?;
    fields.integer().ok()?;
    if fields.algorithm().ok()?.oid != RSA {
        return None;
    }
    Some(fields.field(OCTET_STRING, "").ok()?.content)
}

fn parse_ecdsa(der: &[u8]) -> Option<PrivateKey> {
    let curves = [
        (Curve::P256, &signature::ECDSA_P256_SHA256_ASN1_SIGNING),
        (Curve::P384, &signature::ECDSA_P384_SHA384_ASN1_SIGNING),
        (Curve::P521, &signature::ECDSA_P521_SHA512_ASN1_SIGNING),
    ];
    curves.into_iter().find_map(|(curve, algorithm)| {
        let pair = EcdsaKeyPair::from_private_key_der(algorithm, der).ok()?;
        let public = PublicKey::Ecdsa { curve, point: pair.public_key().as_ref().to_vec() };
        Some(PrivateKey { public, encoding: KeyEncoding::Pkcs8(pair.to_pkcs8v1().ok()?.as_ref().to_vec()) })
    })
}

fn parse_ed25519(der: &[u8]) -> Option<PrivateKey> {
    let pair = Ed25519KeyPair::from_pkcs8_maybe_unchecked(der).ok()?;
    let public = PublicKey::Ed25519(pair.public_key().as_ref().to_vec());
    Some(PrivateKey { public, encoding: KeyEncoding::Pkcs8(der.to_vec()) })
}

/// Does not print the key.
impl fmt::Debug for KeyEncoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            KeyEncoding::Pkcs1(_) => "Pkcs1",
            KeyEncoding::Pkcs8(_) => "Pkcs8",
        })
    }
}
