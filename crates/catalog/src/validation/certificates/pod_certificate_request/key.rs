//! The key of a PodCertificateRequest, and the proof that the requester has its private part.

use crate::validation::certificates::certificate_signing_request::decode_bytes;
use crate::validation::certificates::pkcs10::parse_request_der;
use pintle_meta::FieldError;
use pintle_schema::validation::FieldValue;
use pintle_x509::{Algorithm, CertificateRequest, Curve, Hash, PublicKey};

/// Bytes of a certificate request, a key or a signature.
const DER_MAX: usize = 10 * 1024;

const UNKNOWN_TYPE: &str = "unknown public key type; supported types are Ed25519, ECDSA, and RSA";
const NOT_A_KEY: &str = "must be a valid PKIX-serialized public key";

/// A signed certificate request, or the older form: a key, and its signature of the pod's UID.
pub(super) fn validate_proof_of_possession(spec: &FieldValue<'_>) -> Result<(), FieldError> {
    let request = spec.get("stubPKCS10Request");
    let key = spec.get("pkixPublicKey");
    let proof = spec.get("proofOfPossession");

    match (request.is_empty(), key.is_empty(), proof.is_empty()) {
        (false, true, true) => validate_stub_pkcs10_request(&request),
        (true, false, false) => validate_deprecated_pkix_public_key(&key, &proof, spec.get("podUID").text()),
        _ => {
            let detail =
                "exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set";
            Err(spec.invalid_without_value(detail))
        }
    }
}

/// The key to be certified.
pub(super) fn requested_key(spec: &FieldValue<'_>) -> Result<PublicKey, FieldError> {
    let request = spec.get("stubPKCS10Request");
    if !request.is_empty() {
        return Ok(parse_request(&request)?.key);
    }

    let key = spec.get("pkixPublicKey");
    PublicKey::parse(&decode_bytes(&key)).map_err(|_| key.invalid_without_value(NOT_A_KEY))
}

/// Upstream: certificates.validateStubPKCS10Request
fn validate_stub_pkcs10_request(field: &FieldValue<'_>) -> Result<(), FieldError> {
    let request = parse_request(field)?;
    if request.key == PublicKey::Unsupported {
        return Err(field.invalid_without_value(UNKNOWN_TYPE));
    }
    check_key_strength(&request.key, field, "P256, P384, or P521")?;
    request.check_signature().map_err(|_| field.invalid_without_value("invalid signature"))
}

/// Upstream: certificates.validateDeprecatedPKIXPublicKey
fn validate_deprecated_pkix_public_key(
    key_field: &FieldValue<'_>,
    proof: &FieldValue<'_>,
    uid: &str,
) -> Result<(), FieldError> {
    let der = decode_limited(key_field)?;
    let signature = decode_limited(proof)?;
    let key = PublicKey::parse(&der).map_err(|_| key_field.invalid(NOT_A_KEY))?;
    // kube-apiserver accepts P521 here too, but does not say so.
    check_key_strength(&key, key_field, "P256 or P384")?;

    let message = uid.as_bytes();
    let is_verified = match key {
        PublicKey::Ed25519(_) => key.verify(Algorithm::Ed25519, message, &signature).is_ok(),
        PublicKey::Ecdsa { .. } => key.verify(Algorithm::Ecdsa(Hash::Sha256), message, &signature).is_ok(),
        PublicKey::Rsa { .. } => key.verifies_pss(Hash::Sha256, message, &signature),
        PublicKey::Unsupported => return Err(key_field.invalid(UNKNOWN_TYPE)),
    };
    if !is_verified {
        return Err(proof.invalid_without_value("could not verify proof-of-possession signature"));
    }
    Ok(())
}

/// `curves` names the allowed ones in the error.
fn check_key_strength(key: &PublicKey, field: &FieldValue<'_>, curves: &str) -> Result<(), FieldError> {
    match key {
        PublicKey::Ecdsa { curve: Curve::P224, .. } => {
            let detail = format!("elliptic public keys must use curve {curves}");
            Err(FieldError::invalid(field.path(), &"curve P-224".into(), detail))
        }
        PublicKey::Rsa { modulus, .. } if !matches!(modulus.len() * 8, 3072 | 4096) => {
            let size = format!("{}-bit modulus", modulus.len() * 8);
            let detail = "RSA keys must have modulus size 3072 or 4096";
            Err(FieldError::invalid(field.path(), &size.into(), detail))
        }
        _ => Ok(()),
    }
}

fn parse_request(field: &FieldValue<'_>) -> Result<CertificateRequest, FieldError> {
    parse_request_der(&decode_limited(field)?)
        .ok_or_else(|| field.invalid_without_value("must be a valid PKCS#10 CSR"))
}

fn decode_limited(field: &FieldValue<'_>) -> Result<Vec<u8>, FieldError> {
    let der = decode_bytes(field);
    if der.len() > DER_MAX { Err(field.too_long(DER_MAX)) } else { Ok(der) }
}
