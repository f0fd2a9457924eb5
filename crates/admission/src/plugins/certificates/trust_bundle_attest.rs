//! ClusterTrustBundleAttest: publishing the trust anchors of a signer needs the verb `attest` for it.

use super::{SignerRight, authorize};
use crate::{Attributes, Lister, Operation, Rejection, Validates};
use pintle_meta::Value;
use pintle_schema::object_meta::changes_only_garbage_collection;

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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, TestRequest, json};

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
}
