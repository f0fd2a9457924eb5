//! Public keys.

use crate::asn1::{AlgorithmIdentifier, Fields};
use crate::der::{self, BIT_STRING, Bits, INTEGER, NULL, OID, Reader, Rules, SEQUENCE};
use crate::error::Error;
use aws_lc_rs::signature::{self, ParsedPublicKey, VerificationAlgorithm};

pub(crate) const RSA: &str = "1.2.840.113549.1.1.1";
const DSA: &str = "1.2.840.10040.4.1";
const ECDSA: &str = "1.2.840.10045.2.1";
pub(crate) const ED25519: &str = "1.3.101.112";

/// The identifiers above in DER, without tag and length.
const RSA_DER: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1, 1];
const ECDSA_DER: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 2, 1];
const ED25519_DER: &[u8] = &[0x2b, 0x65, 0x70];

/// Length of an Ed25519 key in bytes.
const ED25519_LENGTH: usize = 32;

/// Public key. Keys are equal if their numbers are, whatever their encodings were.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PublicKey {
    /// RSA.
    Rsa {
        /// Big-endian, without leading zeros.
        modulus: Vec<u8>,
        /// Big-endian, without leading zeros.
        exponent: Vec<u8>,
    },
    /// ECDSA.
    Ecdsa {
        /// Curve of the point.
        curve: Curve,
        /// Uncompressed: 4, then both coordinates.
        point: Vec<u8>,
    },
    /// Ed25519.
    Ed25519(Vec<u8>),
    /// A key that cannot verify signatures, such as one for DSA.
    Unsupported,
}

/// Elliptic curve of NIST.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Curve {
    /// P-224. Its keys are parsed, but cannot verify signatures.
    P224,
    /// P-256.
    P256,
    /// P-384.
    P384,
    /// P-521.
    P521,
}

impl Curve {
    const ALL: [Curve; 4] = [Curve::P224, Curve::P256, Curve::P384, Curve::P521];

    /// Object identifier in DER, without tag and length.
    fn oid(self) -> &'static [u8] {
        match self {
            Curve::P224 => &[0x2b, 0x81, 4, 0, 33],
            Curve::P256 => &[0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7],
            Curve::P384 => &[0x2b, 0x81, 4, 0, 34],
            Curve::P521 => &[0x2b, 0x81, 4, 0, 35],
        }
    }

    fn bits(self) -> usize {
        match self {
            Curve::P224 => 224,
            Curve::P256 => 256,
            Curve::P384 => 384,
            Curve::P521 => 521,
        }
    }

    /// Upstream: ecdsa.ParseUncompressedPublicKey
    fn check(self, point: &[u8]) -> Result<(), Error> {
        if point.first() != Some(&4) {
            return Err("ecdsa: invalid uncompressed public key".into());
        }
        if point.len() != 1 + 2 * self.bits().div_ceil(8) {
            return Err(format!("invalid {self:?} point encoding").into());
        }

        let algorithm: &'static dyn VerificationAlgorithm = match self {
            Curve::P224 => return Ok(()),
            Curve::P256 => &signature::ECDSA_P256_SHA256_ASN1,
            Curve::P384 => &signature::ECDSA_P384_SHA384_ASN1,
            Curve::P521 => &signature::ECDSA_P521_SHA512_ASN1,
        };
        ParsedPublicKey::new(algorithm, point).map_err(|_| format!("{self:?} point not on curve"))?;
        Ok(())
    }
}

impl PublicKey {
    /// Parses a SubjectPublicKeyInfo.
    ///
    /// Upstream: x509.ParsePKIXPublicKey
    ///
    /// # Errors
    /// Go's error.
    pub fn parse(der: &[u8]) -> Result<PublicKey, Error> {
        let mut outer = Fields::of(der);
        let mut info = outer.structure("publicKeyInfo")?;
        let algorithm = info.algorithm()?;
        let bits = info.bits()?;
        if !outer.is_empty() {
            return Err("x509: trailing data after ASN.1 of public-key".into());
        }
        PublicKey::from_parts(&algorithm, bits, Rules::Go)
    }

    /// Upstream: x509.parsePublicKey
    pub(crate) fn from_parts(
        algorithm: &AlgorithmIdentifier<'_>,
        bits: Bits<'_>,
        rules: Rules,
    ) -> Result<PublicKey, Error> {
        let key = bits.right_aligned();
        let parameters = algorithm.parameters;
        match algorithm.oid.as_str() {
            RSA if parameters != NULL => Err("x509: RSA key missing NULL parameters".into()),
            RSA => {
                rsa(&mut Reader::new(&key, rules).enter(SEQUENCE).ok_or("x509: invalid RSA public key")?)
            }
            ECDSA => ecdsa(parameters, key),
            ED25519 if !parameters.is_empty() => {
                Err("x509: Ed25519 key encoded with illegal parameters".into())
            }
            ED25519 if key.len() != ED25519_LENGTH => Err("x509: wrong Ed25519 public key size".into()),
            ED25519 => Ok(PublicKey::Ed25519(key)),
            DSA => check_dsa(parameters, &key).map(|()| PublicKey::Unsupported),
            _ => Ok(PublicKey::Unsupported),
        }
    }

    /// SubjectPublicKeyInfo of the key; `None` if it is not supported.
    ///
    /// Upstream: x509.MarshalPKIXPublicKey
    pub fn to_der(&self) -> Option<Vec<u8>> {
        let (oid, parameters, key) = match self {
            PublicKey::Rsa { modulus, exponent } => (RSA_DER, NULL.to_vec(), pkcs1(modulus, exponent)),
            PublicKey::Ecdsa { curve, point } => (ECDSA_DER, der::encode(OID, curve.oid()), point.clone()),
            PublicKey::Ed25519(key) => (ED25519_DER, Vec::new(), key.clone()),
            PublicKey::Unsupported => return None,
        };

        let algorithm = der::encode(SEQUENCE, &[der::encode(OID, oid), parameters].concat());
        let bits = der::encode(BIT_STRING, &[vec![0], key].concat());
        Some(der::encode(SEQUENCE, &[algorithm, bits].concat()))
    }
}

/// Reads the modulus and the exponent of an RSA key.
pub(crate) fn rsa(numbers: &mut Reader<'_>) -> Result<PublicKey, Error> {
    let modulus = numbers.big_integer().ok_or("x509: invalid RSA modulus")?;
    let exponent = numbers.big_integer().filter(|exponent| exponent.len() <= size_of::<i64>());
    let exponent = exponent.ok_or("x509: invalid RSA public exponent")?;

    let modulus = der::positive(modulus).ok_or("x509: RSA modulus is not a positive number")?;
    let exponent = der::positive(exponent).ok_or("x509: RSA public exponent is not a positive number")?;
    Ok(PublicKey::Rsa { modulus: modulus.to_vec(), exponent: exponent.to_vec() })
}

/// RSA public key in the format of PKCS #1.
pub(crate) fn pkcs1(modulus: &[u8], exponent: &[u8]) -> Vec<u8> {
    let integer = |number: &[u8]| {
        let sign: &[u8] = if der::is_negative(number) { &[0] } else { &[] };
        der::encode(INTEGER, &[sign, number].concat())
    };
    der::encode(SEQUENCE, &[integer(modulus), integer(exponent)].concat())
}

/// Number of bits of a modulus without leading zeros.
pub(crate) fn bit_length(modulus: &[u8]) -> usize {
    modulus.first().map_or(0, |first| modulus.len() * 8 - first.leading_zeros() as usize)
}

fn ecdsa(parameters: &[u8], point: Vec<u8>) -> Result<PublicKey, Error> {
    Reader::new(parameters, Rules::Go).oid().ok_or("x509: invalid ECDSA parameters")?;
    let curve = Curve::ALL.into_iter().find(|curve| der::encode(OID, curve.oid()) == parameters);
    let curve = curve.ok_or("x509: unsupported elliptic curve")?;
    curve.check(&point)?;
    Ok(PublicKey::Ecdsa { curve, point })
}

fn check_dsa(parameters: &[u8], key: &[u8]) -> Result<(), Error> {
    let key = Reader::new(key, Rules::Go).big_integer().ok_or("x509: invalid DSA public key")?;
    let group = Reader::new(parameters, Rules::Go).enter(SEQUENCE);
    let numbers = group
        .and_then(|mut group| Some([key, group.big_integer()?, group.big_integer()?, group.big_integer()?]));
    let numbers = numbers.ok_or("x509: invalid DSA parameters")?;

    if numbers.iter().any(|number| der::positive(number).is_none()) {
        return Err("x509: zero or negative DSA parameter".into());
    }
    Ok(())
}
