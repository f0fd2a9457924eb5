//! Finds out whether the owner that a reference names exists.
//!
//! Upstream: garbagecollector.isDangling

use super::super::lister::Lister;
use super::FOREGROUND;
use http::Method;
use pintle_config::User;
use pintle_handlers::ControllerClient;
use pintle_meta::{GroupVersion, Object, Status, Value};
use pintle_resources::Extension;
use pintle_watchcache::Freshness;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OwnerState {
    Alive,
    /// Alive on an extension server, whose changes no watch of the garbage collector sees.
    AliveElsewhere,
    /// It is being deleted in the foreground.
    WaitsForDependents,
    Absent,
    /// A cluster-scoped object names a namespaced kind. Such an object is never collected.
    Unresolvable,
}

/// `namespace` is that of the dependent.
///
/// # Errors
/// If the kind is unknown, or its objects can't be read: the owner may exist.
pub(super) async fn state(
    client: ControllerClient<'_>,
    reference: &Value,
    namespace: &str,
) -> Result<OwnerState, Status> {
    let server = client.server;
    let text = |key: &str| reference.text_at(&[key]);
    let kind = GroupVersion::parse(text("apiVersion")).map_err(Status::bad_request)?.with_kind(text("kind"));
    let unknown = || Status::bad_request(format!("the kind of the owner is not served: {kind}"));
    let api_services = server.aggregation.api_services().ok_or_else(unknown)?;
    if let Some(extension) = api_services.extension(&kind.group, &kind.version) {
        return of_extension(&client.extension_user(), extension, reference, namespace)
            .await?
            .ok_or_else(unknown);
    }
    let lister = server
        .served()
        .of_kind(&kind)
        .and_then(|endpoint| Lister::of(server, &endpoint.resource))
        .ok_or_else(unknown)?;
    if lister.endpoint.is_namespaced() && namespace.is_empty() {
        return Ok(OwnerState::Unresolvable);
    }
    // A cached owner that is gone does no harm: its deletion will be seen. Only a consistent read shows that there is none.
    for freshness in [Freshness::Any, Freshness::Latest] {
        let Some(entry) = lister.entry(namespace, text("name"), freshness).await?.0 else { continue };
        // An object whose UID can't be read may be the owner, and then fails to decode.
        if entry.uid() == text("uid") || lister.decode(&entry)?.uid() == text("uid") {
            let waits = entry.is_terminating() && waits_for_dependents(&lister.decode(&entry)?);
            return Ok(if waits { OwnerState::WaitsForDependents } else { OwnerState::Alive });
        }
    }
    Ok(OwnerState::Absent)
}

/// `None` if the extension server has no such kind.
async fn of_extension(
    user: &User,
    extension: &Extension,
    reference: &Value,
    namespace: &str,
) -> Result<Option<OwnerState>, Status> {
    let resources = extension.resources().unwrap_or_default();
    let found = resources
        .iter()
        .find(|resource| resource.kind() == reference.text_at(&["kind"]) && resource.has_verb("get"));
    let Some(resource) = found else { return Ok(None) };
    if resource.is_namespaced() && namespace.is_empty() {
        return Ok(Some(OwnerState::Unresolvable));
    }
    let path = extension.path_of(resource, namespace, Some(reference.text_at(&["name"])));
    Ok(Some(match extension.request(user, Method::GET, &path).await {
        Ok(owner) if owner.uid() == reference.text_at(&["uid"]) => OwnerState::AliveElsewhere,
        Err(status) if status.code != 404 => return Err(status),
        Ok(_) | Err(_) => OwnerState::Absent,
    }))
}

pub(super) fn waits_for_dependents(object: &Value) -> bool {
    object.deletion_timestamp().is_some() && object.finalizers().any(|finalizer| finalizer == FOREGROUND)
}
