//! DenyServiceExternalIPs: rejects new `externalIPs`, with which a Service can intercept traffic
//! (CVE-2020-8554).

use crate::{Attributes, Lister, Rejection, Validates};
use pintle_meta::Value;
use std::collections::HashSet;

const ADDRESSES: [&str; 2] = ["spec", "externalIPs"];

/// Upstream: denyserviceexternalips.externalIPsDenierPlugin
#[derive(Debug)]
pub(crate) struct DenyServiceExternalIps;

impl Validates for DenyServiceExternalIps {
    fn validate(&self, attributes: &Attributes<'_>, object: &Value, _: &dyn Lister) -> Result<(), Rejection> {
        let old: HashSet<&str> =
            attributes.old().into_iter().flat_map(|old| old.texts_at(&ADDRESSES)).collect();
        if !attributes.writes_object() || object.texts_at(&ADDRESSES).all(|address| old.contains(address)) {
            return Ok(());
        }
        Err(attributes.forbid(object, "Use of external IPs is denied by admission control"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, TestRequest, json, named};

    #[test]
    fn addresses_can_be_kept_and_removed_but_not_added() {
        let service = |addresses: &[&str]| named("s", json!({"spec": {"externalIPs": addresses}}));
        let is_allowed =
            |request: TestRequest| request.validated(&DenyServiceExternalIps, &FakeLister::default()).is_ok();
        let one = service(&["1.1.1.1"]);
        let two = service(&["1.1.1.1", "2.2.2.2"]);

        assert!(is_allowed(TestRequest::create("v1/Service", &service(&[]))));
        assert!(!is_allowed(TestRequest::create("v1/Service", &one)));
        assert!(is_allowed(TestRequest::update("v1/Service", &two, &one)));
        assert!(!is_allowed(TestRequest::update("v1/Service", &one, &two)));
    }
}
