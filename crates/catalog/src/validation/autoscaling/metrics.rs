//! Metrics of an autoscaler: a type, its source, and the target value.

use super::reference::{VersionRule, path_segment, reference};
use crate::validation::pod::container_resource_name;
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

/// `described` is the rule for the `apiVersion` of a described object.
///
/// Upstream: autoscaling.validateMetricSpec
pub(super) fn metric(metric: &FieldValue<'_>, described: VersionRule, errors: &mut ErrorList) {
    let ty = metric.get("type");
    if ty.text().is_empty() {
        errors.push(ty.required("must specify a metric source type"));
    }
    let is_known = TYPES.contains(&ty.text());
    if !is_known {
        errors.push(ty.not_supported(&TYPES));
    }
    let given = || SOURCES.iter().filter(|(source, _)| metric.get(source).is_set());
    if let Some((first, _)) = given().next() {
        source(&metric.get(first), first, described, errors);
    }
    match SOURCES.iter().find(|(_, wanted)| *wanted == ty.text()) {
        Some((source, _)) if !metric.get(source).is_set() => {
            let detail = "must populate information for the given metric source";
            errors.push(metric.get(source).required(detail));
        }
        Some(_) => {}
        // kube-apiserver reports it twice.
        None => errors.push(ty.not_supported(&TYPES)),
    }
    if given().count() > 1 {
        for (source, _) in given().filter(|(_, of)| *of != ty.text()) {
            errors.push(metric.get(source).forbidden("must populate the given metric source only"));
        }
    }
}

/// Upstream: autoscaling.validateObjectSource, autoscaling.validateExternalSource, autoscaling.validatePodsSource
/// Upstream: autoscaling.validateResourceSource, autoscaling.validateContainerResourceSource
fn source(source: &FieldValue<'_>, name: &str, described: VersionRule, errors: &mut ErrorList) {
    match name {
        "object" => {
            reference(&source.get("describedObject"), described, errors);
            identifier(source, errors);
            target(source, errors);
            one_of_targets(
                source,
                ["value", "averageValue"],
                "must set either a target value or averageValue",
                errors,
            );
        }
        "external" => {
            identifier(source, errors);
            target(source, errors);
            let detail = "must set either a target value for metric or a per-pod target";
            if one_of_targets(source, ["value", "averageValue"], detail, errors) {
                let detail = "may not set both a target value for metric and a per-pod target";
                errors.push(source.get("target.value").forbidden(detail));
            }
        }
        "pods" => {
            identifier(source, errors);
            target(source, errors);
            let average = source.get("target.averageValue");
            if !average.is_set() {
                errors.push(average.required("must specify a positive target averageValue"));
            }
        }
        "resource" => {
            resource_name(source, errors);
            resource_target(source, errors);
        }
        _ => {
            if resource_name(source, errors) {
                let name = source.get("name");
                container_resource_name(name.text(), &name, errors);
            }
            let container = source.get("container");
            if container.text().is_empty() {
                errors.push(container.required("must specify a container"));
            } else {
                errors.extend(container.each_invalid(names::dns1123_label(container.text())));
            }
            resource_target(source, errors);
        }
    }
}

/// Upstream: autoscaling.validateMetricIdentifier
fn identifier(source: &FieldValue<'_>, errors: &mut ErrorList) {
    path_segment(&source.get("metric.name"), "must specify a metric name", errors);
}

/// Returns whether there is a name.
fn resource_name(source: &FieldValue<'_>, errors: &mut ErrorList) -> bool {
    let name = source.get("name");
    if name.text().is_empty() {
        errors.push(name.required("must specify a resource name"));
    }
    !name.text().is_empty()
}

fn resource_target(source: &FieldValue<'_>, errors: &mut ErrorList) {
    target(source, errors);
    let detail = "must set either a target raw value or a target utilization";
    if one_of_targets(source, ["averageValue", "averageUtilization"], detail, errors) {
        let detail = "may not set both a target raw value and a target utilization";
        errors.push(source.get("target.averageValue").forbidden(detail));
    }
}

/// Requires one of two fields of the target; the error names the second. Returns whether both are set.
fn one_of_targets(source: &FieldValue<'_>, members: [&str; 2], detail: &str, errors: &mut ErrorList) -> bool {
    let target = source.get("target");
    let [one, other] = members.map(|member| target.get(member).is_set());
    if !one && !other {
        errors.push(target.get(members[1]).required(detail));
    }
    one && other
}

/// Upstream: autoscaling.validateMetricTarget
fn target(source: &FieldValue<'_>, errors: &mut ErrorList) {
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
