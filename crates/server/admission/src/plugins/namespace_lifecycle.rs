//! NamespaceLifecycle: rejects writes to missing namespaces, creates in terminating namespaces, and deletes
//! of the three immortal namespaces. NamespaceExists, an older plugin, only rejects writes to missing
//! namespaces. Since Kubernetes 1.37, NamespaceLifecycle allows all updates, so that finalizers can be removed.
//!
//! The namespace may end after this check. So the commit of a create checks it again, with the same errors.

use crate::{Attributes, Lister, Mutates, Operation, Rejection, Validates, WatchedResource};
use pintle_meta::status::Cause;
use pintle_meta::{GroupResource, Status, UngatedChange, Value};
use std::sync::Arc;

/// Namespaces that can't be deleted.
const IMMORTAL: [&str; 3] = ["default", "kube-system", "kube-public"];
/// Cause by which controllers know that they need not repeat a create.
const TERMINATING_CAUSE: &str = "NamespaceTerminating";

/// Upstream: lifecycle.Lifecycle
#[derive(Debug)]
pub(crate) struct NamespaceLifecycle;

impl Mutates for NamespaceLifecycle {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        object: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let is_namespace = attributes.is_about("", "namespaces");
        match attributes.operation {
            Operation::Delete { .. } if is_namespace && IMMORTAL.contains(&attributes.name) => {
                return Err(attributes.forbid(object, "this namespace may not be deleted"));
            }
            Operation::Delete { .. } | Operation::Connect => return Ok(()),
            Operation::Update { .. }
                if UngatedChange::MissingNamespaceAllowsUpdates.applies(attributes.gates) =>
            {
                return Ok(());
            }
            Operation::Create | Operation::Update { .. } => {}
        }

        if is_namespace || attributes.namespace.is_empty() || is_access_review(attributes) {
            return Ok(());
        }

        let namespace = namespace_of(attributes, lister)?;
        if attributes.is_create() && namespace.text_at(&["status", "phase"]) == "Terminating" {
            let forbid = |why: &str| attributes.forbid(object, why).status;
            return Err(terminating_namespace(attributes.namespace, forbid).into());
        }
        Ok(())
    }
}

/// Upstream: exists.Exists
#[derive(Debug)]
pub(crate) struct NamespaceExists;

impl Validates for NamespaceExists {
    fn validate(&self, attributes: &Attributes<'_>, _: &Value, lister: &dyn Lister) -> Result<(), Rejection> {
        if attributes.namespace.is_empty() || matches!(attributes.operation, Operation::Connect) {
            return Ok(());
        }
        namespace_of(attributes, lister)?;
        Ok(())
    }
}

/// Namespace of the request; 404 if it does not exist.
pub(super) fn namespace_of(
    attributes: &Attributes<'_>,
    lister: &dyn Lister,
) -> Result<Arc<Value>, Rejection> {
    let missing = || missing_namespace(attributes.namespace).into();
    lister.get(WatchedResource::Namespaces, attributes.namespace)?.ok_or_else(missing)
}

/// Access reviews are exempt: their response must not reveal whether the namespace exists.
fn is_access_review(attributes: &Attributes<'_>) -> bool {
    attributes.is_about("authorization.k8s.io", "localsubjectaccessreviews")
}

/// 404 for a write to the namespace `name`.
pub fn missing_namespace(name: &str) -> Status {
    Status::not_found(&GroupResource::new("", "namespaces"), name)
}

/// 403 for a create in the namespace `name`. `forbid` makes the status for the object from the reason.
pub fn terminating_namespace(name: &str, forbid: impl FnOnce(&str) -> Status) -> Status {
    let why = format!("unable to create new content in namespace {name} because it is being terminated");
    let mut status = forbid(&why);
    status.details.get_or_insert_default().causes.push(Cause {
        reason: TERMINATING_CAUSE.into(),
        message: format!("namespace {name} is being terminated"),
        field: "metadata.namespace".to_owned(),
    });
    status
}

/// Whether [`terminating_namespace`] has made the status.
pub fn is_about_terminating_namespace(status: &Status) -> bool {
    status.details.iter().flat_map(|details| &details.causes).any(|cause| cause.reason == TERMINATING_CAUSE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::WatchedResource::Namespaces;
    use crate::testing::{FakeLister, TestRequest, json};

    #[test]
    fn writes_to_missing_and_creates_in_terminating_namespaces_are_rejected() {
        let lister = FakeLister::default()
            .with(Namespaces, r#"{"metadata":{"name":"here"},"status":{"phase":"Active"}}"#)
            .with(Namespaces, r#"{"metadata":{"name":"going"},"status":{"phase":"Terminating"}}"#);
        let object = r#"{"metadata":{"name":"a"}}"#;
        let create = |namespace| TestRequest::create("v1/ConfigMap", object).in_namespace(namespace);
        let update = |namespace| TestRequest::update("v1/ConfigMap", object, object).in_namespace(namespace);
        let rejected = |request: TestRequest| request.mutated(&NamespaceLifecycle, &lister).map(drop);

        assert_eq!(rejected(create("here")), Ok(()));
        assert_eq!(rejected(update("going")), Ok(()));
        assert_eq!(rejected(create("gone")), Err("namespaces \"gone\" not found".to_owned()));
        assert_eq!(rejected(update("gone")), Err("namespaces \"gone\" not found".to_owned()));
        assert_eq!(rejected(update("gone").in_version(37)), Ok(()));
        assert_eq!(rejected(create("gone").in_version(37)), Err("namespaces \"gone\" not found".to_owned()));
        let message = "configmaps \"a\" is forbidden: unable to create new content in namespace going because it is \
                     being terminated";
        assert_eq!(rejected(create("going")), Err(message.to_owned()));
        assert_eq!(rejected(TestRequest::delete("v1/ConfigMap", object).in_namespace("gone")), Ok(()));
    }

    #[test]
    fn immortal_namespaces_cannot_be_deleted() {
        let delete = |name: &str| {
            let request = TestRequest::delete("v1/Namespace", &json!({"metadata": {"name": name}}));
            request.mutated(&NamespaceLifecycle, &FakeLister::default()).map(drop)
        };

        assert_eq!(delete("kube-node-lease"), Ok(()));
        for name in IMMORTAL {
            let message = format!("namespaces {name:?} is forbidden: this namespace may not be deleted");
            assert_eq!(delete(name), Err(message));
        }
    }
}
