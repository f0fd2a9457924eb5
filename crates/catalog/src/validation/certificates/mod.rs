//! Validation of certificates.k8s.io.

mod certificate_signing_request;
mod conditions;
mod pkcs10;
mod signer_name;
#[cfg(test)]
mod tests;

pub use pkcs10::parse_certificate_request;

use pintle_schema::Validation;

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "CertificateSigningRequest" => Box::new(certificate_signing_request::CertificateSigningRequest),
        _ => return None,
    })
}
