//! Endpoints of an EndpointSlice.

use crate::feature_gates::FeatureGates;
use crate::validation::addresses::{legacy_ip_errors, validate_endpoint_ip};
use pintle_meta::{names, net};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, validate_labels};

/// Endpoints of a slice.
const ENDPOINTS_MAX: usize = 1000;
/// Addresses of an endpoint.
const ADDRESSES_MAX: usize = 100;
/// Entries of `deprecatedTopology`.
const TOPOLOGY_MAX: usize = 16;
/// Hints of each kind.
const HINTS_MAX: usize = 8;

/// Endpoints with addresses of type `ty`.
///
/// Upstream: discovery.validateEndpoints
pub(super) fn validate_endpoints(
    endpoints: &FieldValue<'_>,
    ty: &str,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    if endpoints.len() > ENDPOINTS_MAX {
        errors.push(endpoints.too_many(ENDPOINTS_MAX));
        return;
    }
    endpoints.items().for_each(|endpoint| validate_endpoint(&endpoint, ty, gates, errors));
}

fn validate_endpoint(endpoint: &FieldValue<'_>, ty: &str, gates: FeatureGates, errors: &mut ErrorList) {
    let addresses = endpoint.get("addresses");
    if addresses.is_empty() {
        errors.push(addresses.required("must contain at least 1 address"));
    } else if addresses.len() > ADDRESSES_MAX {
        errors.push(addresses.too_many(ADDRESSES_MAX));
    }
    addresses.items().for_each(|address| validate_address(&address, &addresses, ty, gates, errors));

    let node_name = endpoint.get("nodeName");
    let hostname = endpoint.get("hostname");
    if node_name.is_set() {
        errors.extend(node_name.each_invalid(names::dns1123_subdomain(node_name.text())));
    }

    let topology = endpoint.get("deprecatedTopology");
    if topology.len() > TOPOLOGY_MAX {
        errors.push(topology.too_many(TOPOLOGY_MAX));
    }
    validate_labels(&topology, errors);

    if hostname.is_set() {
        errors.extend(hostname.each_invalid(names::dns1123_label(hostname.text())));
    }
    validate_hints(&endpoint.get("hints"), errors);
}

fn validate_address(
    address: &FieldValue<'_>,
    addresses: &FieldValue<'_>,
    ty: &str,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let text = address.text();
    let (messages, is_v6) = match ty {
        "IPv4" => (legacy_ip_errors(text, gates), false),
        "IPv6" => (names::ip_address(text), true),
        "FQDN" => {
            errors.extend(names::fully_qualified_domain_name(&address.path(), text));
            return;
        }
        _ => return,
    };

    if !messages.is_empty() {
        errors.extend(address.each_invalid(messages));
        return;
    }

    if net::is_ipv6(text) != is_v6 {
        let detail = if is_v6 { "must be an IPv6 address" } else { "must be an IPv4 address" };
        // kube-apiserver reports the list, not the address.
        errors.push(addresses.with_value(address.value()).invalid(detail));
    }
    validate_endpoint_ip(address, errors);
}

/// Zones and nodes that should use an endpoint. A list that is too long ends the validation of hints.
///
/// Upstream: discovery.validateHints
fn validate_hints(hints: &FieldValue<'_>, errors: &mut ErrorList) {
    let kinds = ["forZones", "forNodes"];
    for (kind, rule) in kinds.into_iter().zip([names::label_value, names::dns1123_subdomain]) {
        let list = hints.get(kind);
        if list.len() > HINTS_MAX {
            errors.push(list.too_many(HINTS_MAX));
            return;
        }

        let mut seen = Lookup::new();
        for hint in list.items() {
            let name = hint.get("name");
            if !seen.add(hint.value().text_at(&["name"])) {
                errors.push(name.duplicate());
            }
            errors.extend(name.each_invalid(rule(name.text())));
        }
    }
}
