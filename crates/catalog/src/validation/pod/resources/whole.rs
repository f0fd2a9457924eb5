//! Pod-level resources: at least the sum of those of the containers.

use super::claims::{self, Claims};
use super::names::{is_huge_page, validate_pod_resource_name};
use super::validate_resource_requirements;
use crate::amounts::effective;
use crate::feature_gates::Gate;
use crate::validation::pod::PodOptions;
use pintle_meta::Quantity;
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

/// `resources` of a pod spec, if set.
///
/// Upstream: core.validatePodResources, core.validatePodResourceRequirements
pub(in crate::validation::pod) fn validate_pod_resources(
    spec: &FieldValue<'_>,
    pod_claim_names: &Claims<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let resources = spec.get("resources");
    if !resources.is_set() || !options.gates.is_enabled(Gate::PodLevelResources) {
        return;
    }
    if spec.get("os.name").text() == "windows" {
        errors.push(resources.forbidden("may not be set for a windows pod"));
        return;
    }

    let resource_claims = resources.get("claims");
    if resource_claims.is_set() {
        errors.push(resource_claims.forbidden("claims may not be set for Resources at pod-level"));
    }

    validate_resource_requirements(&resources, validate_pod_resource_name, options, errors);
    let pod_claims = spec.get("resourceClaims");
    claims::validate_resource_claim_names(&resource_claims, pod_claim_names, &pod_claims, errors);
    validate_pod_resource_consistency(spec, &resources, errors);
}

/// Upstream: core.validatePodResourceConsistency
fn validate_pod_resource_consistency(
    spec: &FieldValue<'_>,
    resources: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let requests = resources.get("requests");
    let limits = resources.get("limits");
    validate_covers_containers(&requests, "requests", spec, |_| true, errors);
    validate_covers_containers(&limits, "limits", spec, is_huge_page, errors);

    // kube-apiserver reports paths below `resources.containers`.
    let containers = resources.error_path("containers");
    for (index, container) in spec.get("containers").items().enumerate() {
        let container_limits = container.get("resources.limits");
        let error_path = containers.item(index);
        for (name, limit) in container_limits.entries() {
            let container_limit = quantity(&limit);
            let pod_limit = limits.key(name);
            if pod_limit.is_set() && container_limit > quantity(&pod_limit) {
                let detail = format!("must be less than or equal to pod limits of {}", quantity(&pod_limit));
                let field = error_path.key(name);
                errors.push(limit.reported_at(&field.get("limits")).invalid(detail));
            }
        }
    }
}

/// For the resources that `is_checked` selects, the pod has at least the sum of its containers.
fn validate_covers_containers(
    pod_amounts: &FieldValue<'_>,
    list: &str,
    spec: &FieldValue<'_>,
    is_checked: fn(&str) -> bool,
    errors: &mut ErrorList,
) {
    if pod_amounts.is_empty() {
        return;
    }

    for (name, sum) in effective(spec.value(), list).into_iter().filter(|(name, _)| is_checked(name)) {
        let field = pod_amounts.key(&name);
        let pod_amount: Quantity = quantity(&field);
        if field.is_set() && sum > pod_amount {
            let detail = format!("must be greater than or equal to aggregate container {list} of {sum}");
            errors.push(field.invalid(detail));
        }
    }
}
