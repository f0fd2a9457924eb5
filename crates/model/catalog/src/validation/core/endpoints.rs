//! Endpoints.

use crate::feature_gates::FeatureGates;
use crate::validation::addresses::{ip_warning, validate_endpoint_ip, validate_legacy_ip};
use crate::validation::field_rules::{optional_name, required_enum};
use pintle_meta::names;
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};

/// core Endpoints.
#[derive(Debug)]
pub(super) struct Endpoints;

impl Validation for Endpoints {
    /// Upstream: core.ValidateEndpoints, core.ValidateEndpointsCreate
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        object.get("subsets").items().for_each(|subset| validate_endpoint_subset(&subset, ctx.gates, errors));
    }

    /// Upstream: core.ValidateEndpointsUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        validate_object_meta(object, ctx, errors);

        let subsets = object.get("subsets");
        let mut subset_errors = ErrorList::new();
        subsets.items().for_each(|subset| validate_endpoint_subset(&subset, ctx.gates, &mut subset_errors));
        // Unchanged subsets may keep errors that older servers accepted.
        if !subset_errors.is_empty() && subsets.value() != old.get("subsets").value() {
            errors.extend(subset_errors);
        }
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        // The controller writes canonical addresses, and many of them.
        const MANAGED_BY: [&str; 3] = ["metadata", "labels", "endpoints.kubernetes.io/managed-by"];
        if object.value().text_at(&MANAGED_BY) == "endpoint-controller" {
            return Vec::new();
        }

        let mut warnings = Vec::new();
        for subset in object.get("subsets").items() {
            for list in ["addresses", "notReadyAddresses"] {
                let addresses = subset.get(list);
                addresses.items().for_each(|address| warnings.extend(ip_warning(&address.get("ip"))));
            }
        }
        warnings
    }
}

/// Upstream: core.validateEndpointSubsets
fn validate_endpoint_subset(subset: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    let ready = subset.get("addresses");
    let not_ready = subset.get("notReadyAddresses");
    if ready.is_empty() && not_ready.is_empty() {
        errors.push(subset.required("must specify `addresses` or `notReadyAddresses`"));
    }

    ready.items().for_each(|address| validate_endpoint_address(&address, gates, errors));
    not_ready.items().for_each(|address| validate_endpoint_address(&address, gates, errors));

    let ports = subset.get("ports");
    ports.items().for_each(|port| validate_endpoint_port(&port, ports.len() > 1, errors));
}

/// Upstream: core.validateEndpointAddress
fn validate_endpoint_address(address: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    let ip = address.get("ip");
    let hostname = address.get("hostname");
    let node_name = address.get("nodeName");

    validate_legacy_ip(&ip, &Lookup::new(), gates, errors);
    optional_name(&hostname, names::dns1123_label, errors);
    if node_name.is_set() {
        errors.extend(node_name.each_invalid(names::dns1123_subdomain(node_name.text())));
    }
    validate_endpoint_ip(&ip, errors);
}

/// Upstream: core.validateEndpointPort
fn validate_endpoint_port(port: &FieldValue<'_>, require_name: bool, errors: &mut ErrorList) {
    let name = port.get("name");
    let number = port.get("port");
    if !name.text().is_empty() {
        errors.extend(name.each_invalid(names::dns1123_label(name.text())));
    } else if require_name {
        errors.push(name.required(""));
    }

    errors.extend(number.each_invalid(names::port_number(number.int())));
    validate_protocol(&port.get("protocol"), errors);

    let app_protocol = port.get("appProtocol");
    if app_protocol.is_set() {
        errors.extend(app_protocol.each_invalid(names::qualified_name(app_protocol.text())));
    }
}

/// Protocol of a port.
pub(super) fn validate_protocol(protocol: &FieldValue<'_>, errors: &mut ErrorList) {
    required_enum(protocol, &["SCTP", "TCP", "UDP"], errors);
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update, create_warnings};

    const KIND: &str = "v1/Endpoints";

    #[test]
    fn rejects_unusable_addresses() {
        check_create(
            KIND,
            r#"{"subsets":[{"notReadyAddresses":[{"ip":"10.0.0.1","nodeName":"n"}],"ports":[{"port":1}]}]}"#,
            &[],
        );
        check_create(
            KIND,
            r#"{"subsets":[{},{"addresses":[{"ip":"x"},{"ip":"0.0.0.0"},{"ip":"::1"},{"ip":"ff12::1"}]}]}"#,
            &[
                "subsets[0]: Required value: must specify `addresses` or `notReadyAddresses`",
                "subsets[1].addresses[0].ip: Invalid value: \"x\": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)",
                "subsets[1].addresses[0].ip: Invalid value: \"x\": must be a valid IP address",
                "subsets[1].addresses[1].ip: Invalid value: \"0.0.0.0\": may not be unspecified (0.0.0.0)",
                "subsets[1].addresses[2].ip: Invalid value: \"::1\": may not be in the loopback range (127.0.0.0/8, ::1/128)",
                "subsets[1].addresses[3].ip: Invalid value: \"ff12::1\": may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)",
            ],
        );
    }

    #[test]
    fn ports_need_names_if_there_are_several() {
        check_create(
            KIND,
            r#"{"subsets":[{"addresses":[{"ip":"10.0.0.1"}],"ports":[{"port":1,"protocol":"X"},{"name":"a","port":0}]}]}"#,
            &[
                "subsets[0].ports[0].name: Required value",
                "subsets[0].ports[0].protocol: Unsupported value: \"X\": supported values: \"SCTP\", \"TCP\", \"UDP\"",
                "subsets[0].ports[1].port: Invalid value: 0: must be between 1 and 65535, inclusive",
            ],
        );
    }

    #[test]
    fn update_keeps_invalid_subsets_that_did_not_change() {
        let invalid = r#"{"subsets":[{"addresses":[{"ip":"127.0.0.1"}]}]}"#;
        check_update(KIND, "", invalid, invalid, &[]);
    }

    #[test]
    fn warns_about_non_canonical_addresses() {
        let warnings = create_warnings(KIND, r#"{"subsets":[{"addresses":[{"ip":"FD00::1"}]}]}"#);
        let wanted = "subsets[0].addresses[0].ip: IPv6 address \"FD00::1\" should be in RFC 5952 canonical format (\"fd00::1\")";
        assert_eq!(warnings, [wanted]);
    }
}
