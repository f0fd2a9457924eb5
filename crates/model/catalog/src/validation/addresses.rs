//! IP addresses and CIDRs in fields that are older than their strict validation, and addresses of endpoints.

use crate::feature_gates::{FeatureGates, Gate};
use pintle_meta::names;
use pintle_meta::net::{Cidr, is_link_local, is_link_local_multicast, parse_ip};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};
use std::net::IpAddr;

/// IP address by the rules of [`legacy_ip_errors`]. The addresses of the old object, `valid_old_ips`, are always valid.
/// Returns whether this one is.
///
/// Upstream: core.IsValidIPForLegacyField
pub(in crate::validation) fn validate_legacy_ip(
    address: &FieldValue<'_>,
    valid_old_ips: &Lookup<&str>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) -> bool {
    report_unless_ratcheted(address, legacy_ip_errors(address.text(), gates), valid_old_ips, errors)
}

/// CIDR by the rules of [`validate_legacy_ip`].
///
/// Upstream: core.IsValidCIDRForLegacyField
pub(in crate::validation) fn validate_legacy_cidr(
    cidr: &FieldValue<'_>,
    valid_old_cidrs: &Lookup<&str>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) -> bool {
    report_unless_ratcheted(cidr, legacy_cidr_errors(cidr.text(), gates), valid_old_cidrs, errors)
}

/// Errors of an IP address that need not be canonical. Leading zeros and IPv4-mapped IPv6 are ambiguous, and only valid
/// without the gate.
pub(in crate::validation) fn legacy_ip_errors(text: &str, gates: FeatureGates) -> Vec<String> {
    if !gates.is_enabled(Gate::StrictIPCIDRValidation) && parse_ip(text).is_some() {
        return Vec::new();
    }
    names::legacy_ip_address(text)
}

/// [`legacy_ip_errors`] for a CIDR. Without the gate it may also have bits set beyond its prefix.
pub(in crate::validation) fn legacy_cidr_errors(text: &str, gates: FeatureGates) -> Vec<String> {
    if !gates.is_enabled(Gate::StrictIPCIDRValidation) && Cidr::parse(text).is_some() {
        return Vec::new();
    }
    names::legacy_cidr(text)
}

fn report_unless_ratcheted(
    field: &FieldValue<'_>,
    messages: Vec<String>,
    valid_old_values: &Lookup<&str>,
    errors: &mut ErrorList,
) -> bool {
    let is_valid = messages.is_empty() || valid_old_values.has(field.text());
    if !is_valid {
        errors.extend(field.each_invalid(messages));
    }
    is_valid
}

/// Warning about an IP address that is not in canonical form.
pub(in crate::validation) fn ip_warning(address: &FieldValue<'_>) -> Option<String> {
    let is_canonical = names::ip_address(address.text()).is_empty();
    if is_canonical { None } else { names::ip_address_warning(&address.path(), address.text()) }
}

/// [`ip_warning`] for the addresses of the load balancer in the status of a Service or an Ingress.
pub(in crate::validation) fn load_balancer_warnings(object: &FieldValue<'_>) -> Vec<String> {
    let ingresses = object.get("status.loadBalancer.ingress");
    // kube-apiserver reports the item, not its `ip`.
    ingresses.items().filter_map(|ingress| ip_warning(&ingress.with_value(&ingress.value()["ip"]))).collect()
}

/// Warnings about a CIDR that is not in canonical form.
pub(in crate::validation) fn cidr_warnings(cidr: &FieldValue<'_>) -> Vec<String> {
    let is_canonical = names::cidr(cidr.text()).is_empty();
    if is_canonical { Vec::new() } else { names::cidr_warnings(&cidr.path(), cidr.text()) }
}

/// IP address of an endpoint: not unspecified, loopback or link-local.
///
/// Upstream: core.ValidateEndpointIP
pub(in crate::validation) fn validate_endpoint_ip(address: &FieldValue<'_>, errors: &mut ErrorList) {
    let text = address.text();
    let Some(ip) = parse_ip(text).map(|ip| ip.to_canonical()) else {
        errors.push(address.invalid("must be a valid IP address"));
        return;
    };

    if ip.is_unspecified() {
        errors.push(address.invalid(format!("may not be unspecified ({text})")));
    }
    for (is_in_range, range) in special_ranges(ip) {
        if is_in_range {
            errors.push(address.invalid(format!("may not be in the {range}")));
        }
    }
}

/// Whether the address of an endpoint may be `ip`.
pub fn is_endpoint_ip(ip: IpAddr) -> bool {
    !ip.is_unspecified() && special_ranges(ip).iter().all(|(is_in, _)| !is_in)
}

/// Ranges that no endpoint may be in, and whether `ip` is in them.
fn special_ranges(ip: IpAddr) -> [(bool, &'static str); 3] {
    [
        (ip.is_loopback(), "loopback range (127.0.0.0/8, ::1/128)"),
        (is_link_local(ip), "link-local range (169.254.0.0/16, fe80::/10)"),
        (is_link_local_multicast(ip), "link-local multicast range (224.0.0.0/24, ff02::/10)"),
    ]
}
