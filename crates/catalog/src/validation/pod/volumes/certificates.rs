//! Sources of projected volumes with certificates: `clusterTrustBundle` and `podCertificate`.
//!
//! Upstream: core.validateProjectionSources

use super::paths;
use crate::validation::certificates::{
    lifetime_range, trust_bundle_name, validate_signer_name, validate_user_annotations,
};
use crate::validation::pod::steps::{required, validate_id};
use pintle_schema::validation::{ErrorList, FieldValue, validate_label_selector};

const KEY_TYPES: [&str; 6] = ["RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"];

/// One bundle by its name, or those of a signer.
pub(super) fn validate_cluster_trust_bundle(source: &FieldValue<'_>, errors: &mut ErrorList) {
    let name = source.get("name");
    let signer = source.get("signerName");
    let selector = source.get("labelSelector");

    match (name.is_set(), signer.is_set()) {
        (true, true) => errors.push(source.invalid("only one of name and signerName may be used")),
        (true, false) => {
            validate_bundle_name(&name, errors);
            if selector.is_set() {
                errors.push(selector.invalid("labelSelector must be unset if name is specified"));
            }
        }
        (false, true) => {
            if signer.is_empty() {
                errors.push(signer.required("must be a valid signer name"));
            }
            validate_signer_name(&signer, errors);
            validate_label_selector(&selector, false, errors);
        }
        (false, false) => errors.push(source.required("either name or signerName must be specified")),
    }

    let path = source.get("path");
    required(&path, errors);
    validate_id(&source.get("user"), errors);
    paths::validate_local_non_reserved_path(&path, errors);
}

/// What precedes the last colon is the signer.
fn validate_bundle_name(name: &FieldValue<'_>, errors: &mut ErrorList) {
    if name.is_empty() {
        errors.push(name.required("must be a valid object name"));
    }

    let (prefix, _) = name.text().rsplit_once(':').unwrap_or_default();
    for message in trust_bundle_name(&prefix.replace(':', "/"), name.text(), false) {
        errors.push(name.invalid(format!("not a valid clustertrustbundlename: {message}")));
    }
}

/// Signer, key and lifetime of a certificate that the kubelet requests for the pod.
pub(super) fn validate_pod_certificate(source: &FieldValue<'_>, errors: &mut ErrorList) {
    let signer = source.get("signerName");
    validate_signer_name(&signer, errors);
    validate_user_annotations(&source.get("userAnnotations"), errors);
    validate_id(&source.get("user"), errors);

    let key_type = source.get("keyType");
    if !KEY_TYPES.contains(&key_type.text()) {
        errors.push(key_type.not_supported(&KEY_TYPES));
    }

    let lifetime = source.get("maxExpirationSeconds");
    if !lifetime.is_set() {
        return;
    }
    let (min, max) = lifetime_range(signer.text()).into_inner();
    if lifetime.int() < min {
        errors.push(lifetime.invalid(format!("if provided, maxExpirationSeconds must be >= {min}")));
    }
    if lifetime.int() > max {
        errors.push(lifetime.invalid(format!("if provided, maxExpirationSeconds must be <= {max}")));
    }
}
