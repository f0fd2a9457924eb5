//! OwnerReferencesPermissionEnforcement: a user who changes the owners of an object must be allowed to delete
//! it, and a user who blocks the deletion of an owner must be allowed to update its finalizers.

use crate::{AccessCheck, Attributes, Lister, Operation, Rejection, Validates};
use pintle_auth::{Decision, Evaluation};
use pintle_meta::{Object, Value};
use std::collections::HashSet;

/// Upstream: gc.gcPermissionsEnforcement
#[derive(Debug)]
pub(crate) struct OwnerReferencesPermissionEnforcement;

impl Validates for OwnerReferencesPermissionEnforcement {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        object: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let owners = object.owner_references();
        let old_owners = attributes.old().map(Object::owner_references).unwrap_or_default();
        // The status of a pod can't change its owners.
        let is_pod_status = attributes.is_about("", "pods") && attributes.subresource == "status";
        if matches!(attributes.operation, Operation::Delete { .. }) || is_pod_status || owners == old_owners {
            return Ok(());
        }

        if !attributes.is_create() {
            let evaluation = lister.evaluate(&deletion(attributes))?;
            require(attributes, object, &evaluation, "an ownerRef on a resource you can't delete")?;
        }

        let blocking = newly_blocking(owners, old_owners);
        if blocking.is_empty() {
            return Ok(());
        }

        // A user who may finalize anything may also name kinds that are not served yet.
        let for_anything = lister.evaluate(&finalizing("*", "*", "*", "", "*"))?;
        if for_anything.decision == Decision::Allow {
            return Ok(());
        }
        check_finalizers(attributes, object, &blocking, lister)
    }
}

/// The references with `blockOwnerDeletion` that did not have it before.
fn newly_blocking<'a>(owners: &'a [Value], old_owners: &[Value]) -> Vec<&'a Value> {
    let is_blocking = |owner: &&Value| owner["blockOwnerDeletion"].as_bool() == Some(true);
    let blocked: HashSet<&str> =
        old_owners.iter().filter(is_blocking).map(|owner| owner.text_at(&["uid"])).collect();

    owners.iter().filter(is_blocking).filter(|owner| !blocked.contains(owner.text_at(&["uid"]))).collect()
}

/// Checks that the user may update the finalizers of each of `owners`.
fn check_finalizers(
    attributes: &Attributes<'_>,
    object: &Value,
    owners: &[&Value],
    lister: &dyn Lister,
) -> Result<(), Rejection> {
    // All checks are requested in one run of the plugins, because each run takes linear time.
    let mut interruption = None;
    for owner in owners {
        let Some(endpoint) = owner.group_version_kind().and_then(|kind| lister.resource_of(&kind)) else {
            return Err(interruption.unwrap_or_else(|| attributes.forbid(object, unknown_kind(owner))));
        };

        let resource = &endpoint.resource;
        let version = &endpoint.version().name;
        let namespace = if endpoint.is_namespaced() { attributes.namespace } else { "" };
        let name = owner.text_at(&["name"]);
        let check = finalizing(&resource.group, version, &resource.names.plural, namespace, name);

        let what = "blockOwnerDeletion if an ownerReference refers to a resource you can't set finalizers on";
        match lister.evaluate(&check) {
            Ok(evaluation) => require(attributes, object, &evaluation, what)?,
            Err(rejection) => interruption = Some(rejection),
        }
    }

    match interruption {
        Some(rejection) => Err(rejection),
        None => Ok(()),
    }
}

/// 403 unless `evaluation` allows the action. `what` follows "cannot set".
fn require(
    attributes: &Attributes<'_>,
    object: &Value,
    evaluation: &Evaluation,
    what: &str,
) -> Result<(), Rejection> {
    if evaluation.decision == Decision::Allow {
        return Ok(());
    }

    let error = evaluation.error.as_deref().unwrap_or("<nil>");
    Err(attributes.forbid(object, format!("cannot set {what}: {}, {error}", evaluation.reason)))
}

fn unknown_kind(owner: &Value) -> String {
    let api_version = owner.api_version();
    let kind = owner.kind();
    format!(
        "cannot set blockOwnerDeletion in this case because cannot find RESTMapping for APIVersion \
         {api_version} Kind {kind}: no matches for kind {kind:?} in version {api_version:?}"
    )
}

fn deletion(attributes: &Attributes<'_>) -> AccessCheck {
    AccessCheck {
        verb: "delete",
        group: attributes.resource.group.clone(),
        version: attributes.version.into(),
        resource: attributes.resource.resource.to_string(),
        subresource: attributes.subresource.into(),
        namespace: attributes.namespace.to_owned(),
        name: attributes.name.to_owned(),
    }
}

fn finalizing(group: &str, version: &str, resource: &str, namespace: &str, name: &str) -> AccessCheck {
    AccessCheck {
        verb: "update",
        group: group.into(),
        version: version.into(),
        resource: resource.to_owned(),
        subresource: "finalizers".into(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    }
}
