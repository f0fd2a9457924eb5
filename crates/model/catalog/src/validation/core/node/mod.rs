//! Node.

#[cfg(test)]
mod tests;

use crate::feature_gates::FeatureGates;
use crate::validation::addresses::{cidr_warnings, validate_legacy_cidr};
use crate::validation::declarative::forbid_change;
use crate::validation::field_rules::required_name;
use crate::validation::pod::{validate_resource_quantity_value, validate_taint_effect};
use pintle_meta::field::go_quote;
use pintle_meta::names::{self, SUBDOMAIN_MAX};
use pintle_meta::net::Cidr;
use pintle_meta::value::{check_depth, parse, syntax_error};
use pintle_meta::{FieldError, FieldErrorKind, Map, UngatedChange, Value};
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
        validate_node_specific_annotations(object, errors);
        validate_spec_taints(object, errors);
        validate_node_resources(object, errors);

        let swap_capacity = object.get("status.nodeInfo.swap.capacity");
        if swap_capacity.is_set() {
            let error_path = object.error_path("metadata.nodeSwapStatus.capacity");
            validate_positive_field(&swap_capacity.reported_at(&error_path), errors);
        }

        validate_node_declared_features(&object.get("status.declaredFeatures"), errors);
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
        validate_node_specific_annotations(object, errors);
        validate_node_resources(object, errors);
        validate_node_declared_features(&object.get("status.declaredFeatures"), errors);
        validate_addresses(&object.get("status.addresses"), errors);

        validate_set_once_fields(object, old, ctx.gates, errors);
        validate_node_config_source_spec(&object.get("spec.configSource"), errors);
        validate_node_config_status(&object.get("status.config"), errors);
        validate_spec_taints(object, errors);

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

    if UngatedChange::ProviderIdErrorNamesTheChange.applies(gates) {
        let change = if provider_id.text().is_empty() { "cleared" } else { "modified" };
        let detail = format!("field cannot be {change} once set");
        errors.push(FieldError::invalid(provider_id.path(), &Value::Null, detail));
    } else {
        let detail = "node updates may not change providerID except from \"\" to valid";
        errors.push(provider_id.forbidden(detail));
    }
}

const TAINTS: &str = "scheduler.alpha.kubernetes.io/taints";
const AVOID_PODS: &str = "scheduler.alpha.kubernetes.io/preferAvoidPods";

/// The annotations of a node that hold JSON documents.
///
/// Upstream: core.ValidateNodeSpecificAnnotations, core.ValidateTaintsInNodeAnnotations
/// Upstream: core.ValidateAvoidPodsInNodeAnnotations
fn validate_node_specific_annotations(node: &FieldValue<'_>, errors: &mut ErrorList) {
    let annotations = node.get("metadata.annotations");
    let text = |name: &str| annotations.value().text_at(&[name]);

    if !text(TAINTS).is_empty() {
        match parse_annotation(text(TAINTS), "[]core.Taint", |value| matches!(value, Value::List(_))) {
            Ok(list) => {
                let spec_taints = node.get("spec.taints");
                let error_path = annotations.get(TAINTS);
                validate_node_taints(&spec_taints.with_value(&list).reported_at(&error_path), errors);
            }
            Err(detail) => errors.push(annotations.with_value(&TAINTS.into()).invalid(detail)),
        }
    }

    if !text(AVOID_PODS).is_empty() {
        match parse_annotation(text(AVOID_PODS), "v1.AvoidPods", |value| matches!(value, Value::Map(_))) {
            Ok(avoid_pods) => {
                validate_avoid_pods(&annotations.get(AVOID_PODS).with_value(&avoid_pods), errors)
            }
            Err(detail) => {
                errors.push(annotations.get("AvoidPods").with_value(&AVOID_PODS.into()).invalid(detail));
            }
        }
    }
}

/// JSON for a Go value of type `ty`, or Go's error.
fn parse_annotation(text: &str, ty: &str, has_right_type: fn(&Value) -> bool) -> Result<Value, String> {
    match check_depth(text.as_bytes()).and_then(|()| parse(text.as_bytes())) {
        Ok(value) if value.is_null() || has_right_type(&value) => Ok(canonical_names(value)),
        Ok(value) => Err(format!("json: cannot unmarshal {} into Go value of type {ty}", value.json_kind())),
        Err(error) => Err(syntax_error(text.as_bytes()).unwrap_or_else(|| error.to_string())),
    }
}

/// Document with the field names of the schema: Go ignores their case.
fn canonical_names(value: Value) -> Value {
    let canonical_name = |name: &str| {
        const KNOWN: [&str; 7] =
            ["key", "value", "effect", "preferAvoidPods", "podSignature", "podController", "controller"];
        KNOWN.into_iter().find(|known| known.eq_ignore_ascii_case(name)).unwrap_or(name).to_owned()
    };

    match value {
        Value::List(mut items) => items.take().map(canonical_names).collect(),
        Value::Map(mut members) => {
            let member = |(key, value): (pintle_meta::Str, Value)| {
                (canonical_name(&key).into(), canonical_names(value))
            };
            Value::Map(members.take().map(member).collect::<Map>())
        }
        other => other,
    }
}

/// Pods that should not be scheduled to the node, by their controllers.
///
/// Upstream: core.validatePreferAvoidPodsEntry
fn validate_avoid_pods(avoid_pods: &FieldValue<'_>, errors: &mut ErrorList) {
    let entries = avoid_pods.value().get("preferAvoidPods").cloned().unwrap_or_default();
    for entry in avoid_pods.with_value(&entries).items() {
        let controller = entry.get("podSignature.podController");
        if !controller.is_set() {
            errors.push(entry.get("PodSignature").required(""));
        } else if !controller.get("controller").flag() {
            let error_path = entry.get("PodSignature.PodController.Controller");
            errors.push(error_path.with_value(&false.into()).invalid("must point to a controller"));
        }
    }
}

/// Taints in a node's spec; errors name `metadata.taints`.
///
/// Upstream: core.validateNodeTaints
fn validate_spec_taints(node: &FieldValue<'_>, errors: &mut ErrorList) {
    let error_path = node.error_path("metadata.taints");
    validate_node_taints(&node.get("spec.taints").reported_at(&error_path), errors);
}

/// Taints with unique key and effect.
fn validate_node_taints(taints: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen = Lookup::new();
    for taint in taints.items() {
        let key = taint.get("key");
        let value = taint.get("value");
        let effect = taint.get("effect");

        errors.extend(key.each_invalid(names::qualified_name(key.text())));
        let messages = names::label_value(value.text());
        if !messages.is_empty() {
            errors.push(value.invalid(messages.join(";")));
        }

        if effect.text().is_empty() {
            errors.push(effect.required(""));
        } else {
            validate_taint_effect(&effect, errors);
        }

        if !seen.add(["key", "effect"].map(|member| taint.value().text_at(&[member]))) {
            let mut error = taint.duplicate();
            error.detail = "taints must be unique by key and effect pair".to_owned();
            errors.push(error);
        }
    }
}

/// Validates the configuration source in the spec. Dynamic kubelet configuration is removed, but the field is still
/// validated.
///
/// Upstream: core.validateNodeConfigSourceSpec, core.validateConfigMapNodeConfigSourceSpec
fn validate_node_config_source_spec(source: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_node_config_source(source, errors, |config_map, errors| {
        for name in ["uid", "resourceVersion"] {
            if !config_map.get(name).is_empty() {
                errors.push(config_map.get(name).forbidden(format!("{name} must not be set in spec")));
            }
        }
    });
}

/// Validates the assigned, active and last known good configuration in the status.
///
/// Upstream: core.validateNodeConfigStatus, core.validateNodeConfigSourceStatus
/// Upstream: core.validateConfigMapNodeConfigSourceStatus
fn validate_node_config_status(config: &FieldValue<'_>, errors: &mut ErrorList) {
    for member in ["assigned", "active", "lastKnownGood"] {
        validate_node_config_source(&config.get(member), errors, |config_map, errors| {
            for name in ["uid", "resourceVersion"] {
                if config_map.get(name).is_empty() {
                    errors.push(config_map.get(name).required(""));
                }
            }
        });
    }
}

/// Upstream: core.validateConfigMapNodeConfigSource
fn validate_node_config_source(
    source: &FieldValue<'_>,
    errors: &mut ErrorList,
    validate_version: impl Fn(&FieldValue<'_>, &mut ErrorList),
) {
    if !source.is_set() {
        return;
    }
    let config_map = source.get("configMap");
    if !config_map.is_set() {
        errors.push(source.invalid("exactly one reference subfield must be non-nil"));
        return;
    }

    validate_version(&config_map, errors);
    required_name(&config_map.get("namespace"), names::dns1123_label, errors);
    required_name(&config_map.get("name"), names::dns1123_subdomain, errors);
    required_name(&config_map.get("kubeletConfigKey"), names::config_map_key, errors);
}

/// `declaredFeatures` of a node: sorted, unique names like `MyFeature/mySubFeature`.
///
/// Upstream: core.validateNodeDeclaredFeatures
fn validate_node_declared_features(features: &FieldValue<'_>, errors: &mut ErrorList) {
    for (index, feature) in features.items().enumerate() {
        // An item is compared with the previous one after that was validated itself.
        if index > 0 {
            validate_order(features.item(index - 1).text(), &feature, errors);
        }
        validate_node_declared_feature_name(&feature, errors);
    }
}

fn validate_order(previous: &str, feature: &FieldValue<'_>, errors: &mut ErrorList) {
    if previous == feature.text() {
        errors.push(feature.duplicate());
    } else if previous > feature.text() {
        errors.push(feature.invalid("list must be sorted alphabetically"));
    }
}

fn validate_node_declared_feature_name(feature: &FieldValue<'_>, errors: &mut ErrorList) {
    let text = feature.text();
    let rule = if text.len() > SUBDOMAIN_MAX {
        format!("must be no more than {SUBDOMAIN_MAX} characters")
    } else if !is_feature_name(text) {
        "must start with an UpperCamelCase segment, with subsequent segments separated by '/' (e.g., MyFeature or MyFeature/mySubFeature), and contain only alphanumeric characters and slashes".to_owned()
    } else {
        return;
    };
    errors.push(feature.invalid(format!("invalid feature name {}: {rule}", go_quote(text))));
}

fn is_feature_name(text: &str) -> bool {
    let is_segment = |segment: &str| {
        segment.starts_with(|c: char| c.is_ascii_alphabetic())
            && segment.bytes().all(|byte| byte.is_ascii_alphanumeric())
    };
    text.starts_with(|c: char| c.is_ascii_uppercase()) && text.split('/').all(is_segment)
}
