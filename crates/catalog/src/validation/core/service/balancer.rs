//! Load balancer fields of services.

use super::ty;
use crate::feature_gates::FeatureGates;
use crate::validation::addresses::{legacy_cidr, legacy_ip};
use pintle_meta::net::parse_ip;
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Annotation that `loadBalancerSourceRanges` replaced.
const SOURCE_RANGES: &str = "service.beta.kubernetes.io/load-balancer-source-ranges";
const ONLY_BALANCED: &str = "may only be used when `type` is 'LoadBalancer'";

/// CIDRs of clients that can reach the load balancer. They may have spaces around them.
pub(super) fn source_ranges(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let trimmed = |value: &Value| Value::from(value.as_str().unwrap_or_default().trim());
    let ranges = object.get("spec.loadBalancerSourceRanges");
    let reported = object.error_path("spec.LoadBalancerSourceRanges");
    if !ranges.is_empty() {
        if ty(object) != "LoadBalancer" {
            errors.push(reported.forbidden(ONLY_BALANCED));
        }
        let before = old.map(|old| old.get("spec.loadBalancerSourceRanges"));
        let kept = before.iter().flat_map(FieldValue::list).filter_map(Value::as_str);
        let kept = Lookup::of(kept.map(str::trim));
        for (index, range) in ranges.list().iter().enumerate() {
            legacy_cidr(&reported.item(index).with_value(&trimmed(range)), &kept, gates, errors);
        }
        return;
    }
    let annotations = object.get("metadata.annotations");
    let annotation = annotations.key(SOURCE_RANGES);
    if !annotation.is_set() {
        return;
    }
    if ty(object) != "LoadBalancer" {
        errors.push(annotation.forbidden(ONLY_BALANCED));
    }
    let is_kept =
        |old: &FieldValue<'_>| old.get("metadata.annotations").key(SOURCE_RANGES).text() == annotation.text();
    if !old.is_some_and(is_kept) && !annotation.text().trim().is_empty() {
        for range in annotation.text().split(',') {
            legacy_cidr(&annotation.with_value(&range.trim().into()), &Lookup::new(), gates, errors);
        }
    }
}

/// `allocateLoadBalancerNodePorts`.
pub(super) fn allocates_ports(object: &FieldValue<'_>, errors: &mut ErrorList) {
    let allocates = object.get("spec.allocateLoadBalancerNodePorts");
    match (ty(object) == "LoadBalancer", allocates.is_set()) {
        (false, true) => errors.push(allocates.forbidden(ONLY_BALANCED)),
        (true, false) => errors.push(object.error_path("allocateLoadBalancerNodePorts").required("")),
        _ => {}
    }
}

/// `loadBalancerClass`.
///
/// Upstream: core.validateLoadBalancerClassField
pub(super) fn class(object: &FieldValue<'_>, errors: &mut ErrorList) {
    let class = object.get("spec.loadBalancerClass");
    if !class.is_set() {
        return;
    }
    if ty(object) == "LoadBalancer" {
        errors.extend(class.each_invalid(names::qualified_name(class.text())));
    } else {
        errors.push(class.forbidden(ONLY_BALANCED));
    }
}

/// Addresses of the load balancer.
///
/// Upstream: core.ValidateLoadBalancerStatus
pub(super) fn status(
    object: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let ingress = object.get("status.loadBalancer.ingress");
    let before = old.get("status.loadBalancer.ingress");
    if ty(object) != "LoadBalancer" && !ingress.is_empty() {
        return errors.push(ingress.forbidden("may only be used when `spec.type` is 'LoadBalancer'"));
    }
    for point in ingress.items() {
        let ip = point.get("ip");
        let mode = point.get("ipMode");
        let has_ip = !ip.text().is_empty();
        let had = |ip: &str| before.list().iter().any(|before| before.text_at(&["ip"]) == ip);
        // The old addresses matter only if this one is invalid.
        if has_ip && !names::legacy_ip_address(ip.text()).is_empty() && !had(ip.text()) {
            legacy_ip(&ip, &Lookup::new(), gates, errors);
        }
        match (mode.is_set(), has_ip) {
            (false, true) => errors.push(mode.required("must be specified when `ip` is set")),
            (true, false) => errors.push(mode.forbidden("may not be specified when `ip` is not set")),
            (true, true) if !matches!(mode.text(), "Proxy" | "VIP") => {
                errors.push(mode.not_supported(&["Proxy", "VIP"]));
            }
            _ => {}
        }
        hostname(&point.get("hostname"), errors);
    }
}

fn hostname(hostname: &FieldValue<'_>, errors: &mut ErrorList) {
    if hostname.text().is_empty() {
        return;
    }
    errors.extend(hostname.each_invalid(names::dns1123_subdomain(hostname.text())));
    if parse_ip(hostname.text()).is_some() {
        errors.push(hostname.invalid("must be a DNS name, not an IP address"));
    }
}
