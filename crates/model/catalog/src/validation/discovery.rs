//! Validation of EndpointSlice and its endpoints, in discovery.k8s.io.

use super::field_rules::{optional_name, required_enum};
use crate::feature_gates::FeatureGates;
use crate::validation::addresses::{ip_warning, legacy_ip_errors, validate_endpoint_ip};
use pintle_meta::{Value, names, net};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_labels,
    validate_object_meta,
};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    match kind {
        "EndpointSlice" => Some(Box::new(EndpointSlice)),
        _ => None,
    }
}

/// Ports of a slice.
const PORTS_MAX: usize = 20_000;

/// Label with the controller that manages a slice.
const MANAGER: &str = "endpointslice.kubernetes.io/managed-by";
/// Controllers that write canonical addresses.
const CONTROLLERS: [&str; 2] =
    ["endpointslice-controller.k8s.io", "endpointslicemirroring-controller.k8s.io"];

/// discovery.k8s.io EndpointSlice.
#[derive(Debug)]
struct EndpointSlice;

impl Validation for EndpointSlice {
    /// Upstream: discovery.ValidateEndpointSliceCreate
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_endpoint_slice(object, None, ctx, errors);
    }

    /// Upstream: discovery.ValidateEndpointSliceUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_endpoint_slice(object, Some(old), ctx, errors);
        validate_immutable_field(&object.get("addressType"), &old.get("addressType"), errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        let mut warnings = Vec::new();
        if old.is_none() && object.get("addressType").text() == "FQDN" {
            warnings.push("spec.addressType: FQDN endpoints are deprecated".to_owned());
        }

        let manager = object.value().at(&["metadata", "labels", MANAGER]).and_then(Value::as_str);
        if !manager.is_some_and(|manager| CONTROLLERS.contains(&manager)) {
            warnings.extend(address_warnings(object));
        }
        warnings
    }
}

/// Unchanged endpoints of `old` may keep errors that older servers accepted.
///
/// Upstream: discovery.ValidateEndpointSlice, discovery.validateAddressType
fn validate_endpoint_slice(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    ctx: &ValidationContext<'_>,
    errors: &mut ErrorList,
) {
    validate_object_meta(object, ctx, errors);

    let ty = object.get("addressType");
    required_enum(&ty, &["FQDN", "IPv4", "IPv6"], errors);
    validate_ports(&object.get("ports"), errors);

    let errors_before = errors.len();
    let endpoints = object.get("endpoints");
    validate_endpoints(&endpoints, ty.text(), ctx.gates, errors);
    if errors.len() > errors_before && old.is_some_and(|old| endpoints.is_equal(&old.get("endpoints"))) {
        errors.truncate(errors_before);
    }
}

/// Upstream: discovery.validatePorts
fn validate_ports(ports: &FieldValue<'_>, errors: &mut ErrorList) {
    if ports.len() > PORTS_MAX {
        errors.push(ports.too_many(PORTS_MAX));
        return;
    }

    let mut seen = Lookup::new();
    for port in ports.items() {
        let name = port.get("name");
        let protocol = port.get("protocol");
        optional_name(&name, names::dns1123_label, errors);
        if !seen.add(port.value().text_at(&["name"])) {
            errors.push(name.duplicate());
        }

        if !protocol.is_set() {
            errors.push(protocol.required(""));
        } else if !matches!(protocol.text(), "TCP" | "UDP" | "SCTP") {
            errors.push(protocol.not_supported(&["SCTP", "TCP", "UDP"]));
        }

        let app_protocol = port.get("appProtocol");
        if app_protocol.is_set() {
            errors.extend(app_protocol.each_invalid(names::qualified_name(app_protocol.text())));
        }
    }
}

/// Warnings about addresses that are not canonical.
fn address_warnings(object: &FieldValue<'_>) -> Vec<String> {
    let endpoints = object.get("endpoints");
    let mut warnings = Vec::new();
    for endpoint in endpoints.items() {
        for address in endpoint.get("addresses").items() {
            warnings.extend(ip_warning(&address));
        }
    }
    warnings
}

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
fn validate_endpoints(endpoints: &FieldValue<'_>, ty: &str, gates: FeatureGates, errors: &mut ErrorList) {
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

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update, create_warnings};
    use pintle_testkit::{json_text, quoted};

    const KIND: &str = "discovery.k8s.io/v1/EndpointSlice";

    #[test]
    fn reports_slice_errors_in_order() {
        check_create(KIND, r#"{"addressType":"IPv6","endpoints":[{"addresses":["fd00::1"]}]}"#, &[]);
        check_create(
            KIND,
            r#"{"addressType":"IPv4","endpoints":[{"addresses":["127.0.0.1","x","fd00::1"],"nodeName":"n",
                "hints":{"forNodes":[{"name":"a"},{"name":"a"}]}}],"ports":[{"name":"a","protocol":"Odd"},{"name":"a"}]}"#,
            &[
                "ports[0].protocol: Unsupported value: \"Odd\": supported values: \"SCTP\", \"TCP\", \"UDP\"",
                "ports[1].name: Duplicate value: \"a\"",
                "endpoints[0].addresses[0]: Invalid value: \"127.0.0.1\": may not be in the loopback range (127.0.0.0/8, ::1/128)",
                "endpoints[0].addresses[1]: Invalid value: \"x\": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)",
                "endpoints[0].addresses: Invalid value: \"fd00::1\": must be an IPv4 address",
                "endpoints[0].hints.forNodes[1].name: Duplicate value: \"a\"",
            ],
        );
    }

    #[test]
    fn update_keeps_invalid_endpoints_that_did_not_change() {
        let slice = |ty: &str, more: &str| {
            json_text!({
                "addressType": quoted!("{ty}"), "endpoints": [{"addresses": ["0.0.0.0"], ..more}]
            })
        };

        check_update(KIND, "", &slice("IPv4", ""), &slice("IPv4", ""), &[]);
        check_update(
            KIND,
            "",
            &slice("IPv4", ""),
            &slice("IPv4", r#","zone":"z""#),
            &["endpoints[0].addresses[0]: Invalid value: \"0.0.0.0\": may not be unspecified (0.0.0.0)"],
        );
        check_update(
            KIND,
            "",
            r#"{"addressType":"IPv4","endpoints":[]}"#,
            r#"{"addressType":"IPv6","endpoints":[]}"#,
            &["addressType: Invalid value: \"IPv6\": field is immutable"],
        );
    }

    #[test]
    fn warns_about_non_canonical_addresses_of_users() {
        let slice = |labels: &str| {
            json_text!({
                "metadata": {"labels": {..labels}}, "addressType": "FQDN",
                "endpoints": [{"addresses": ["FD00::1"]}]
            })
        };

        assert_eq!(create_warnings(KIND, &slice("")).len(), 2);
        let managed = r#""endpointslice.kubernetes.io/managed-by":"endpointslice-controller.k8s.io""#;
        assert_eq!(
            create_warnings(KIND, &slice(managed)),
            ["spec.addressType: FQDN endpoints are deprecated"]
        );
    }
}
