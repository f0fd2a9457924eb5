//! Validation of certificates.k8s.io.

mod certificate_signing_request;
mod cluster_trust_bundle;
mod conditions;
mod pkcs10;
mod pod_certificate_request;
mod signer_name;
#[cfg(test)]
mod tests;

pub(super) use cluster_trust_bundle::trust_bundle_name;
pub use pkcs10::parse_certificate_request;
pub(super) use pod_certificate_request::{lifetime_range, validate_user_annotations};
pub(super) use signer_name::validate_signer_name;

use pintle_schema::Validation;

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "CertificateSigningRequest" => Box::new(certificate_signing_request::CertificateSigningRequest),
        "ClusterTrustBundle" => Box::new(cluster_trust_bundle::ClusterTrustBundle),
        "PodCertificateRequest" => Box::new(pod_certificate_request::PodCertificateRequest),
        _ => return None,
    })
}
