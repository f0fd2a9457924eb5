//! `?withStatus=true` on the create of a custom object stores its status in the same transaction. `pintle undelete`
//! uses it, because an operator that sees a restored object without its status may repeat finished work.
//!
//! The status passes everything that an update of the subresource would: authorization, admission and validation.

use super::live::LiveObject;
use super::validating_admission::{self, Admitted};
use super::{commit, mutating_admission, prepare, validate};
use crate::request::write::context::WriteContext;
use pintle_auth::Attributes;
use pintle_context::RequestInfo;
use pintle_meta::value::to_json;
use pintle_meta::{Object, ObjectMut, Status, Value};
use pintle_storage::Revision;

/// The status that the client wants to be stored, if preparation would drop it.
pub(crate) fn requested(ctx: &WriteContext, document: &Value) -> Option<Value> {
    let is_requested = ctx.endpoint.resource.is_custom()
        && ctx.query.flag("withStatus")
        && ctx.endpoint.version().subresource("status").is_some();
    if is_requested { document.get("status").cloned() } else { None }
}

/// Adds the status to a new object.
///
/// # Errors
/// Those of an update of the subresource.
pub(crate) async fn add(
    ctx: &WriteContext,
    admitted: &mut Admitted,
    status: Value,
    is_dry_run: bool,
) -> Result<(), Status> {
    let name = admitted.object.name();
    let ctx = WriteContext {
        endpoint: ctx.endpoint.clone().with_subresource("status").ok_or_else(Status::no_such_path)?,
        name: name.into(),
        info: RequestInfo {
            verb: "update".into(),
            subresource: "status".into(),
            name: name.into(),
            ..ctx.info.clone()
        },
        ..ctx.clone()
    };
    ctx.server.access.authorization.check(&Attributes::of_request(&ctx.caller, &ctx.info)).await?;

    // Transition rules must see the default of the status, as they would in a stored object.
    let mut object = commit::as_read_back(&ctx, admitted.object.clone())?;
    // An update needs a resourceVersion. This one is never stored.
    object.set_meta("resourceVersion", "1");
    let live = LiveObject {
        stored: to_json(&object).into(),
        object: object.clone(),
        revision: Revision::new(1),
        stale: false,
        cached: false,
        is_served_as_stored: false,
    };
    set_status(&mut object, status);

    let mutated = mutating_admission::update(&ctx, object, &live, is_dry_run).await?;
    let valid = validate::update(&ctx, prepare::update(&ctx, mutated, &live), &live).await?;
    let updated = validating_admission::update(&ctx, valid, &live, is_dry_run).await?;

    if let Some(status) = updated.object.get("status") {
        set_status(&mut admitted.object, status.clone());
    }
    Ok(())
}

fn set_status(object: &mut Value, status: Value) {
    if let Some(fields) = object.as_map_mut() {
        fields.insert("status", status);
    }
}
