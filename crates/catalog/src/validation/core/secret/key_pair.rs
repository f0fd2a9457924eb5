//! Whether a certificate and a private key match, in the words of Go's crypto/tls.

use pintle_x509::pem::{self, blocks};
use pintle_x509::{Certificate, PrivateKey, PublicKey};
use std::mem::discriminant;

/// Error of a certificate and its key in PEM.
pub(super) fn key_pair_mismatch(certificate: &[u8], key: &[u8]) -> Option<String> {
    check_key_pair(certificate, key).err()
}

fn check_key_pair(certificate: &[u8], key: &[u8]) -> Result<(), String> {
    let certificate = first_certificate(certificate)?;
    let key = private_key(key)?;
    let expected = Certificate::parse(&certificate).map_err(|error| error.to_string())?.key;
    let actual = PrivateKey::parse(&key).ok_or("tls: failed to parse private key")?.public;

    if expected == PublicKey::Unsupported {
        return Err("tls: unknown public key algorithm".to_owned());
    }
    if discriminant(&expected) != discriminant(&actual) {
        return Err("tls: private key type does not match public key type".to_owned());
    }
    if expected != actual {
        return Err("tls: private key does not match public key".to_owned());
    }
    Ok(())
}

fn first_certificate(text: &[u8]) -> Result<Vec<u8>, String> {
    let mut skipped = Vec::new();
    for block in blocks(text) {
        if block.label == pem::CERTIFICATE {
            return Ok(block.bytes);
        }
        skipped.push(block.label);
    }

    Err(match skipped.as_slice() {
        [] => "tls: failed to find any PEM data in certificate input".to_owned(),
        [only] if only.ends_with("PRIVATE KEY") => {
            "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may have been switched".to_owned()
        }
        all => format!(
            "tls: failed to find \"CERTIFICATE\" PEM block in certificate input after skipping PEM blocks of the following types: [{}]",
            all.join(" ")
        ),
    })
}

fn private_key(text: &[u8]) -> Result<Vec<u8>, String> {
    let mut skipped = Vec::new();
    for block in blocks(text) {
        if block.label == "PRIVATE KEY" || block.label.ends_with(" PRIVATE KEY") {
            return Ok(block.bytes);
        }
        skipped.push(block.label);
    }

    Err(match skipped.as_slice() {
        [] => "tls: failed to find any PEM data in key input".to_owned(),
        [only] if only == "CERTIFICATE" => {
            "tls: found a certificate rather than a key in the PEM for the private key".to_owned()
        }
        all => format!(
            "tls: failed to find PEM block with type ending in \"PRIVATE KEY\" in key input after skipping PEM blocks of the following types: [{}]",
            all.join(" ")
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::key_pair_mismatch;
    use rcgen::{
        CertificateParams, KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, PKCS_ED25519,
        PKCS_RSA_SHA256,
    };

    #[test]
    fn accepts_matching_keys() {
        let algorithms = [&PKCS_ECDSA_P256_SHA256, &PKCS_ECDSA_P384_SHA384, &PKCS_ED25519, &PKCS_RSA_SHA256];
        let pairs = algorithms.map(|algorithm| {
            let key = KeyPair::generate_for(algorithm).expect("a key can be made");
            let certificate = CertificateParams::default().self_signed(&key).expect("a key signs for itself");
            (certificate.pem(), key.serialize_pem())
        });

        for (index, (certificate, _)) in pairs.iter().enumerate() {
            for (other, (_, key)) in pairs.iter().enumerate() {
                let message = key_pair_mismatch(certificate.as_bytes(), key.as_bytes());
                let wanted = match (index, other) {
                    (index, other) if index == other => None,
                    (0 | 1, 0 | 1) => Some("tls: private key does not match public key"),
                    _ => Some("tls: private key type does not match public key type"),
                };
                assert_eq!(message.as_deref(), wanted, "{index} {other}");
            }
        }
    }

    #[test]
    fn reports_mismatch_in_words_of_go() {
        let block = |label: &str| format!("-----BEGIN {label}-----\nAAAA\n-----END {label}-----\n");
        for (certificate, key, message) in [
            ("", "", "tls: failed to find any PEM data in certificate input"),
            (
                &*block("PRIVATE KEY"),
                "",
                "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may have been switched",
            ),
            (&*block("CERTIFICATE"), "", "tls: failed to find any PEM data in key input"),
            (
                &*block("CERTIFICATE"),
                &*block("CERTIFICATE"),
                "tls: found a certificate rather than a key in the PEM for the private key",
            ),
            (&*block("CERTIFICATE"), &*block("EC PRIVATE KEY"), "x509: malformed certificate"),
        ] {
            assert_eq!(key_pair_mismatch(certificate.as_bytes(), key.as_bytes()).as_deref(), Some(message));
        }
    }
}
