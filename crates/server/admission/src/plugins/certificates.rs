//! Plugins that guard signers: who may approve and sign a certificate request, and who may publish the trust
//! anchors of a signer. The rights are rules for the resource `signers`, with the signer's name, or
//! `DOMAIN/*`, as the resource name.

use crate::{AccessCheck, Attributes, Lister, Operation, Rejection, Validates};
use pintle_auth::Decision;
use pintle_catalog::validation::parse_certificate_request;
use pintle_identity::MASTERS;
use pintle_meta::field::go_quote;
use pintle_meta::{Value, base64};
use pintle_schema::object_meta::changes_only_garbage_collection;
use pintle_x509::Subject;

/// Signer of certificates for clients of the API server.
const CLIENT_SIGNER: &str = "kubernetes.io/kube-apiserver-client";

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

/// CertificateApproval: approving or denying a certificate request needs the verb `approve` for its signer.
///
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

/// CertificateSigning: storing a certificate, or a condition such as Failed, needs the verb `sign` for the
/// signer.
///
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

/// ClusterTrustBundleAttest: publishing the trust anchors of a signer needs the verb `attest` for it.
///
/// Upstream: ctbattest.Plugin
#[derive(Debug)]
pub(crate) struct ClusterTrustBundleAttest;

impl Validates for ClusterTrustBundleAttest {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        object: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let is_write = match attributes.operation {
            Operation::Create => true,
            Operation::Update { old } => !changes_only_garbage_collection(object, old),
            Operation::Delete { .. } | Operation::Connect => false,
        };
        let signer = object.text_at(&["spec", "signerName"]);
        if !is_write || signer.is_empty() {
            return Ok(());
        }

        authorize(attributes, object, lister, SignerRight { verb: "attest", action: "attest for" }, signer)
    }
}

/// CertificateSubjectRestriction: no certificate for clients of the API server can name the group
/// `system:masters`, which passes every authorization check.
///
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
    use crate::testing::{FakeLister, Json, TestRequest, certificate_request, json, named};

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

    #[test]
    fn bundles_of_a_signer_need_permission_to_attest() {
        let kind = "certificates.k8s.io/v1beta1/ClusterTrustBundle";
        let bundle = |signer: &str, finalizers: &[&str], anchors: &str| {
            let spec = json!({"signerName": signer, "trustBundle": anchors});
            json!({"metadata": {"name": "b", "finalizers": finalizers}, "spec": spec})
        };
        let rejected = "clustertrustbundles.certificates.k8s.io \"b\" is forbidden: user not permitted to attest for \
            signerName \"a.com/x\"";
        let validate = |request: TestRequest, allowed: &str| {
            request.validated(&ClusterTrustBundleAttest, &FakeLister::default().allowing(allowed))
        };
        let create = |signer: &str| TestRequest::create(kind, &bundle(signer, &[], "a"));

        assert_eq!(validate(create("a.com/x"), "attest signers a.com/x"), Ok(()));
        assert_eq!(validate(create("a.com/x"), "sign signers a.com/x"), Err(rejected.to_owned()));
        assert_eq!(validate(create(""), ""), Ok(()));

        let old = bundle("a.com/x", &[], "a");
        let finalizer = bundle("a.com/x", &["a.com/f"], "a");
        assert_eq!(validate(TestRequest::update(kind, &old, &finalizer), ""), Ok(()));
        let anchors = TestRequest::update(kind, &old, &bundle("a.com/x", &[], "b"));
        assert_eq!(validate(anchors, ""), Err(rejected.to_owned()));
    }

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
