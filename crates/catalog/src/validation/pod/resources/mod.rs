//! Resource requests and limits of containers and pods.

mod claims;
mod names;
mod whole;

pub(super) use claims::Claims;
pub(in crate::validation) use names::{
    container_resource_name, is_extended, is_huge_page, is_native, may_be_overcommitted, resource_name,
};
pub(super) use whole::pod_resources;

use super::PodOptions;
use super::steps::each_container;
use names::is_integer;
use pintle_meta::Quantity;
use pintle_schema::validation::{ErrorList, FieldValue, non_negative_quantity, quantity};

/// Rule for resource names; errors name the path of the value.
type NameRule = fn(&str, &FieldValue<'_>, &mut ErrorList);

/// Requests and limits of a container, and its resource claims.
///
/// Upstream: core.ValidateContainerResourceRequirements
pub(super) fn container_resources(
    resources: &FieldValue<'_>,
    known: &Claims<'_>,
    claims: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    if !resources.is_empty() {
        requirements(resources, container_resource_name, options, errors);
        claims::used(&resources.get("claims"), known, claims, errors);
    }
}

/// Pod overhead.
///
/// Upstream: core.validateOverhead
pub(in crate::validation) fn overhead(
    overhead: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    // kube-apiserver reports the path with `limits`.
    let limits = overhead.error_path("limits");
    let mut kinds = Kinds::default();
    amounts(&overhead.reported_at(&limits), container_resource_name, options, &mut kinds, errors);
    kinds.check(overhead, errors);
}

/// Amount that is not negative, and an integer for countable resources.
///
/// Upstream: core.ValidateResourceQuantityValue
pub(in crate::validation) fn resource_quantity(name: &str, amount: &FieldValue<'_>, errors: &mut ErrorList) {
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

/// Resources that were requested.
#[derive(Default)]
struct Kinds {
    compute: bool,
    huge_pages: bool,
}

impl Kinds {
    /// Huge pages need cpu or memory.
    fn check(&self, resources: &FieldValue<'_>, errors: &mut ErrorList) {
        if self.huge_pages && !self.compute {
            errors.push(resources.forbidden("HugePages require cpu or memory"));
        }
    }
}

/// Upstream: core.validateResourceRequirements
fn requirements(
    resources: &FieldValue<'_>,
    rule: NameRule,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let limits = resources.get("limits");
    let requests = resources.get("requests");
    let mut kinds = Kinds::default();
    amounts(&limits, rule, options, &mut kinds, errors);
    for (name, request) in requests.entries() {
        amount(name, &request, rule, errors);
        within_limit(name, &request, &limits, &requests, errors);
        kind(name, &request, options, &mut kinds, errors);
    }
    kinds.check(resources, errors);
}

fn amounts(
    list: &FieldValue<'_>,
    rule: NameRule,
    options: &PodOptions<'_>,
    kinds: &mut Kinds,
    errors: &mut ErrorList,
) {
    for (name, field) in list.entries() {
        amount(name, &field, rule, errors);
        kind(name, &field, options, kinds, errors);
    }
}

fn amount(name: &str, field: &FieldValue<'_>, rule: NameRule, errors: &mut ErrorList) {
    rule(name, field, errors);
    resource_quantity(name, field, errors);
}

fn kind(
    name: &str,
    field: &FieldValue<'_>,
    options: &PodOptions<'_>,
    kinds: &mut Kinds,
    errors: &mut ErrorList,
) {
    kinds.compute |= matches!(name, "cpu" | "memory");
    if is_huge_page(name) {
        kinds.huge_pages = true;
        let amount = quantity(field);
        if !is_whole_pages(name, &amount) && !options.had(has_broken_pages) {
            let detail = format!("{amount} is not positive integer multiple of {name}");
            errors.push(field.invalid(detail));
        }
    }
}

fn is_whole_pages(name: &str, amount: &Quantity) -> bool {
    let size = Quantity::parse(names::page_size(name)).unwrap_or_default();
    size.sign() > 0 && !has_fraction(&size) && amount.value() % size.value() == 0
}

/// Whether the old spec has a quantity that is not a multiple of the page size, which older releases accepted.
fn has_broken_pages(spec: &FieldValue<'_>) -> bool {
    let is_broken = |list: FieldValue<'_>| {
        list.entries().any(|(name, amount)| is_huge_page(name) && !is_whole_pages(name, &quantity(&amount)))
    };
    let mut broken = is_broken(spec.get("overhead"));
    each_container(spec, |container| {
        broken |=
            is_broken(container.get("resources.limits")) || is_broken(container.get("resources.requests"));
    });
    broken
}

/// A request is at most the limit. For resources that cannot be overcommitted they are equal.
fn within_limit(
    name: &str,
    request: &FieldValue<'_>,
    limits: &FieldValue<'_>,
    requests: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let limit = limits.key(name);
    if !limit.is_set() {
        if !may_be_overcommitted(name) {
            errors.push(limits.required("Limit must be set for non overcommitable resources"));
        }
        return;
    }
    if limit.value() == request.value() {
        return;
    }
    let limit = quantity(&limit);
    let amount = quantity(request);
    let field = request.reported_at(requests);
    if amount != limit && !may_be_overcommitted(name) {
        errors.push(field.invalid(format!("must be equal to {name} limit of {limit}")));
    } else if amount > limit {
        errors.push(field.invalid(format!("must be less than or equal to {name} limit of {limit}")));
    }
}
