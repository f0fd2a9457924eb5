//! Validation of certificates.k8s.io.

mod certificate_signing_request;
mod cluster_trust_bundle;
mod pkcs10;
mod pod_certificate_request;
#[cfg(test)]
mod tests;

pub(super) use cluster_trust_bundle::trust_bundle_name;
pub use pkcs10::parse_certificate_request;
pub(super) use pod_certificate_request::{lifetime_range, validate_user_annotations};

use pintle_meta::names;
use pintle_schema::Validation;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "CertificateSigningRequest" => Box::new(certificate_signing_request::CertificateSigningRequest),
        "ClusterTrustBundle" => Box::new(cluster_trust_bundle::ClusterTrustBundle),
        "PodCertificateRequest" => Box::new(pod_certificate_request::PodCertificateRequest),
        _ => return None,
    })
}

/// Bytes: a domain, a slash, and a path of a label, a dot and a subdomain.
const MAX: usize = names::SUBDOMAIN_MAX + 1 + names::SUBDOMAIN_MAX + 1 + names::LABEL_MAX;

/// Signer name such as `example.com/signer`: a domain of at least two labels, and a path without slashes.
///
/// Upstream: core.ValidateSignerName
pub(super) fn validate_signer_name(name: &FieldValue<'_>, errors: &mut ErrorList) {
    let text = name.text();
    if text.is_empty() {
        errors.push(name.required(""));
        return;
    }

    let Some((domain, path)) = text.split_once('/').filter(|(_, path)| !path.contains('/')) else {
        let detail = "must be a fully qualified domain and path of the form 'example.com/signer-name'";
        errors.push(name.invalid(detail));
        return;
    };

    if domain.len() > names::SUBDOMAIN_MAX {
        errors.push(name.too_long(names::SUBDOMAIN_MAX));
    }
    validate_labels(name, domain, names::dns1123_label, errors);
    if !domain.contains('.') {
        let detail = "should be a domain with at least two segments separated by dots";
        errors.push(name.with_value(&domain.into()).invalid(detail));
    }

    validate_labels(name, path, names::dns1123_subdomain, errors);
    if text.len() > MAX {
        errors.push(name.too_long(MAX));
    }
}

/// Errors of the first invalid label of a part.
fn validate_labels(name: &FieldValue<'_>, part: &str, rule: fn(&str) -> Vec<String>, errors: &mut ErrorList) {
    for label in part.split('.') {
        let messages = rule(label);
        if messages.is_empty() {
            continue;
        }

        for message in messages {
            errors.push(
                name.with_value(&part.into()).invalid(format!("validating label {label:?}: {message}")),
            );
        }
        return;
    }
}
