//! Right to change the status of a PodCertificateRequest: the verb `sign` for its signer, or for `DOMAIN/*`.
//!
//! Upstream: podcertificaterequest.StatusStrategy.ValidateUpdate

use crate::request::write::context::WriteContext;
use pintle_auth::{Attributes, Decision};
use pintle_meta::field::go_quote;
use pintle_meta::{FieldError, Status, Value};

/// API group of the requests and of signers.
pub(super) const CERTIFICATES_GROUP: &str = "certificates.k8s.io";

/// The error for a user who changes the status and may not sign.
pub(super) async fn check_pod_certificate_status(
    ctx: &WriteContext,
    request: &Value,
    old: Option<&Value>,
) -> Result<Option<FieldError>, Status> {
    if old.is_some_and(|old| old["status"] == request["status"]) {
        return Ok(None);
    }

    let signer = request.text_at(&["spec", "signerName"]);
    let (domain, _) = signer.split_once('/').unwrap_or((signer, ""));
    for name in [signer, &format!("{domain}/*")] {
        let attributes = Attributes {
            version: "*",
            name,
            ..Attributes::of_resource(&ctx.user, "sign", CERTIFICATES_GROUP, "signers")
        };
        let evaluation = ctx.server.access.authorization.evaluate(&attributes).await.loaded()?;
        if evaluation.decision == Decision::Allow {
            return Ok(None);
        }
    }

    let detail = format!(
        "User {} is not permitted to \"sign\" for signer {}",
        go_quote(&ctx.user.name),
        go_quote(signer)
    );
    Ok(Some(FieldError::forbidden("spec.signerName", detail)))
}
