//! Handshake signatures with RSA keys of 1024 to 2047 bits, which the provider of rustls does not support.

use pintle_x509::{Algorithm, Hash, SmallRsaKey};
use rustls::sign::{Signer, SigningKey};
use rustls::{SignatureAlgorithm, SignatureScheme};

/// Signature schemes in order of preference. PSS with SHA-512 does not fit into 1024 bits.
const SCHEMES: [(SignatureScheme, Algorithm); 4] = [
    (SignatureScheme::RSA_PSS_SHA256, Algorithm::RsaPss(Hash::Sha256)),
    (SignatureScheme::RSA_PSS_SHA384, Algorithm::RsaPss(Hash::Sha384)),
    (SignatureScheme::RSA_PKCS1_SHA256, Algorithm::RsaPkcs1(Hash::Sha256)),
    (SignatureScheme::RSA_PKCS1_SHA384, Algorithm::RsaPkcs1(Hash::Sha384)),
];

/// Private key of a server or client.
#[derive(Debug)]
pub(crate) struct SmallRsaSigningKey(pub(crate) SmallRsaKey);

impl SigningKey for SmallRsaSigningKey {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        let (scheme, algorithm) = SCHEMES.into_iter().find(|(scheme, _)| offered.contains(scheme))?;
        Some(Box::new(SmallRsaSigner { key: self.0.clone(), scheme, algorithm }))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::RSA
    }
}

#[derive(Debug)]
struct SmallRsaSigner {
    key: SmallRsaKey,
    scheme: SignatureScheme,
    algorithm: Algorithm,
}

impl Signer for SmallRsaSigner {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rustls::Error> {
        let signature = self.key.sign(self.algorithm, message);
        signature.ok_or_else(|| rustls::Error::General("signing with the RSA key failed".to_owned()))
    }

    fn scheme(&self) -> SignatureScheme {
        self.scheme
    }
}
