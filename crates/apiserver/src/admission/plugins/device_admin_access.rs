//! Admin access to devices requires a label on the namespace. kube-apiserver checks this in the strategies of
//! ResourceClaim and ResourceClaimTemplate, not in a plugin, so no flag disables it.

use crate::admission::{Attributes, Lister, Operation, Rejection, Validates, WatchedResource};
use pintle_meta::{FieldError, FieldErrorKind, Object, Status, Value};

const LABEL: &str = "resource.kubernetes.io/admin-access";
const ALLOCATED: [&str; 4] = ["status", "allocation", "devices", "results"];
/// Device requests of a ResourceClaim and of a ResourceClaimTemplate.
const REQUESTS: [&[&str]; 2] = [&["spec", "devices", "requests"], &["spec", "spec", "devices", "requests"]];

/// Admin access check.
#[derive(Debug)]
pub(in crate::admission) struct DeviceAdminAccess;

impl Validates for DeviceAdminAccess {
    /// Upstream: resource.AuthorizedForAdmin, resource.AuthorizedForAdminStatus.
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        claim: &Value,
        known: &dyn Lister,
    ) -> Result<(), Rejection> {
        let Some(path) = newly_requested(attributes, claim) else { return Ok(()) };
        let namespace = known.get(WatchedResource::Namespaces, attributes.namespace)?;
        let label = namespace.as_deref().map_or("", |space| space.text_at(&["metadata", "labels", LABEL]));
        if label == "true" {
            return Ok(());
        }
        let detail =
            format!("admin access to devices requires the `{LABEL}: true` label on the containing namespace");
        let error = FieldError::new(FieldErrorKind::Forbidden, path, detail);
        Err(Status::invalid(&attributes.resource.group, claim.kind(), claim.name(), &[error]).into())
    }
}

/// Field path of the first admin access that the object did not have before. The spec of a claim and its allocation are
/// immutable, so only a create and the first allocation are checked.
fn newly_requested(attributes: &Attributes<'_>, claim: &Value) -> Option<String> {
    match (attributes.operation, attributes.subresource) {
        (Operation::Create, "") => {
            let requests = REQUESTS.iter().flat_map(|path| claim.items_at(path));
            // In v1beta1, the fields of `exactly` are in the request itself.
            let at = requests.map(|request| request.get("exactly").unwrap_or(request)).position(is_admin)?;
            Some(format!("spec.devices.requests[{at}].adminAccess"))
        }
        (Operation::Update { old }, "status") if !old.items_at(&ALLOCATED).iter().any(is_admin) => {
            let at = claim.items_at(&ALLOCATED).iter().position(is_admin)?;
            Some(format!("status.allocation.devices.results[{at}].adminAccess"))
        }
        _ => None,
    }
}

fn is_admin(device: &Value) -> bool {
    device.get("adminAccess").and_then(Value::as_bool).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::testing::{FakeLister, TestRequest};

    fn namespace(labels: &str) -> FakeLister {
        FakeLister::default().with(
            WatchedResource::Namespaces,
            &format!(r#"{{"metadata":{{"name":"ns","labels":{{{labels}}}}}}}"#),
        )
    }

    #[track_caller]
    fn check(asked: &TestRequest, refused: Option<&str>) {
        let allowing = namespace(r#""resource.kubernetes.io/admin-access":"true""#);
        assert_eq!(asked.validated(&DeviceAdminAccess, &allowing), Ok(()));
        let wanted = refused.map(|text| {
            format!(
                "{text}: Forbidden: admin access to devices requires the `{LABEL}: true` label on the containing namespace"
            )
        });
        for labels in ["", r#""resource.kubernetes.io/admin-access":"false""#] {
            let outcome = asked.validated(&DeviceAdminAccess, &namespace(labels));
            assert_eq!(outcome.err(), wanted, "{labels}");
        }
    }

    #[test]
    fn create_with_admin_access_requires_namespace_label() {
        let request = |access: &str| format!(r#"{{"name":"r","exactly":{{"deviceClassName":"c"{access}}}}}"#);
        let claim = |requests: &str| {
            format!(
                r#"{{"kind":"ResourceClaim","metadata":{{"name":"a"}},"spec":{{"devices":{{"requests":[{requests}]}}}}}}"#
            )
        };
        let admin = request(r#","adminAccess":true"#);
        let both = claim(&format!("{},{admin}", request("")));
        let kind = "resource.k8s.io/v1/ResourceClaim";
        check(&TestRequest::create(kind, &claim(&request(r#","adminAccess":false"#))), None);
        check(
            &TestRequest::create(kind, &both),
            Some(r#"ResourceClaim.resource.k8s.io "a" is invalid: spec.devices.requests[1].adminAccess"#),
        );
        // The spec is immutable, so an update does not check it again.
        check(&TestRequest::update(kind, &both, &both), None);
        check(
            &TestRequest::create(
                "resource.k8s.io/v1/ResourceClaimTemplate",
                &format!(
                    r#"{{"kind":"ResourceClaimTemplate","metadata":{{"name":"a"}},"spec":{{"spec":{{"devices":{{"requests":[{admin}]}}}}}}}}"#
                ),
            ),
            Some(
                r#"ResourceClaimTemplate.resource.k8s.io "a" is invalid: spec.devices.requests[0].adminAccess"#,
            ),
        );
        check(
            &TestRequest::create(
                "resource.k8s.io/v1beta1/ResourceClaim",
                &claim(r#"{"name":"r","deviceClassName":"c","adminAccess":true}"#),
            ),
            Some(r#"ResourceClaim.resource.k8s.io "a" is invalid: spec.devices.requests[0].adminAccess"#),
        );
    }

    #[test]
    fn allocation_with_admin_access_requires_namespace_label() {
        let status = |access: &str| {
            format!(
                r#"{{"kind":"ResourceClaim","metadata":{{"name":"a"}},"status":{{"allocation":{{"devices":{{"results":[
                    {{"request":"r","driver":"d","pool":"p","device":"x"{access}}}]}}}}}}}}"#
            )
        };
        let change = |old: &str, new: &str| {
            TestRequest::update("resource.k8s.io/v1/ResourceClaim", &status(old), &status(new))
                .through("status")
        };
        let admin = r#","adminAccess":true"#;
        check(&change("", ""), None);
        check(&change(admin, admin), None);
        check(
            &change("", admin),
            Some(
                r#"ResourceClaim.resource.k8s.io "a" is invalid: status.allocation.devices.results[0].adminAccess"#,
            ),
        );
    }
}
