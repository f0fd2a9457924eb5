//! Resource requests and limits of containers and pods.

mod names;

pub(in crate::validation) use names::{
    is_extended, is_huge_page, is_native, is_overcommit_allowed, validate_container_resource_name,
    validate_resource_name,
};

use super::PodOptions;
use super::steps::visit_containers;
use crate::amounts::effective;
use crate::feature_gates::Gate;
use crate::validation::field_rules::matches_rule;
use crate::validation::pod::steps::REPEATED_MAX;
use names::{is_integer, validate_pod_resource_name};
use pintle_meta::names::dns1123_label;
use pintle_meta::{FieldError, Quantity};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, non_negative_quantity, quantity};
use std::collections::HashMap;

/// Rule for resource names; errors name the path of the value.
type NameRule = fn(&str, &FieldValue<'_>, &mut ErrorList);

/// Requests and limits of a container, and its resource claims.
///
/// Upstream: core.ValidateContainerResourceRequirements
pub(super) fn validate_container_resource_requirements(
    resources: &FieldValue<'_>,
    pod_claim_names: &Claims<'_>,
    pod_claims: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    if !resources.is_empty() {
        validate_resource_requirements(resources, validate_container_resource_name, options, errors);
        validate_resource_claim_names(&resources.get("claims"), pod_claim_names, pod_claims, errors);
    }
}

/// Pod overhead.
///
/// Upstream: core.validateOverhead
pub(in crate::validation) fn validate_overhead(
    overhead: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    // kube-apiserver reports the path with `limits`.
    let error_path = overhead.error_path("limits");
    let limits = overhead.reported_at(&error_path);

    let mut kinds = Kinds::default();
    validate_resource_list(&limits, validate_container_resource_name, options, &mut kinds, errors);
    kinds.check(overhead, errors);
}

/// Amount that is not negative, and an integer for countable resources.
///
/// Upstream: core.ValidateResourceQuantityValue
pub(in crate::validation) fn validate_resource_quantity_value(
    name: &str,
    amount: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    non_negative_quantity(amount, errors);
    if !matches!(name, "cpu" | "memory") && is_integer(name) && has_fraction(&quantity(amount)) {
        errors.push(amount.invalid("must be an integer"));
    }
}

/// Whether the amount has a fraction. Amounts whose thousandths overflow count as integers, as in kube-apiserver.
fn has_fraction(amount: &Quantity) -> bool {
    let thousandths = amount.milli_value();
    !matches!(thousandths, i64::MIN | i64::MAX) && thousandths % 1000 != 0
}

/// Kinds of resources that the requests and limits contain.
#[derive(Default)]
struct Kinds {
    cpu_or_memory: bool,
    huge_pages: bool,
}

impl Kinds {
    /// Huge pages need cpu or memory.
    fn check(&self, resources: &FieldValue<'_>, errors: &mut ErrorList) {
        if self.huge_pages && !self.cpu_or_memory {
            errors.push(resources.forbidden("HugePages require cpu or memory"));
        }
    }
}

/// Upstream: core.validateResourceRequirements
fn validate_resource_requirements(
    resources: &FieldValue<'_>,
    validate_name: NameRule,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let limits = resources.get("limits");
    let requests = resources.get("requests");
    let mut kinds = Kinds::default();

    validate_resource_list(&limits, validate_name, options, &mut kinds, errors);
    for (name, request) in requests.entries() {
        validate_name_and_quantity(name, &request, validate_name, errors);
        validate_request_within_limit(name, &request, &limits, &requests, errors);
        check_resource_kind(name, &request, options, &mut kinds, errors);
    }

    kinds.check(resources, errors);
}

fn validate_resource_list(
    list: &FieldValue<'_>,
    validate_name: NameRule,
    options: &PodOptions<'_>,
    kinds: &mut Kinds,
    errors: &mut ErrorList,
) {
    for (name, field) in list.entries() {
        validate_name_and_quantity(name, &field, validate_name, errors);
        check_resource_kind(name, &field, options, kinds, errors);
    }
}

fn validate_name_and_quantity(
    name: &str,
    field: &FieldValue<'_>,
    validate_name: NameRule,
    errors: &mut ErrorList,
) {
    validate_name(name, field, errors);
    validate_resource_quantity_value(name, field, errors);
}

/// Records the kind of the resource in `kinds`. Huge pages must be a multiple of their size.
fn check_resource_kind(
    name: &str,
    field: &FieldValue<'_>,
    options: &PodOptions<'_>,
    kinds: &mut Kinds,
    errors: &mut ErrorList,
) {
    kinds.cpu_or_memory |= matches!(name, "cpu" | "memory");

    if is_huge_page(name) {
        kinds.huge_pages = true;
        let amount = quantity(field);
        if !is_multiple_of_page_size(name, &amount) && !options.old_matches(has_indivisible_huge_pages) {
            let detail = format!("{amount} is not positive integer multiple of {name}");
            errors.push(field.invalid(detail));
        }
    }
}

fn is_multiple_of_page_size(name: &str, amount: &Quantity) -> bool {
    let size = Quantity::parse(names::page_size(name)).unwrap_or_default();
    size.sign() > 0 && !has_fraction(&size) && amount.value() % size.value() == 0
}

/// Whether the old spec has a quantity that is not a multiple of the page size, which older releases accepted.
fn has_indivisible_huge_pages(spec: &FieldValue<'_>) -> bool {
    let has_indivisible = |list: FieldValue<'_>| {
        list.entries()
            .any(|(name, amount)| is_huge_page(name) && !is_multiple_of_page_size(name, &quantity(&amount)))
    };

    let mut found = has_indivisible(spec.get("overhead"));
    visit_containers(spec, |container| {
        found |= has_indivisible(container.get("resources.limits"))
            || has_indivisible(container.get("resources.requests"));
    });
    found
}

/// A request is at most the limit. For resources that cannot be overcommitted they are equal.
fn validate_request_within_limit(
    name: &str,
    request: &FieldValue<'_>,
    limits: &FieldValue<'_>,
    requests: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let limit = limits.key(name);
    if !limit.is_set() {
        if !is_overcommit_allowed(name) {
            errors.push(limits.required("Limit must be set for non overcommitable resources"));
        }
        return;
    }
    if limit.value() == request.value() {
        return;
    }

    let limit = quantity(&limit);
    let amount = quantity(request);
    // kube-apiserver reports the map of requests, not the entry.
    let field = request.reported_at(requests);
    if amount != limit && !is_overcommit_allowed(name) {
        errors.push(field.invalid(format!("must be equal to {name} limit of {limit}")));
    } else if amount > limit {
        errors.push(field.invalid(format!("must be less than or equal to {name} limit of {limit}")));
    }
}

/// `resources` of a pod spec, if set. They are at least the sum of those of the containers.
///
/// Upstream: core.validatePodResources, core.validatePodResourceRequirements
pub(super) fn validate_pod_resources(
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
    validate_resource_claim_names(&resource_claims, pod_claim_names, &pod_claims, errors);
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

/// Resource claims of a pod by name.
pub(super) type Claims<'a> = Lookup<&'a str>;

/// Claims in `pod_claim_names`, each used once: as a whole or by single requests.
///
/// Upstream: core.validateResourceClaimNames
fn validate_resource_claim_names(
    claims: &FieldValue<'_>,
    pod_claim_names: &Claims<'_>,
    pod_claims: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if claims.is_empty() {
        return;
    }

    let mut whole_claims = Lookup::new();
    let mut requests = Lookup::new();
    let mut request_counts: HashMap<&str, usize> = HashMap::new();
    for (claim, value) in claims.items().zip(claims.list()) {
        let name = value.text_at(&["name"]);
        let request = value.text_at(&["request"]);
        let duplicate = |key: &str| claim.with_value(&key.into()).duplicate();

        if name.is_empty() {
            errors.push(claim.required(""));
            continue;
        }

        if whole_claims.has(name) {
            errors.push(duplicate(name));
        } else if request.is_empty() {
            // kube-apiserver reports one error for each request that was used before.
            let request_count = request_counts.get(name).copied().unwrap_or_default();
            errors.extend(std::iter::repeat_with(|| duplicate(name)).take(request_count));
            whole_claims.add(name);
        } else {
            matches_rule(&claim.get("request"), dns1123_label, errors);
            if requests.add((name, request)) {
                *request_counts.entry(name).or_default() += 1;
            } else {
                errors.push(duplicate(&format!("{name}/{request}")));
            }
        }

        if !pod_claim_names.has(name) {
            report_unknown_claim(&claim.with_value(&name.into()), pod_claims, errors);
        }
    }
}

fn report_unknown_claim(claim: &FieldValue<'_>, pod_claims: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut detail = "must be one of the names in pod.spec.resourceClaims".to_owned();
    // With very many errors the list of names would make the response too long.
    if errors.len() < 10 * REPEATED_MAX {
        let mut names: Vec<&str> = pod_claims.list().iter().map(|claim| claim.text_at(&["name"])).collect();
        names.retain(|name| !name.is_empty());
        names.sort_unstable();
        names.dedup();
        match names.as_slice() {
            [] => detail.push_str(" which is empty"),
            names => detail.extend([": ", &names.join(", ")]),
        }
    }
    errors.push(FieldError { detail, ..claim.not_found() });
}
