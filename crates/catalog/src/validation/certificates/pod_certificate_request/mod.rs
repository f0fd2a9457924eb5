//! PodCertificateRequest: a kubelet asks a signer for the certificate of a pod. Its spec is immutable.

mod issued;
mod key;
mod status;

use super::signer_name::validate_signer_name;
use pintle_meta::names;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};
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

        if let Err(error) = key::validate_proof_of_possession(&spec) {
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
            status::validate_status_update(object, old, ctx.now_unix_seconds, errors);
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
