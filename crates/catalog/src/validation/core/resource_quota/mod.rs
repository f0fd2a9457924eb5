//! ResourceQuota.

mod scopes;

use crate::validation::pod::{is_huge_page, validate_resource_name, validate_resource_quantity_value};
use pintle_meta::Value;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};
use std::collections::BTreeSet;

/// core ResourceQuota.
#[derive(Debug)]
pub(super) struct ResourceQuota;

impl Validation for ResourceQuota {
    /// Upstream: core.ValidateResourceQuota
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_resource_quota_spec(&object.get("spec"), errors);
        validate_resource_quota_status(object, errors);
    }

    /// Upstream: core.ValidateResourceQuotaUpdate, core.ValidateResourceQuotaStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        if ctx.subresource == "status" {
            if object.get("metadata.resourceVersion").is_empty() {
                errors.push(object.error_path("resourceVersion").required(""));
            }
            validate_resource_quota_status(object, errors);
            return;
        }

        validate_resource_quota_spec(&object.get("spec"), errors);

        let scopes = object.get("spec.scopes");
        if scope_set(&scopes) != scope_set(&old.get("spec.scopes")) {
            errors.push(scopes.invalid("field is immutable"));
        }
    }
}

/// Scopes without order and duplicates.
fn scope_set<'a>(scopes: &FieldValue<'a>) -> BTreeSet<&'a str> {
    scopes.list().iter().filter_map(Value::as_str).collect()
}

/// Upstream: core.ValidateResourceQuotaStatus
fn validate_resource_quota_status(object: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_resource_list(&object.get("status.hard"), errors);
    validate_resource_list(&object.get("status.used"), errors);
}

/// Upstream: core.ValidateResourceQuotaResourceName, core.ValidateResourceQuantityValue
fn validate_resource_list(amounts: &FieldValue<'_>, errors: &mut ErrorList) {
    for (name, amount) in amounts.entries() {
        validate_resource_name(name, &amount, errors);
        if !name.contains('/') && !is_standard_quota_resource(name) {
            errors.push(amount.with_value(&name.into()).invalid("must be a standard resource for quota"));
        }
        validate_resource_quantity_value(name, &amount, errors);
    }
}

/// Upstream: core.ValidateResourceQuotaSpec
fn validate_resource_quota_spec(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let hard = spec.get("hard");
    validate_resource_list(&hard, errors);
    scopes::validate_resource_quota_scopes(&spec.get("scopes"), &hard, errors);
    scopes::validate_scope_selector(spec, &hard, errors);
}

/// Whether the resource is a standard one for quota.
fn is_standard_quota_resource(name: &str) -> bool {
    is_huge_page(name.strip_prefix("requests.").unwrap_or(name))
        || matches!(
            name,
            "cpu"
                | "memory"
                | "ephemeral-storage"
                | "requests.cpu"
                | "requests.memory"
                | "requests.storage"
                | "requests.ephemeral-storage"
                | "limits.cpu"
                | "limits.memory"
                | "limits.ephemeral-storage"
                | "pods"
                | "resourcequotas"
                | "services"
                | "services.nodeports"
                | "services.loadbalancers"
                | "replicationcontrollers"
                | "secrets"
                | "configmaps"
                | "persistentvolumeclaims"
        )
}

#[cfg(test)]
mod tests;
