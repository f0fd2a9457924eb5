//! Authorization of the parameters of admission policies. A policy can show its parameters in a message or
//! copy them into an object, so the author of a policy or binding must be allowed to read them.

use crate::request::write::clients::loopback;
use crate::request::write::context::WriteContext;
use pintle_auth::{Attributes, Decision, Evaluation};
use pintle_identity::{MASTERS, User};
use pintle_meta::{FieldError, GroupVersion, Status, Str, Value};

/// API group of policies and bindings.
pub(super) const GROUP: &str = "admissionregistration.k8s.io";

/// Resource of the parameters. A part that is not known is `*`, which needs the right to read everything.
struct ParamResource {
    group: Str,
    version: Str,
    resource: Str,
    /// The step that failed, in the words of the message.
    failure: Option<String>,
}

/// Checks that the user may read all objects of the `paramKind` of a policy, unless it is unchanged.
///
/// Upstream: validatingadmissionpolicy.authorizeCreate, validatingadmissionpolicy.authorizeUpdate
///
/// # Errors
/// 429 while an authorizer is loading.
pub(super) async fn check_policy(
    ctx: &WriteContext,
    policy: &Value,
    old: Option<&Value>,
) -> Result<Option<FieldError>, Status> {
    let param_kind = &policy["spec"]["paramKind"];
    let is_unchanged = old.is_some_and(|old| old["spec"]["paramKind"] == *param_kind);
    if param_kind.is_null() || is_unchanged {
        return Ok(None);
    }

    let params = ParamResource::of_kind(ctx, param_kind);
    let attributes = Attributes { namespace: "*", name: "*", ..params.attributes(&ctx.user, "get") };
    let evaluation = evaluate(ctx, &attributes).await?;
    if evaluation.decision == Decision::Allow {
        return Ok(None);
    }

    let detail = evaluation.error.unwrap_or_else(|| {
        format!(
            "user {} must have \"get\" permission on all objects of the referenced paramKind \
             (kind={}, apiVersion={})",
            go_user(&ctx.user),
            param_kind.text_at(&["kind"]),
            param_kind.text_at(&["apiVersion"])
        )
    });
    Ok(Some(FieldError::forbidden("spec.paramKind", detail)))
}

/// Checks that the user may read the objects that the `paramRef` of a binding selects.
///
/// Every update is checked. kube-apiserver means to skip an unchanged `paramRef`, but it compares the
/// addresses of the required field `parameterNotFoundAction`, which always differ.
///
/// Upstream: validatingadmissionpolicybinding.authorize, mutatingadmissionpolicybinding.authorize
///
/// # Errors
/// 429 while an authorizer is loading.
pub(super) async fn check_binding(
    ctx: &WriteContext,
    binding: &Value,
    policies: &str,
) -> Result<Option<FieldError>, Status> {
    let param_ref = &binding["spec"]["paramRef"];
    if param_ref.is_null() || ctx.user.is_in(MASTERS) {
        return Ok(None);
    }

    let params = ParamResource::of_policy(ctx, policies, binding.text_at(&["spec", "policyName"])).await?;

    let name = param_ref.text_at(&["name"]);
    let namespace = param_ref.text_at(&["namespace"]);
    let verb = if name.is_empty() { "list" } else { "get" };
    let attributes = Attributes { namespace, name, ..params.attributes(&ctx.user, verb) };
    let evaluation = evaluate(ctx, &attributes).await?;
    if evaluation.decision == Decision::Allow {
        return Ok(None);
    }

    let user = go_user(&ctx.user);
    let is_mutating = policies == "mutatingadmissionpolicies";
    let detail = match (evaluation.error, params.failure) {
        (Some(error), _) if is_mutating => error,
        (Some(error), _) => format!("failed to authorize request: {error}"),
        (None, Some(failure)) => format!(
            "unable to {failure} to determine minimum required permissions and user {user} does not have \
             \"{verb}\" permission for all groups, versions and resources"
        ),
        // kube-apiserver swaps the user and the verb in this message.
        (None, None) if is_mutating => {
            format!("user {verb} does not have \"{user}\" permission on the object referenced by paramRef")
        }
        (None, None) => {
            format!("user {user} does not have \"{verb}\" permission on the object referenced by paramRef")
        }
    };
    Ok(Some(FieldError::forbidden("spec.paramRef", detail)))
}

async fn evaluate(ctx: &WriteContext, attributes: &Attributes<'_>) -> Result<Evaluation, Status> {
    ctx.server.access.authorization.evaluate(attributes).await.loaded()
}

impl ParamResource {
    fn any(failure: Option<String>) -> ParamResource {
        ParamResource { group: "*".into(), version: "*".into(), resource: "*".into(), failure }
    }

    /// Reads the policy from storage: a stale `paramKind` could be one that the user may read.
    async fn of_policy(ctx: &WriteContext, policies: &str, name: &str) -> Result<ParamResource, Status> {
        let server = &ctx.server;
        let endpoint = server.served().preferred(GROUP, policies).ok_or_else(Status::no_such_path)?;
        let named = loopback::named("", name);
        let Some(policy) = server.network.loopback.get(server, &endpoint, &named).await? else {
            return Ok(ParamResource::any(Some(format!("get policy {name}"))));
        };

        let param_kind = &policy["spec"]["paramKind"];
        if param_kind.is_null() {
            return Ok(ParamResource::any(None));
        }
        Ok(ParamResource::of_kind(ctx, param_kind))
    }

    fn of_kind(ctx: &WriteContext, param_kind: &Value) -> ParamResource {
        let api_version = param_kind.text_at(&["apiVersion"]);
        let kind = param_kind.text_at(&["kind"]);
        let failed_to = |step: &str| Some(format!("{step} paramKind &{{{api_version} {kind}}}"));
        let Ok(group_version) = GroupVersion::parse(api_version) else {
            return ParamResource::any(failed_to("parse"));
        };

        let resource = resolve(ctx, &group_version, kind);
        let GroupVersion { group, version } = group_version;
        match resource {
            Some(resource) => ParamResource { group, version, resource, failure: None },
            None => ParamResource { group, version, ..ParamResource::any(failed_to("resolve")) },
        }
    }

    fn attributes<'a>(&'a self, user: &'a User, verb: &'a str) -> Attributes<'a> {
        let attributes = Attributes::of_resource(user, verb, &self.group, &self.resource);
        Attributes { version: &self.version, ..attributes }
    }
}

/// Resource of a kind in discovery, which includes extension API servers.
///
/// Upstream: resolver.discoveryResourceResolver.Resolve
fn resolve(ctx: &WriteContext, group_version: &GroupVersion, kind: &str) -> Option<Str> {
    if let Some(endpoint) = ctx.server.served().of_kind(&group_version.with_kind(kind)) {
        return Some(endpoint.resource.names.plural.clone());
    }

    let api_services = ctx.server.apis.aggregation.api_services()?;
    let resources = api_services.extension(&group_version.group, &group_version.version)?.resources()?;
    let resource = resources.iter().find(|resource| resource.kind() == kind)?;
    Some(resource.plural().into())
}

/// The user in Go's format `%v`.
fn go_user(user: &User) -> String {
    let mut extra: Vec<_> = user.extra.iter().collect();
    extra.sort();
    let extra: Vec<String> =
        extra.iter().map(|(key, values)| format!("{key}:[{}]", values.join(" "))).collect();
    format!("&{{{} {} [{}] map[{}]}}", user.name, user.uid, user.groups.join(" "), extra.join(" "))
}
