//! Certificate chain with its private key.

use crate::{TlsError, certificate_file};
use pintle_x509::{Algorithm, Hash, KeyEncoding, PrivateKey, SmallRsaKey};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::{CertifiedKey, Signer, SigningKey};
use rustls::{SignatureAlgorithm, SignatureScheme};
use std::path::Path;
use std::sync::Arc;

/// Parses a certificate chain and the private key of its first certificate, both in PEM.
///
/// Upstream: tls.X509KeyPair
pub(crate) fn load_key_pair(
    (certificate_path, certificate): (&Path, &[u8]),
    (key_path, key): (&Path, &[u8]),
    provider: &CryptoProvider,
) -> Result<CertifiedKey, TlsError> {
    let chain = certificate_file::chain(certificate_path, certificate)?;
    let keys = PrivateKey::of_file(key).map_err(|error| TlsError::file(key_path, &error))?;

    let Some(key) = keys.into_iter().find(|key| key.public == chain[0].parsed.key) else {
        let reason = format!("private key does not match the public key of {}", certificate_path.display());
        return Err(TlsError::file(key_path, &reason));
    };

    let unusable = "the RSA key is damaged, or has more than two primes or more than 8192 bits";
    let key = signing_key(key, provider).ok_or_else(|| TlsError::file(key_path, &unusable))?;

    Ok(CertifiedKey::new(chain.into_iter().map(|certificate| certificate.der).collect(), key))
}

fn signing_key(key: PrivateKey, provider: &CryptoProvider) -> Option<Arc<dyn SigningKey>> {
    if let Some(key) = SmallRsaKey::of(&key) {
        return Some(Arc::new(SmallRsaSigningKey(key)));
    }

    let der = match key.encoding {
        KeyEncoding::Pkcs1(der) => PrivateKeyDer::Pkcs1(der.into()),
        KeyEncoding::Pkcs8(der) => PrivateKeyDer::Pkcs8(der.into()),
    };
    provider.key_provider.load_private_key(der).ok()
}

/// Signature schemes in order of preference. PSS with SHA-512 does not fit into 1024 bits.
const SCHEMES: [(SignatureScheme, Algorithm); 4] = [
    (SignatureScheme::RSA_PSS_SHA256, Algorithm::RsaPss(Hash::Sha256)),
    (SignatureScheme::RSA_PSS_SHA384, Algorithm::RsaPss(Hash::Sha384)),
    (SignatureScheme::RSA_PKCS1_SHA256, Algorithm::RsaPkcs1(Hash::Sha256)),
    (SignatureScheme::RSA_PKCS1_SHA384, Algorithm::RsaPkcs1(Hash::Sha384)),
];

/// Private key of a server or client. It signs handshakes with an RSA key of 1024 to 2047 bits, which the provider of
/// rustls does not support.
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
