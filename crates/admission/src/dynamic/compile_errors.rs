//! Expressions of stored policies and webhooks that do not compile. This server rejects them in a write, but
//! kube-apiserver or a newer release may have stored them. With `failurePolicy: Ignore`, no client notices.

use super::expression::{CompileError, Expression};
use super::policy::Policy;
use super::{GROUP, MUTATING, VALIDATING};
use pintle_catalog::admission_expressions::Compiler;
use pintle_meta::Value;
use pintle_schema::Resource;

/// Compiles a policy or a webhook configuration as admission does. Other objects have no errors.
pub fn compile_errors(resource: &Resource, object: &Value) -> Vec<CompileError> {
    if resource.group != GROUP {
        return Vec::new();
    }

    let plural = resource.names.plural.as_str();
    if [MUTATING.policies, VALIDATING.policies].contains(&plural) {
        return Policy::new(object).compile_errors();
    }

    let compiler = Compiler::new(false);
    let webhooks = object.items_at(&["webhooks"]).iter();
    webhook_compile_errors(webhooks.map(|webhook| Expression::conditions(&compiler, webhook)))
}

/// Errors in the match conditions of each webhook of a configuration.
pub(super) fn webhook_compile_errors(
    webhooks: impl Iterator<Item = impl AsRef<[Expression]>>,
) -> Vec<CompileError> {
    let mut errors = Vec::new();
    for (at, conditions) in webhooks.enumerate() {
        errors.extend(Expression::condition_errors(conditions.as_ref(), &format!("webhooks[{at}]")));
    }
    errors
}
