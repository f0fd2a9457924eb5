//! Resource requests and limits of containers and pods.

mod claims;
mod names;
mod whole;

pub(super) use claims::Claims;
pub(in crate::validation) use names::{
    is_extended, is_huge_page, is_native, is_overcommit_allowed, validate_container_resource_name,
    validate_resource_name,
};
pub(super) use whole::validate_pod_resources;

use super::PodOptions;
use super::steps::visit_containers;
use names::is_integer;
use pintle_meta::Quantity;
use pintle_schema::validation::{ErrorList, FieldValue, non_negative_quantity, quantity};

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
        claims::validate_resource_claim_names(&resources.get("claims"), pod_claim_names, pod_claims, errors);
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
