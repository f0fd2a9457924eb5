//! CertificateSubjectRestriction: no certificate for clients of the API server can name the group
//! `system:masters`, which passes every authorization check.

use super::request_subject;
use crate::{Attributes, Lister, Rejection, Validates};
use pintle_identity::MASTERS;
use pintle_meta::Value;

/// Signer of certificates for clients of the API server.
const CLIENT_SIGNER: &str = "kubernetes.io/kube-apiserver-client";

/// Upstream: subjectrestriction.Plugin
#[derive(Debug)]
pub(crate) struct CertificateSubjectRestriction;

impl Validates for CertificateSubjectRestriction {
    fn validate(&self, attributes: &Attributes<'_>, object: &Value, _: &dyn Lister) -> Result<(), Rejection> {
        let is_client = object.text_at(&["spec", "signerName"]) == CLIENT_SIGNER;
        if !attributes.creates_object() || !is_client {
            return Ok(());
        }

        let subject = request_subject(object)
            .map_err(|error| attributes.forbid(object, format!("failed to parse CSR: {error}")))?;
        if subject.organizations.iter().any(|group| group == MASTERS) {
            let why = format!("use of {CLIENT_SIGNER} signer with {MASTERS} group is not allowed");
            return Err(attributes.forbid(object, why));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, TestRequest, certificate_request};

    #[test]
    fn client_certificates_can_not_have_the_group_of_administrators() {
        let validate = |signer: &str, group: &str| {
            let object = certificate_request(signer, "bob", group);
            let kind = "certificates.k8s.io/v1/CertificateSigningRequest";
            TestRequest::create(kind, &object)
                .validated(&CertificateSubjectRestriction, &FakeLister::default())
        };
        let rejected = "certificatesigningrequests.certificates.k8s.io \"c\" is forbidden: use of \
            kubernetes.io/kube-apiserver-client signer with system:masters group is not allowed";

        assert_eq!(validate(CLIENT_SIGNER, MASTERS), Err(rejected.to_owned()));
        assert_eq!(validate(CLIENT_SIGNER, "dev"), Ok(()));
        assert_eq!(validate("a.com/x", MASTERS), Ok(()));
    }
}
