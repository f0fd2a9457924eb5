//! CertificateSigning: storing a certificate, or a condition such as Failed, needs the verb `sign` for the
//! signer.

use super::{SignerRight, authorize};
use crate::{Attributes, Lister, Operation, Rejection, Validates};
use pintle_meta::Value;

/// Upstream: signing.Plugin
#[derive(Debug)]
pub(crate) struct CertificateSigning;

impl Validates for CertificateSigning {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        object: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let Operation::Update { old } = attributes.operation else { return Ok(()) };
        if attributes.subresource != "status" {
            return Ok(());
        }

        let is_equal = |field: &str| {
            let value =
                |object: &Value| object.at(&["status", field]).filter(|value| !value.is_empty()).cloned();
            value(old) == value(object)
        };
        if is_equal("certificate") && is_equal("conditions") {
            return Ok(());
        }

        let right = SignerRight { verb: "sign", action: "sign requests with" };
        authorize(attributes, object, lister, right, old.text_at(&["spec", "signerName"]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, Json, TestRequest, json, named};

    #[test]
    fn certificates_and_conditions_need_permission_to_sign() {
        let kind = "certificates.k8s.io/v1/CertificateSigningRequest";
        let spec = json!({"request": "", "signerName": "a.com/x"});
        let csr = |status: &Json| named("c", json!({"spec": spec, "status": status}));
        let rejected = "certificatesigningrequests.certificates.k8s.io \"c\" is forbidden: user not permitted to sign \
            requests with signerName \"a.com/x\"";

        for status in
            [json!({"certificate": "YQ=="}), json!({"conditions": [{"type": "Failed", "status": "True"}]})]
        {
            let request = || TestRequest::update(kind, &csr(&json!({})), &csr(&status)).through("status");
            let stranger = FakeLister::default().allowing("approve signers a.com/x");
            assert_eq!(
                request().validated(&CertificateSigning, &stranger),
                Err(rejected.to_owned()),
                "{status}"
            );

            let signer = FakeLister::default().allowing("sign signers a.com/x");
            assert_eq!(request().validated(&CertificateSigning, &signer), Ok(()), "{status}");
        }

        let unchanged =
            TestRequest::update(kind, &csr(&json!({})), &csr(&json!({"conditions": []}))).through("status");
        assert_eq!(unchanged.validated(&CertificateSigning, &FakeLister::default()), Ok(()));
    }
}
