//! Plugins that guard signers: who may approve and sign a certificate request, and who may publish the trust
//! anchors of a signer. The rights are rules for the resource `signers`, with the signer's name, or
//! `DOMAIN/*`, as the resource name.

mod approval;
mod signing;
mod subject_restriction;
mod trust_bundle_attest;

pub(crate) use approval::CertificateApproval;
pub(crate) use signing::CertificateSigning;
pub(crate) use subject_restriction::CertificateSubjectRestriction;
pub(crate) use trust_bundle_attest::ClusterTrustBundleAttest;

use crate::{AccessCheck, Attributes, Lister, Rejection};
use pintle_auth::Decision;
use pintle_catalog::validation::parse_certificate_request;
use pintle_meta::field::go_quote;
use pintle_meta::{Value, base64};
use pintle_x509::Subject;

/// Whether the user may `verb` for a signer.
///
/// Upstream: certauthorization.IsAuthorizedForSignerName
fn is_authorized(lister: &dyn Lister, verb: &'static str, signer: &str) -> Result<bool, Rejection> {
    let is_allowed = |name: String| {
        let check = AccessCheck {
            verb,
            group: "certificates.k8s.io".into(),
            version: "*".into(),
            subresource: "".into(),
            resource: "signers".to_owned(),
            namespace: String::new(),
            name,
        };
        Ok::<_, Rejection>(lister.evaluate(&check)?.decision == Decision::Allow)
    };

    let domain = signer.split('/').next().unwrap_or_default();
    Ok(is_allowed(signer.to_owned())? || is_allowed(format!("{domain}/*"))?)
}

/// What a user must be allowed to do with a signer.
struct SignerRight {
    verb: &'static str,
    /// The right in the words of the message.
    action: &'static str,
}

/// Rejects a request whose user does not have a right for a signer.
fn authorize(
    attributes: &Attributes<'_>,
    object: &Value,
    lister: &dyn Lister,
    right: SignerRight,
    signer: &str,
) -> Result<(), Rejection> {
    if is_authorized(lister, right.verb, signer)? {
        return Ok(());
    }

    let why = format!("user not permitted to {} signerName {}", right.action, go_quote(signer));
    Err(attributes.forbid(object, why))
}

/// Subject in the request of a CertificateSigningRequest.
///
/// # Errors
/// Why the request can't be parsed, in kube-apiserver's words.
pub(super) fn request_subject(object: &Value) -> Result<Subject, String> {
    let request = base64::decode(object.text_at(&["spec", "request"]).as_bytes()).unwrap_or_default();
    Ok(parse_certificate_request(&request)?.subject)
}
