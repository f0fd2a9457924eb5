//! Actions: binding and eviction of pods, tokens of service accounts. Apart from requests to kubelets, only
//! this module names kinds.

mod binding;
mod budget;
mod eviction;
mod token_request;

use crate::request::respond;
use crate::request::write::context::options::{OptionsKind, WriteOptions};
use crate::request::write::context::{WriteContext, begin};
use crate::request::write::stages::decode::{self, Expected};
use crate::request::write::stages::{field_manager, metadata, mutating_admission};
use crate::server::Server;
use pintle_auth::Authorized;
use pintle_context::Warnings;
use pintle_meta::{GroupVersionKind, List, Object, Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::object_meta;
use pintle_transport::{Incoming, Response};
use std::sync::Arc;

/// Action on an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Assigns a pod to a node.
    Bind,
    /// Deletes a pod, if its PodDisruptionBudget allows it.
    Evict,
    /// Issues a token for a service account.
    IssueToken,
}

impl Action {
    /// Action that a POST to `endpoint` requests.
    pub(crate) fn of(endpoint: &ResourceEndpoint) -> Option<Action> {
        let kind = endpoint.document_kind();
        match (kind.group.as_str(), kind.kind.as_str()) {
            ("", "Binding") => Some(Action::Bind),
            ("policy", "Eviction") => Some(Action::Evict),
            ("authentication.k8s.io", "TokenRequest") => Some(Action::IssueToken),
            _ => None,
        }
    }

    /// An older version of the document that is accepted, too.
    fn also_reads(self) -> Option<GroupVersionKind> {
        match self {
            Action::Evict => Some(GroupVersionKind::new("policy", "v1beta1", "Eviction")),
            Action::Bind | Action::IssueToken => None,
        }
    }
}

/// Handles a Binding, an Eviction or a TokenRequest.
///
/// # Errors
/// Those of the stages, with kube-apiserver's messages.
pub(crate) async fn act(
    server: Arc<Server>,
    request: Authorized,
    endpoint: ResourceEndpoint,
    action: Action,
    warnings: Arc<Warnings>,
) -> Result<Response, Status> {
    if action == Action::IssueToken {
        return token_request::respond(server, request, endpoint, warnings).await;
    }

    let posted_to = endpoint.clone();
    // `bindings` is also a top-level resource, which stores nothing.
    let endpoint = if posted_to.subresource().is_none() { pod_binding(&server)? } else { endpoint };
    let (ctx, body) = begin(server, request, endpoint, warnings)?;
    Box::pin(respond(ctx, action, body, posted_to)).await
}

fn pod_binding(server: &Server) -> Result<ResourceEndpoint, Status> {
    let pods = server.served().preferred("", "pods");
    pods.and_then(|pods| pods.with_subresource("binding")).ok_or_else(Status::no_such_path)
}

async fn respond(
    ctx: WriteContext,
    action: Action,
    body: Incoming,
    posted_to: ResourceEndpoint,
) -> Result<Response, Status> {
    let format = decode::body_format(&ctx.head.headers)?;
    let body = ctx.read_body(body).await?;
    let options = WriteOptions::read(&ctx.query, OptionsKind::Create)?;

    let expected = Expected {
        kind: ctx.endpoint.document_kind(),
        schema: ctx.endpoint.document_schema(),
        also: action.also_reads(),
    };
    let document = decode::document(&expected, format, &body, options.field_validation, &ctx.warnings)?;
    ctx.record(|audit| audit.record_object(&document));

    let negotiated = ctx.negotiated.clone();
    carry_out(ctx, action, document, posted_to, &options).await?;
    Ok(respond::status_document(201, &negotiated, Status::created()))
}

/// Runs the action of a document that was posted to `posted_to`.
pub(crate) async fn carry_out(
    ctx: WriteContext,
    action: Action,
    mut document: Value,
    posted_to: ResourceEndpoint,
    options: &WriteOptions,
) -> Result<(), Status> {
    let is_collection = posted_to.subresource().is_none();
    // UID and resourceVersion of a binding are preconditions, except in the `bindings` resource.
    if action != Action::Bind || is_collection {
        object_meta::wipe_system(&mut document);
    }
    metadata::set_namespace(&ctx, &mut document)?;
    metadata::dedup_owner_references(&ctx, &mut document, metadata::Source::Client);

    // Admission sees the endpoint of the request: plugins for pods ignore the `bindings` resource.
    let name = if is_collection { document.name().into() } else { ctx.name.clone() };
    let posted = WriteContext { endpoint: posted_to, name, ..ctx.clone() };
    let zero = pintle_schema::decode::zero(posted.endpoint.document_schema());
    field_manager::track_update(&posted, &mut document, &zero);
    let document = mutating_admission::document(&posted, document, options.dry_run).await?;

    let name = if is_collection { document.name().into() } else { ctx.name.clone() };
    let pods = WriteContext { endpoint: ctx.endpoint.clone().whole(), name, ..ctx };
    match action {
        Action::Bind => binding::bind(&posted, &pods, &document, options).await,
        Action::Evict => eviction::evict(&posted, &pods, document, options).await,
        Action::IssueToken => Err(Status::method_not_allowed()),
    }
}

/// Replaces the condition of the same type, or appends it. `lastTransitionTime` changes only with the status. An object
/// has each type once.
fn replace_condition(object: &mut Value, mut condition: Value, now: &str) {
    let Some(slot) = object.entry_at(&["status", "conditions"]) else { return };
    if slot.is_null() {
        *slot = Value::List(List::new());
    }
    let Some(conditions) = slot.as_list_mut() else { return };

    let is_same = |old: &Value| old.text_at(&["type"]) == condition.text_at(&["type"]);
    let before = conditions.iter().position(is_same);
    let kept = before
        .map(|at| &conditions[at])
        .filter(|old| old.text_at(&["status"]) == condition.text_at(&["status"]))
        .and_then(|old| old.get("lastTransitionTime").cloned());
    if let Some(time) = condition.entry_at(&["lastTransitionTime"]) {
        *time = kept.unwrap_or_else(|| now.into());
    }

    match before.and_then(|at| conditions.get_mut(at)) {
        Some(old) => *old = condition,
        None => conditions.push(condition),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use serde_json::json;

    #[test]
    fn last_transition_time_changes_only_with_the_status() {
        let mut object = Value::map();
        let condition = |status: &str| Value::from([("type", "Ready".into()), ("status", status.into())]);
        for (status, now, time) in
            [("True", "one", "one"), ("True", "two", "one"), ("False", "three", "three")]
        {
            replace_condition(&mut object, condition(status), now);
            let expected = json!({"type": "Ready", "status": status, "lastTransitionTime": time});
            let expected = json!({"status": {"conditions": [expected]}});
            assert_eq!(object, parse(expected.to_string().as_bytes()).unwrap());
        }
    }
}
