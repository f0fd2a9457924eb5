//! CertificateApproval: approving or denying a certificate request needs the verb `approve` for its signer.

use super::{SignerRight, authorize};
use crate::{Attributes, Lister, Operation, Rejection, Validates};
use pintle_meta::Value;

/// Upstream: approval.Plugin
#[derive(Debug)]
pub(crate) struct CertificateApproval;

impl Validates for CertificateApproval {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        object: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let Operation::Update { old } = attributes.operation else { return Ok(()) };
        if attributes.subresource != "approval" {
            return Ok(());
        }

        let right = SignerRight { verb: "approve", action: "approve requests with" };
        authorize(attributes, object, lister, right, old.text_at(&["spec", "signerName"]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, TestRequest, json, named};

    #[test]
    fn approval_needs_permission_for_the_signer_or_its_domain() {
        let kind = "certificates.k8s.io/v1/CertificateSigningRequest";
        let csr = |signer: &str| named("c", json!({"spec": {"request": "", "signerName": signer}}));
        let rejected = "certificatesigningrequests.certificates.k8s.io \"c\" is forbidden: user not permitted to approve \
            requests with signerName \"a.com/x\"";

        for (allowed, outcome) in [
            ("approve signers a.com/x", Ok(())),
            ("approve signers a.com/*", Ok(())),
            ("approve signers a.com/y", Err(rejected.to_owned())),
            ("sign signers a.com/x", Err(rejected.to_owned())),
        ] {
            let lister = FakeLister::default().allowing(allowed);
            // The signer of the stored request counts.
            let request = || TestRequest::update(kind, &csr("a.com/x"), &csr("a.com/y"));
            assert_eq!(
                request().through("approval").validated(&CertificateApproval, &lister),
                outcome,
                "{allowed}"
            );
            assert_eq!(request().through("status").validated(&CertificateApproval, &lister), Ok(()));
        }
    }
}
