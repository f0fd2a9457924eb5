//! Writes whose CRD changes before they are stored. If only its descriptions or checks have changed, the server repeats
//! the write itself, because many clients don't retry a 503.

use super::context::WriteContext;
use pintle_meta::Status;
use pintle_resources::ResourceEndpoint;
use pintle_transport::Response;
use std::sync::Arc;

/// Error of a write that has stored nothing, because an older CRD prepared its object.
pub(super) fn changed_crd_error() -> Status {
    let text = "the definition of the custom resource has changed; please try again";
    Status::service_unavailable(text).retry_after(1)
}

/// Context in which a write with this outcome starts again; `None` if the outcome is final. Each repetition takes
/// another change of the CRD, and the deadline of the request stays.
pub(super) fn context_after_crd_change(
    ctx: &WriteContext,
    outcome: &Result<Response, Status>,
) -> Option<WriteContext> {
    if *outcome.as_ref().err()? != changed_crd_error() {
        return None;
    }

    let old = &ctx.endpoint.resource;
    let served = ctx.server.served();
    let (new, at) = served.resource(&old.group, &ctx.endpoint.version().name, &old.names.plural)?;
    // After other changes, the request may have another route.
    let has_same_route = new.generation == old.generation && new.validation.create_forbidden().is_none();
    if !has_same_route || new.spec_generation == old.spec_generation {
        return None;
    }

    let resource = ResourceEndpoint::new(Arc::clone(new), at);
    let endpoint = match ctx.subresource() {
        "" => resource,
        name => resource.with_subresource(name)?,
    };
    Some(WriteContext { endpoint, name: ctx.info.name.clone(), conversions: Arc::default(), ..ctx.clone() })
}
