//! Metrics of an autoscaler: a type, its source, and the target value.

use super::{VersionRule, validate_object_reference, validate_path_segment};
use crate::validation::field_rules::validate_enum;
use crate::validation::pod::validate_container_resource_name;
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

const TYPES: [&str; 5] = ["ContainerResource", "External", "Object", "Pods", "Resource"];

/// Fields of the sources and their types, in the order of kube-apiserver's checks.
const SOURCES: [(&str, &str); 5] = [
    ("object", "Object"),
    ("external", "External"),
    ("pods", "Pods"),
    ("resource", "Resource"),
    ("containerResource", "ContainerResource"),
];

/// `version_rule` applies to the `apiVersion` of a described object.
///
/// Upstream: autoscaling.validateMetricSpec
pub(super) fn validate_metric_spec(
    metric: &FieldValue<'_>,
    version_rule: VersionRule,
    errors: &mut ErrorList,
) {
    let ty = metric.get("type");
    if ty.text().is_empty() {
        errors.push(ty.required("must specify a metric source type"));
    }
    validate_enum(&ty, &TYPES, errors);

    // Like kube-apiserver, validate only the first source that is set.
    let set_sources = || SOURCES.iter().filter(|(source, _)| metric.get(source).is_set());
    if let Some((first, _)) = set_sources().next() {
        validate_source(&metric.get(first), first, version_rule, errors);
    }

    match SOURCES.iter().find(|(_, source_type)| *source_type == ty.text()) {
        Some((source, _)) if !metric.get(source).is_set() => {
            let detail = "must populate information for the given metric source";
            errors.push(metric.get(source).required(detail));
        }
        Some(_) => {}
        // kube-apiserver reports it twice.
        None => errors.push(ty.not_supported(&TYPES)),
    }

    if set_sources().count() > 1 {
        for (source, _) in set_sources().filter(|(_, source_type)| *source_type != ty.text()) {
            errors.push(metric.get(source).forbidden("must populate the given metric source only"));
        }
    }
}

/// Upstream: autoscaling.validateObjectSource, autoscaling.validateExternalSource, autoscaling.validatePodsSource
/// Upstream: autoscaling.validateResourceSource, autoscaling.validateContainerResourceSource
fn validate_source(source: &FieldValue<'_>, name: &str, version_rule: VersionRule, errors: &mut ErrorList) {
    match name {
        "object" => {
            validate_object_reference(&source.get("describedObject"), version_rule, errors);
            validate_metric_identifier(source, errors);
            validate_metric_target(source, errors);
            let detail = "must set either a target value or averageValue";
            require_one_target(source, ["value", "averageValue"], detail, errors);
        }
        "external" => {
            validate_metric_identifier(source, errors);
            validate_metric_target(source, errors);
            let detail = "must set either a target value for metric or a per-pod target";
            if require_one_target(source, ["value", "averageValue"], detail, errors) {
                let detail = "may not set both a target value for metric and a per-pod target";
                errors.push(source.get("target.value").forbidden(detail));
            }
        }
        "pods" => {
            validate_metric_identifier(source, errors);
            validate_metric_target(source, errors);
            let average = source.get("target.averageValue");
            if !average.is_set() {
                errors.push(average.required("must specify a positive target averageValue"));
            }
        }
        "resource" => {
            validate_resource_name(source, errors);
            validate_resource_target(source, errors);
        }
        _ => {
            if validate_resource_name(source, errors) {
                let name = source.get("name");
                validate_container_resource_name(name.text(), &name, errors);
            }

            let container = source.get("container");
            if container.text().is_empty() {
                errors.push(container.required("must specify a container"));
            } else {
                errors.extend(container.each_invalid(names::dns1123_label(container.text())));
            }
            validate_resource_target(source, errors);
        }
    }
}

/// Upstream: autoscaling.validateMetricIdentifier
fn validate_metric_identifier(source: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_path_segment(&source.get("metric.name"), "must specify a metric name", errors);
}

/// Returns whether there is a name.
fn validate_resource_name(source: &FieldValue<'_>, errors: &mut ErrorList) -> bool {
    let name = source.get("name");
    if name.text().is_empty() {
        errors.push(name.required("must specify a resource name"));
    }
    !name.text().is_empty()
}

fn validate_resource_target(source: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_metric_target(source, errors);
    let detail = "must set either a target raw value or a target utilization";
    if require_one_target(source, ["averageValue", "averageUtilization"], detail, errors) {
        let detail = "may not set both a target raw value and a target utilization";
        errors.push(source.get("target.averageValue").forbidden(detail));
    }
}

/// Requires one of two fields of the target; the error names the second. Returns whether both are set.
fn require_one_target(
    source: &FieldValue<'_>,
    members: [&str; 2],
    detail: &str,
    errors: &mut ErrorList,
) -> bool {
    let target = source.get("target");
    let [has_first, has_second] = members.map(|member| target.get(member).is_set());
    if !has_first && !has_second {
        errors.push(target.get(members[1]).required(detail));
    }
    has_first && has_second
}

/// Upstream: autoscaling.validateMetricTarget
fn validate_metric_target(source: &FieldValue<'_>, errors: &mut ErrorList) {
    let target = source.get("target");
    let ty = target.get("type");
    let utilization = target.get("averageUtilization");

    if ty.text().is_empty() {
        errors.push(ty.required("must specify a metric target type"));
    }
    if !matches!(ty.text(), "Utilization" | "Value" | "AverageValue") {
        errors.push(ty.invalid("must be either Utilization, Value, or AverageValue"));
    }

    for amount in [target.get("value"), target.get("averageValue")] {
        if amount.is_set() && quantity(&amount).sign() != 1 {
            errors.push(amount.invalid("must be positive"));
        }
    }
    if utilization.is_set() && utilization.int() < 1 {
        errors.push(utilization.invalid("must be greater than 0"));
    }
}
