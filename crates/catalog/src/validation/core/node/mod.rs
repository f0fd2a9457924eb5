//! Node.

mod annotations;
mod config_source;
mod features;
mod taints;

use crate::feature_gates::FeatureGates;
use crate::validation::addresses::{cidr_warnings, validate_legacy_cidr};
use crate::validation::declarative::forbid_change;
use crate::validation::pod::validate_resource_quantity_value;
use pintle_meta::net::Cidr;
use pintle_meta::{FieldError, FieldErrorKind, KubernetesVersion, Value};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
    validate_positive_field,
};

/// core Node.
#[derive(Debug)]
pub(super) struct Node;

impl Validation for Node {
    /// Upstream: core.ValidateNode, core.validateNodeSwapStatus
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        annotations::validate_node_specific_annotations(object, errors);
        taints::validate_spec_taints(object, errors);
        validate_node_resources(object, errors);

        let swap_capacity = object.get("status.nodeInfo.swap.capacity");
        if swap_capacity.is_set() {
            let error_path = object.error_path("metadata.nodeSwapStatus.capacity");
            validate_positive_field(&swap_capacity.reported_at(&error_path), errors);
        }

        features::validate_node_declared_features(&object.get("status.declaredFeatures"), errors);
        validate_pod_cidrs(&object.get("spec.podCIDRs"), ctx.gates, errors);
    }

    /// An update of the whole object is validated as a new one too.
    ///
    /// Upstream: core.ValidateNodeUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource.is_empty() {
            self.validate(object, ctx, errors);
        }

        validate_object_meta_update(object, old, errors);
        annotations::validate_node_specific_annotations(object, errors);
        validate_node_resources(object, errors);
        features::validate_node_declared_features(&object.get("status.declaredFeatures"), errors);
        validate_addresses(&object.get("status.addresses"), errors);

        validate_set_once_fields(object, old, ctx.gates, errors);
        config_source::validate_node_config_source_spec(&object.get("spec.configSource"), errors);
        config_source::validate_node_config_status(&object.get("status.config"), errors);
        taints::validate_spec_taints(object, errors);

        if object.get("spec.externalID").value() != old.get("spec.externalID").value() {
            errors.push(object.get("spec.externalID").forbidden("may not be updated"));
        }
        forbid_change(&object.get("spec.podPreemptionPolicy"), &old.get("spec.podPreemptionPolicy"), errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        let mut warnings = Vec::new();
        if object.get("spec.configSource").is_set() {
            warnings.push("spec.configSource: the feature is removed".to_owned());
        }
        if !object.get("spec.externalID").is_empty() {
            warnings
                .push("spec.externalID: this field is deprecated, and is unused by Kubernetes".to_owned());
        }

        object.get("spec.podCIDRs").items().for_each(|cidr| warnings.extend(cidr_warnings(&cidr)));
        warnings
    }

    fn subresource_warnings(
        &self,
        _object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        _subresource: &str,
    ) -> Vec<String> {
        Vec::new()
    }
}

/// Errors name a resource like a field, not like a map key.
///
/// Upstream: core.ValidateNodeResources
fn validate_node_resources(object: &FieldValue<'_>, errors: &mut ErrorList) {
    for list in ["status.capacity", "status.allocatable"] {
        let list = object.get(list);
        for (name, amount) in list.entries() {
            validate_resource_quantity_value(name, &amount.reported_at(&list.get(name)), errors);
        }
    }
}

/// At most one CIDR of each IP family.
fn validate_pod_cidrs(pod_cidrs: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    for cidr in pod_cidrs.items() {
        validate_legacy_cidr(&cidr, &Lookup::new(), gates, errors);
    }

    if pod_cidrs.len() < 2 {
        return;
    }

    let parse_cidr = |cidr: &Value| Cidr::parse(cidr.as_str().unwrap_or_default());
    let first_invalid = pod_cidrs.list().iter().enumerate().find(|(_, cidr)| parse_cidr(cidr).is_none());
    if let Some((index, invalid)) = first_invalid {
        let invalid = invalid.as_str().unwrap_or_default();
        let detail = format!(
            "invalid PodCIDRs. failed to check with dual stack with error:invalid CIDR[{index}]: <nil> (invalid CIDR address: {invalid})"
        );
        errors.push(FieldError::new(FieldErrorKind::Internal, pod_cidrs.path(), detail));
    }

    let families: Vec<_> = pod_cidrs.list().iter().map(|cidr| parse_cidr(cidr).map(Cidr::is_ipv6)).collect();
    let is_dual_stack = matches!(families[..], [Some(first), Some(second)] if first != second);
    if !is_dual_stack {
        errors.push(pod_cidrs.invalid("may specify no more than one CIDR for each IP family"));
    }
}

fn validate_addresses(addresses: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen = Lookup::new();
    for address in addresses.items() {
        if !seen.add(["type", "address"].map(|member| address.value().text_at(&[member]))) {
            errors.push(address.duplicate());
        }
    }
}

/// `podCIDRs` and `providerID` can be set once.
fn validate_set_once_fields(
    object: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let pod_cidrs = object.get("spec.podCIDRs");
    let old_pod_cidrs = old.get("spec.podCIDRs");
    // kube-apiserver reports one error for another length, otherwise one for each changed CIDR.
    let error_count = match old_pod_cidrs.len() {
        0 => 0,
        len if len != pod_cidrs.len() => 1,
        _ => old_pod_cidrs.list().iter().zip(pod_cidrs.list()).filter(|(old, new)| old != new).count(),
    };
    for _ in 0..error_count {
        errors.push(pod_cidrs.forbidden("node updates may not change podCIDR except from \"\" to valid"));
    }

    let provider_id = object.get("spec.providerID");
    let old_provider_id = old.get("spec.providerID");
    if old_provider_id.text().is_empty() || old_provider_id.text() == provider_id.text() {
        return;
    }

    if gates.version() >= KubernetesVersion::new(37) {
        let change = if provider_id.text().is_empty() { "cleared" } else { "modified" };
        let detail = format!("field cannot be {change} once set");
        errors.push(FieldError::invalid(provider_id.path(), &Value::Null, detail));
    } else {
        let detail = "node updates may not change providerID except from \"\" to valid";
        errors.push(provider_id.forbidden(detail));
    }
}

#[cfg(test)]
mod tests;
