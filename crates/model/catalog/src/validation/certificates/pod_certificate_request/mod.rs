//! PodCertificateRequest: a kubelet asks a signer for the certificate of a pod. Its spec is immutable.

mod issued;

use super::validate_signer_name;
use crate::validation::certificates::certificate_signing_request::decode_bytes;
use crate::validation::certificates::pkcs10::parse_request_der;
use pintle_meta::{FieldError, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_conditions, validate_immutable_field,
    validate_object_meta, validate_object_meta_update,
};
use pintle_x509::{Algorithm, CertificateRequest, Curve, Hash, PublicKey};
use std::ops::RangeInclusive;

const HOUR: i64 = 60 * 60;
const DAY: i64 = 24 * HOUR;

/// Bytes of a UID.
const UID_MAX: usize = 128;
/// Bytes of all keys and values of the user's annotations.
const ANNOTATIONS_MAX: usize = 256 * 1024;

/// Name and UID of each object that a request is about.
const REFERENCES: [[&str; 2]; 3] =
    [["podName", "podUID"], ["serviceAccountName", "serviceAccountUID"], ["nodeName", "nodeUID"]];

/// certificates.k8s.io PodCertificateRequest.
#[derive(Debug)]
pub(super) struct PodCertificateRequest;

impl Validation for PodCertificateRequest {
    /// Upstream: certificates.ValidatePodCertificateRequestCreate
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let spec = object.get("spec");
        let signer = spec.get("signerName");
        validate_signer_name(&signer, errors);
        validate_user_annotations(&spec.get("unverifiedUserAnnotations"), errors);

        for [name, uid] in REFERENCES {
            validate_reference(&spec.get(name), &spec.get(uid), errors);
        }

        let lifetime = spec.get("maxExpirationSeconds");
        let range = lifetime_range(signer.text());
        if !range.contains(&lifetime.int()) {
            let detail = format!("must be in the range [{}, {}]", range.start(), range.end());
            errors.push(lifetime.invalid(detail));
        }

        if let Err(error) = validate_proof_of_possession(&spec) {
            errors.push(error);
        }
    }

    /// Upstream: certificates.ValidatePodCertificateRequestUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        let errors_before = errors.len();
        validate_object_meta_update(object, old, errors);

        if ctx.subresource != "status" {
            validate_immutable_field(&object.get("spec"), &old.get("spec"), errors);
        } else if errors.len() == errors_before {
            validate_status_update(object, old, ctx.now_unix_seconds, errors);
        }
    }
}

fn validate_reference(name: &FieldValue<'_>, uid: &FieldValue<'_>, errors: &mut ErrorList) {
    errors.extend(name.each_invalid(names::dns1123_subdomain(name.text())));
    if uid.is_empty() {
        errors.push(uid.invalid("must not be empty"));
    } else if uid.byte_len() > UID_MAX {
        errors.push(uid.too_long(UID_MAX));
    }
}

/// Seconds for which a certificate of this signer may be requested. Those of Kubernetes itself are short-lived.
pub(in crate::validation) fn lifetime_range(signer: &str) -> RangeInclusive<i64> {
    let (domain, _) = signer.split_once('/').unwrap_or((signer, ""));
    let is_kubernetes = domain == "kubernetes.io" || domain.ends_with(".kubernetes.io");
    if is_kubernetes { HOUR..=DAY } else { HOUR..=91 * DAY }
}

/// Annotations for the signer, whose keys have a domain.
///
/// Upstream: core.ValidateUserAnnotations
pub(in crate::validation) fn validate_user_annotations(annotations: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut size = 0;
    for (key, value) in annotations.entries() {
        size += key.len() + value.byte_len();
        if key.is_empty() {
            errors.push(annotations.required(""));
            continue;
        }

        let key = key.to_lowercase();
        let mut messages = names::qualified_name(&key);
        if messages.is_empty() && !key.contains('/') {
            messages.push(r#"must be a domain-prefixed key (such as "acme.io/foo")"#.to_owned());
        }
        errors.extend(annotations.with_value(&key.into()).each_invalid(messages));
    }

    if size > ANNOTATIONS_MAX {
        errors.push(annotations.too_long(ANNOTATIONS_MAX));
    }
}

/// Bytes of a certificate request, a key or a signature.
const DER_MAX: usize = 10 * 1024;

const UNKNOWN_TYPE: &str = "unknown public key type; supported types are Ed25519, ECDSA, and RSA";
const NOT_A_KEY: &str = "must be a valid PKIX-serialized public key";

/// Validates the key of a request, and the proof that the requester has its private part.
///
/// A signed certificate request, or the older form: a key, and its signature of the pod's UID.
fn validate_proof_of_possession(spec: &FieldValue<'_>) -> Result<(), FieldError> {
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
fn requested_key(spec: &FieldValue<'_>) -> Result<PublicKey, FieldError> {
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

const OUTCOMES: [&str; 3] = ["Issued", "Denied", "Failed"];

/// Fields that only an issued request has.
const CERTIFICATE_FIELDS: [&str; 4] = ["certificateChain", "notBefore", "beginRefreshAt", "notAfter"];

/// The status changes once, to Issued, Denied or Failed.
///
/// Upstream: certificates.ValidatePodCertificateRequestStatusUpdate
fn validate_status_update(
    request: &FieldValue<'_>,
    old: &FieldValue<'_>,
    now_unix_seconds: i64,
    errors: &mut ErrorList,
) {
    let status = request.get("status");
    let old_status = old.get("status");

    let errors_before = errors.len();
    validate_single_outcome(&status.get("conditions"), errors);
    validate_conditions(&status.get("conditions"), errors);
    if errors.len() > errors_before {
        return;
    }

    let has_changed = !status.is_equal(&old_status);
    let has_certificate = CERTIFICATE_FIELDS.iter().any(|member| !status.get(member).is_empty());
    let detail = match (outcome(&old_status), outcome(&status)) {
        (Some(_), _) if has_changed => "immutable after PodCertificateRequest is issued, denied, or failed",
        (None, Some("Issued")) => {
            issued::validate_certificate(request, now_unix_seconds, errors);
            return;
        }
        (None, Some(_)) if has_certificate => {
            "non-condition status fields must be empty when denying or failing the PodCertificateRequest"
        }
        (None, None) if has_changed => {
            r#"status is immutable unless transitioning to "Issued", "Denied", or "Failed""#
        }
        _ => return,
    };
    errors.push(status.invalid_without_value(detail));
}

/// At most one condition, which is true.
fn validate_single_outcome(conditions: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut has_outcome = false;
    for (index, condition) in conditions.list().iter().enumerate() {
        // kube-apiserver has a dot before the index.
        let path = |member: &str| format!("{}.[{index}].{member}", conditions.path());
        let ty = &condition["type"];
        if !OUTCOMES.contains(&condition.text_at(&["type"])) {
            errors.push(FieldError::not_supported(path("type"), ty, &OUTCOMES));
            continue;
        }

        if has_outcome {
            let detail = r#"There may be at most one condition with type "Issued", "Denied", or "Failed""#;
            errors.push(FieldError::invalid(path("type"), ty, detail));
        }
        has_outcome = true;
        if condition.text_at(&["status"]) != "True" {
            errors.push(FieldError::not_supported(path("status"), &condition["status"], &["True"]));
        }
    }
}

fn outcome<'a>(status: &FieldValue<'a>) -> Option<&'a str> {
    let conditions = status.value().items_at(&["conditions"]).iter();
    let true_conditions = conditions.filter(|condition| condition.text_at(&["status"]) == "True");
    true_conditions.map(|condition| condition.text_at(&["type"])).find(|ty| OUTCOMES.contains(ty))
}
