//! Load balancer fields of services.

use super::service_type;
use crate::feature_gates::FeatureGates;
use crate::validation::addresses::{validate_legacy_cidr, validate_legacy_ip};
use pintle_meta::net::parse_ip;
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Annotation that `loadBalancerSourceRanges` replaced.
const SOURCE_RANGES: &str = "service.beta.kubernetes.io/load-balancer-source-ranges";
const ONLY_LOAD_BALANCER: &str = "may only be used when `type` is 'LoadBalancer'";

/// CIDRs of clients that can reach the load balancer. They may have spaces around them.
pub(super) fn validate_source_ranges(
    service: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let trimmed = |value: &Value| Value::from(value.as_str().unwrap_or_default().trim());
    let ranges = service.get("spec.loadBalancerSourceRanges");
    let error_path = service.error_path("spec.LoadBalancerSourceRanges");

    if !ranges.is_empty() {
        if service_type(service) != "LoadBalancer" {
            errors.push(error_path.forbidden(ONLY_LOAD_BALANCER));
        }

        let old_ranges = old.map(|old| old.get("spec.loadBalancerSourceRanges"));
        let valid_old_cidrs = old_ranges.iter().flat_map(FieldValue::list).filter_map(Value::as_str);
        let valid_old_cidrs = Lookup::of(valid_old_cidrs.map(str::trim));
        for (index, range) in ranges.list().iter().enumerate() {
            validate_legacy_cidr(
                &error_path.item(index).with_value(&trimmed(range)),
                &valid_old_cidrs,
                gates,
                errors,
            );
        }
        return;
    }

    // The annotation counts only if the field is empty.
    let annotations = service.get("metadata.annotations");
    let annotation = annotations.key(SOURCE_RANGES);
    if !annotation.is_set() {
        return;
    }

    if service_type(service) != "LoadBalancer" {
        errors.push(annotation.forbidden(ONLY_LOAD_BALANCER));
    }

    let is_unchanged =
        |old: &FieldValue<'_>| old.get("metadata.annotations").key(SOURCE_RANGES).text() == annotation.text();
    if !old.is_some_and(is_unchanged) && !annotation.text().trim().is_empty() {
        for range in annotation.text().split(',') {
            validate_legacy_cidr(&annotation.with_value(&range.trim().into()), &Lookup::new(), gates, errors);
        }
    }
}

/// `allocateLoadBalancerNodePorts`.
pub(super) fn validate_allocate_node_ports(service: &FieldValue<'_>, errors: &mut ErrorList) {
    let allocate_node_ports = service.get("spec.allocateLoadBalancerNodePorts");
    let is_load_balancer = service_type(service) == "LoadBalancer";
    if !is_load_balancer && allocate_node_ports.is_set() {
        errors.push(allocate_node_ports.forbidden(ONLY_LOAD_BALANCER));
    } else if is_load_balancer && !allocate_node_ports.is_set() {
        errors.push(service.error_path("allocateLoadBalancerNodePorts").required(""));
    }
}

/// `loadBalancerClass`.
///
/// Upstream: core.validateLoadBalancerClassField
pub(super) fn validate_load_balancer_class_field(service: &FieldValue<'_>, errors: &mut ErrorList) {
    let class = service.get("spec.loadBalancerClass");
    if !class.is_set() {
        return;
    }

    if service_type(service) == "LoadBalancer" {
        errors.extend(class.each_invalid(names::qualified_name(class.text())));
    } else {
        errors.push(class.forbidden(ONLY_LOAD_BALANCER));
    }
}

/// Addresses of the load balancer.
///
/// Upstream: core.ValidateLoadBalancerStatus
pub(super) fn validate_load_balancer_status(
    service: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let ingress = service.get("status.loadBalancer.ingress");
    let old_ingress = old.get("status.loadBalancer.ingress");
    if service_type(service) != "LoadBalancer" && !ingress.is_empty() {
        errors.push(ingress.forbidden("may only be used when `spec.type` is 'LoadBalancer'"));
        return;
    }

    for ingress_point in ingress.items() {
        let ip = ingress_point.get("ip");
        let ip_mode = ingress_point.get("ipMode");
        let has_ip = !ip.text().is_empty();

        let is_old_ip = |ip: &str| old_ingress.list().iter().any(|old| old.text_at(&["ip"]) == ip);
        // The old addresses matter only if this one is invalid.
        if has_ip && !names::legacy_ip_address(ip.text()).is_empty() && !is_old_ip(ip.text()) {
            validate_legacy_ip(&ip, &Lookup::new(), gates, errors);
        }

        match (ip_mode.is_set(), has_ip) {
            (false, true) => errors.push(ip_mode.required("must be specified when `ip` is set")),
            (true, false) => errors.push(ip_mode.forbidden("may not be specified when `ip` is not set")),
            (true, true) if !matches!(ip_mode.text(), "Proxy" | "VIP") => {
                errors.push(ip_mode.not_supported(&["Proxy", "VIP"]));
            }
            _ => {}
        }

        validate_hostname(&ingress_point.get("hostname"), errors);
    }
}

fn validate_hostname(hostname: &FieldValue<'_>, errors: &mut ErrorList) {
    if hostname.text().is_empty() {
        return;
    }

    errors.extend(hostname.each_invalid(names::dns1123_subdomain(hostname.text())));
    if parse_ip(hostname.text()).is_some() {
        errors.push(hostname.invalid("must be a DNS name, not an IP address"));
    }
}
