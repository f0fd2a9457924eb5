//! Guards roles and bindings: a user can only grant rights that the user has, or with the verbs `escalate`
//! and `bind`. Runs after mutating admission, on the object that would be stored.
//!
//! Upstream: rbac/policybased

use super::live::LiveObject;
use crate::request::write::context::WriteContext;
use crate::request::write::scale;
use pintle_auth::rbac::Index;
use pintle_auth::{Attributes, Decision, PolicyRule, rbac};
use pintle_context::{ObjectRef, Sensitivity, check_object_name};
use pintle_identity::MASTERS;
use pintle_meta::field::{aggregate, go_quote};
use pintle_meta::{GroupResource, Object, Status, Str, Value};
use pintle_retry::is_line_due;
use pintle_schema::object_meta::changes_only_garbage_collection;
use std::collections::BTreeSet;

/// Checks that the user may store `object` instead of `live`.
///
/// # Errors
/// 403 if the object grants rights that the user does not have; 400 or 404 if a binding refers to a missing
/// role; 429 if the roles and bindings are not up to date.
pub(crate) async fn check(
    ctx: &WriteContext,
    object: &Value,
    live: Option<&LiveObject>,
) -> Result<(), Status> {
    if ctx.endpoint.resource.group != rbac::GROUP || ctx.is_loopback() || ctx.user.is_in(MASTERS) {
        return Ok(());
    }

    let mut step = ctx.tracer().step("validation", "privilege escalation");
    // Boxed, so that writes of other kinds don't reserve memory for it.
    let outcome = Box::pin(check_rights(ctx, ctx.group_resource(), object, live)).await;
    step.outcome(outcome.as_ref(), Sensitivity::Values);
    outcome
}

async fn check_rights(
    ctx: &WriteContext,
    resource: GroupResource,
    object: &Value,
    live: Option<&LiveObject>,
) -> Result<(), Status> {
    // A right that was just taken away must not be granted any more.
    let index = ctx.server.access.rbac.latest().await?;

    let is_role = matches!(resource.resource.as_str(), "roles" | "clusterroles");
    // As in authorization, a POST has no name, so a right for some names does not cover it.
    let name = if ctx.head.method == http::Method::POST { "" } else { ctx.name.as_str() };
    let escalates = Attributes {
        namespace: &ctx.namespace,
        name,
        ..Attributes::of_resource(&ctx.user, "escalate", &resource.group, &resource.resource)
    };
    if is_role && is_allowed(ctx, &escalates).await {
        return Ok(());
    }

    let old = live.map(|live| scale::live_document(ctx, live));
    if old.as_ref().is_some_and(|old| changes_only_garbage_collection(object, old)) {
        return Ok(());
    }
    if !is_role {
        return check_binding(ctx, &index, &resource, object).await;
    }

    check_rules(ctx, &index, &PolicyRule::of_role(object))
        .map_err(|why| Status::forbidden(&resource, object.name(), &why))?;

    // The controller gives an aggregated role the rules of others, whatever these are.
    let is_aggregated = has_aggregation_rule(object) || old.as_ref().is_some_and(has_aggregation_rule);
    if is_aggregated && check_rules(ctx, &index, &everything()).is_err() {
        let why = "must have cluster-admin privileges to use the aggregationRule";
        return Err(Status::forbidden(&resource, object.name(), why));
    }
    Ok(())
}

async fn check_binding(
    ctx: &WriteContext,
    index: &Index,
    resource: &GroupResource,
    object: &Value,
) -> Result<(), Status> {
    let role = |field| object.text_at(&["roleRef", field]);
    let roles = match role("kind") {
        "ClusterRole" => "clusterroles",
        "Role" => "roles",
        kind => {
            return Err(Status::unclassified(format!("unsupported role reference kind: {}", go_quote(kind))));
        }
    };

    let binds = Attributes {
        namespace: &ctx.namespace,
        name: role("name"),
        ..Attributes::of_resource(&ctx.user, "bind", role("apiGroup"), roles)
    };
    if is_allowed(ctx, &binds).await {
        return Ok(());
    }

    // kube-apiserver reads the role from storage, whose errors name the resource of the request.
    if role("kind") == "Role" && ctx.namespace.is_empty() {
        return Err(Status::bad_request("Namespace parameter required."));
    }
    if role("name").is_empty() {
        return Err(Status::bad_request("Name parameter required."));
    }
    check_object_name(role("name"))?;

    let found = index.role(&ctx.namespace, role("kind"), role("name"));
    let found = found.ok_or_else(|| Status::not_found(resource, role("name")))?;

    let Err(why) = check_rules(ctx, index, found.rules()) else { return Ok(()) };
    ctx.tracer().quotes(|| ObjectRef {
        resource: GroupResource::new(rbac::GROUP, roles),
        namespace: if roles == "roles" { ctx.namespace.clone() } else { Str::new() },
        name: role("name").into(),
    });
    Err(Status::forbidden(resource, object.name(), &why))
}

/// Whether the user is authorized for an action that replaces the comparison of rights.
///
/// Upstream: rbac.RoleEscalationAuthorized, rbac.BindingAuthorized
async fn is_allowed(ctx: &WriteContext, attributes: &Attributes<'_>) -> bool {
    let evaluation = ctx.server.access.authorization.evaluate(attributes).await;
    if let Some(error) = &evaluation.error {
        let verb = attributes.verb;
        if is_line_due!(verb) {
            tracing::warn!(%error, verb, "authorization failed; comparing the rights of the user");
        }
    }
    evaluation.decision == Decision::Allow
}

/// Checks that the user has all rights in `rules`.
///
/// Upstream: validation.ConfirmNoEscalation
fn check_rules(ctx: &WriteContext, index: &Index, rules: &[PolicyRule]) -> Result<(), String> {
    let held = index.grants(&ctx.user, &ctx.namespace);
    let missing = rbac::missing_bounded(&held.rules(), rules);
    if missing.is_none() {
        return Ok(());
    }

    let user = go_quote(&ctx.user.name);
    if missing.permissions.is_empty() {
        return Err(format!(
            "the rules are too complex to compare with the RBAC permissions of user {user}; split them into \
             smaller roles, or use the verb \"escalate\" or \"bind\""
        ));
    }

    let groups: Vec<String> = ctx.user.groups.iter().map(|group| go_quote(group)).collect();
    let lines: BTreeSet<String> =
        rbac::compact(&missing.permissions).iter().map(ToString::to_string).collect();
    let mut message = format!(
        "user {user} (groups=[{}]) is attempting to grant RBAC permissions not currently held:\n{}",
        groups.join(" "),
        Vec::from_iter(lines).join("\n")
    );
    if missing.is_incomplete {
        message.push_str("\n(further permissions are not listed)");
    }

    let resource = ctx.group_resource();
    let errors: Vec<String> =
        held.missing_roles().map(|role| Status::not_found(&resource, role).message).collect();
    if !errors.is_empty() {
        message = format!("{message}; resolution errors: [{}]", aggregate(errors));
    }
    Err(message)
}

fn has_aggregation_rule(role: &Value) -> bool {
    !role.items_at(&["aggregationRule", "clusterRoleSelectors"]).is_empty()
}

fn everything() -> [PolicyRule; 2] {
    let all = || vec![Str::from("*")];
    [
        PolicyRule { verbs: all(), api_groups: all(), resources: all(), ..PolicyRule::default() },
        PolicyRule { verbs: all(), non_resource_urls: all(), ..PolicyRule::default() },
    ]
}
