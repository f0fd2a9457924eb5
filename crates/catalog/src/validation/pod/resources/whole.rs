//! Pod-level resources: at least the sum of those of the containers.

use super::claims::{self, Claims};
use super::names::{is_huge_page, pod_resource_name};
use super::requirements;
use crate::amounts::effective;
use crate::feature_gates::Gate;
use crate::validation::pod::PodOptions;
use pintle_meta::Quantity;
use pintle_schema::validation::{ErrorList, FieldValue, quantity};

/// `resources` of a pod spec, if set.
///
/// Upstream: core.validatePodResources, core.validatePodResourceRequirements
pub(in crate::validation::pod) fn pod_resources(
    spec: &FieldValue<'_>,
    known: &Claims<'_>,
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
    let own_claims = resources.get("claims");
    if own_claims.is_set() {
        errors.push(own_claims.forbidden("claims may not be set for Resources at pod-level"));
    }
    requirements(&resources, pod_resource_name, options, errors);
    claims::used(&own_claims, known, &spec.get("resourceClaims"), errors);
    consistent(spec, &resources, errors);
}

/// Upstream: core.validatePodResourceConsistency
fn consistent(spec: &FieldValue<'_>, resources: &FieldValue<'_>, errors: &mut ErrorList) {
    let requests = resources.get("requests");
    let limits = resources.get("limits");
    at_least(&requests, "requests", spec, |_| true, errors);
    at_least(&limits, "limits", spec, is_huge_page, errors);
    // kube-apiserver reports paths below `resources.containers`.
    let containers = resources.error_path("containers");
    for (index, container) in spec.get("containers").items().enumerate() {
        let all = container.get("resources.limits");
        let misplaced = containers.item(index);
        for (name, limit) in all.entries() {
            let own = quantity(&limit);
            let whole = limits.key(name);
            if whole.is_set() && own > quantity(&whole) {
                let detail = format!("must be less than or equal to pod limits of {}", quantity(&whole));
                let field = misplaced.key(name);
                errors.push(limit.reported_at(&field.get("limits")).invalid(detail));
            }
        }
    }
}

/// For the resources that `counts` selects, the pod has at least the sum of its containers.
fn at_least(
    whole: &FieldValue<'_>,
    list: &str,
    spec: &FieldValue<'_>,
    counts: fn(&str) -> bool,
    errors: &mut ErrorList,
) {
    if whole.is_empty() {
        return;
    }
    for (name, sum) in effective(spec.value(), list).into_iter().filter(|(name, _)| counts(name)) {
        let field = whole.key(&name);
        let has: Quantity = quantity(&field);
        if field.is_set() && sum > has {
            let detail = format!("must be greater than or equal to aggregate container {list} of {sum}");
            errors.push(field.invalid(detail));
        }
    }
}
