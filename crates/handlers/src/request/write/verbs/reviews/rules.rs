//! SelfSubjectRulesReview: what the client may do in a namespace.
//!
//! Upstream: selfsubjectrulesreview.REST

use super::WriteContext;
use pintle_auth::{PolicyRule, UserRules};
use pintle_meta::{Map, Str, Value};

/// Rules of all authorizers that can list them.
pub(super) async fn review_rules(ctx: &WriteContext, document: &Value) -> Value {
    let namespace = document.text_at(&["spec", "namespace"]);
    let UserRules { rules, is_incomplete, errors } =
        ctx.server.access.authorization.rules(&ctx.user, namespace).await;

    // Validation does not allow both in one rule.
    let (resources, paths): (Vec<PolicyRule>, Vec<PolicyRule>) =
        rules.into_iter().partition(|rule| rule.non_resource_urls.is_empty());
    let list = |rules: &[PolicyRule]| rules.iter().map(PolicyRule::to_value).collect::<Value>();

    let mut status = Map::new();
    status.insert("resourceRules", list(&resources));
    status.insert("nonResourceRules", list(&paths));
    status.insert("incomplete", is_incomplete);
    if !errors.is_empty() {
        status.insert("evaluationError", pintle_meta::field::aggregate(errors));
    }

    let kind = ctx.endpoint.document_kind();
    Value::from([
        ("kind", Value::from(kind.kind.clone())),
        ("apiVersion", Str::from(kind.group_version().to_string()).into()),
        ("metadata", Value::map()),
        ("spec", Value::map()),
        ("status", Value::Map(status)),
    ])
}
