//! Node.

mod annotations;
mod config_source;
mod features;
mod taints;

use crate::feature_gates::FeatureGates;
use crate::validation::addresses::{cidr_warnings, legacy_cidr};
use crate::validation::pod::resource_quantity;
use pintle_meta::net::Cidr;
use pintle_meta::{FieldError, FieldErrorKind, Value};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, metadata, metadata_update, positive,
};

/// core Node.
#[derive(Debug)]
pub(super) struct Node;

impl Validation for Node {
    /// Upstream: core.ValidateNode, core.validateNodeSwapStatus
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        metadata(object, ctx, errors);
        annotations::annotations(object, errors);
        taints::of_spec(object, errors);
        resources(object, errors);
        let swap = object.get("status.nodeInfo.swap.capacity");
        if swap.is_set() {
            positive(&swap.reported_at(&object.error_path("metadata.nodeSwapStatus.capacity")), errors);
        }
        features::declared_features(&object.get("status.declaredFeatures"), errors);
        pod_cidrs(&object.get("spec.podCIDRs"), ctx.gates, errors);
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
        metadata_update(object, old, errors);
        annotations::annotations(object, errors);
        resources(object, errors);
        features::declared_features(&object.get("status.declaredFeatures"), errors);
        addresses(&object.get("status.addresses"), errors);
        set_once(object, old, errors);
        config_source::of_spec(&object.get("spec.configSource"), errors);
        config_source::of_status(&object.get("status.config"), errors);
        taints::of_spec(object, errors);
        if object.get("spec.externalID").value() != old.get("spec.externalID").value() {
            errors.push(object.get("spec.externalID").forbidden("may not be updated"));
        }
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
        object.get("spec.podCIDRs").items().for_each(|range| warnings.extend(cidr_warnings(&range)));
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
fn resources(object: &FieldValue<'_>, errors: &mut ErrorList) {
    for list in ["status.capacity", "status.allocatable"] {
        let list = object.get(list);
        for (name, amount) in list.entries() {
            resource_quantity(name, &amount.reported_at(&list.get(name)), errors);
        }
    }
}

/// At most one CIDR of each IP family.
fn pod_cidrs(ranges: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    for range in ranges.items() {
        legacy_cidr(&range, &Lookup::new(), gates, errors);
    }
    if ranges.len() < 2 {
        return;
    }
    let parsed = |range: &Value| Cidr::parse(range.as_str().unwrap_or_default());
    if let Some((index, bad)) = ranges.list().iter().enumerate().find(|(_, range)| parsed(range).is_none()) {
        let bad = bad.as_str().unwrap_or_default();
        let detail = format!(
            "invalid PodCIDRs. failed to check with dual stack with error:invalid CIDR[{index}]: <nil> (invalid CIDR address: {bad})"
        );
        errors.push(FieldError::new(FieldErrorKind::Internal, ranges.path(), detail));
    }
    let families = ranges.list().iter().map(|range| parsed(range).map(Cidr::is_ipv6));
    if ranges.len() > 2 || !matches!(families.collect::<Vec<_>>()[..], [Some(a), Some(b)] if a != b) {
        errors.push(ranges.invalid("may specify no more than one CIDR for each IP family"));
    }
}

fn addresses(addresses: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen = Lookup::new();
    for address in addresses.items() {
        if !seen.add(["type", "address"].map(|member| address.value().text_at(&[member]))) {
            errors.push(address.duplicate());
        }
    }
}

/// `podCIDRs` and `providerID` can be set once.
fn set_once(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let ranges = object.get("spec.podCIDRs");
    let before = old.get("spec.podCIDRs");
    let changed = match before.len() {
        0 => 0,
        len if len != ranges.len() => 1,
        _ => before.list().iter().zip(ranges.list()).filter(|(before, now)| before != now).count(),
    };
    for _ in 0..changed {
        errors.push(ranges.forbidden("node updates may not change podCIDR except from \"\" to valid"));
    }
    let provider = object.get("spec.providerID");
    let before = old.get("spec.providerID");
    if !before.text().is_empty() && before.text() != provider.text() {
        errors.push(provider.forbidden("node updates may not change providerID except from \"\" to valid"));
    }
}

#[cfg(test)]
mod tests;
