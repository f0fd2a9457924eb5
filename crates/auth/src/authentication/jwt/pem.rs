//! Public keys in PEM files.

use super::PublicKey;
use pintle_x509::{Certificate, PrivateKey, pem};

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
