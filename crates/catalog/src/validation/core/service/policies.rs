//! Traffic policies of services.

use super::service_type;
use crate::feature_gates::{FeatureGates, Gate};
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// All of a service's policies.
///
/// Upstream: core.validateServiceInternalTrafficFieldsValue, core.validateServiceTrafficDistribution
pub(super) fn validate_traffic_policies(
    service: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    validate_service_external_traffic_policy(service, errors);
    validate_health_check_node_port(service, errors);

    let internal_policy = service.get("spec.internalTrafficPolicy");
    if !internal_policy.is_set() {
        // Other types may have one, but do not need it.
        if matches!(service_type(service), "ClusterIP" | "NodePort" | "LoadBalancer") {
            errors.push(internal_policy.required(""));
        }
    } else if !matches!(internal_policy.text(), "Cluster" | "Local") {
        errors.push(internal_policy.not_supported(&["Cluster", "Local"]));
    }

    let distribution = service.get("spec.trafficDistribution");
    let supported: &[&str] = if gates.is_enabled(Gate::PreferSameTrafficDistribution) {
        &["PreferClose", "PreferSameZone", "PreferSameNode"]
    } else {
        &["PreferClose"]
    };
    if distribution.is_set() && !supported.contains(&distribution.text()) {
        errors.push(distribution.not_supported(supported));
    }
}

/// Upstream: core.validateServiceExternalTrafficPolicy
fn validate_service_external_traffic_policy(service: &FieldValue<'_>, errors: &mut ErrorList) {
    let policy = service.get("spec.externalTrafficPolicy");
    match (is_externally_accessible(service), policy.text()) {
        (false, "") | (true, "Cluster" | "Local") => {}
        (false, _) => errors.push(policy.invalid("may only be set for externally-accessible services")),
        (true, "") => errors.push(policy.required("")),
        (true, _) => errors.push(policy.not_supported(&["Cluster", "Local"])),
    }
}

fn validate_health_check_node_port(service: &FieldValue<'_>, errors: &mut ErrorList) {
    let port = service.get("spec.healthCheckNodePort");
    match (needs_health_check(service), port.int()) {
        (false, 0) => {}
        (false, _) => {
            errors.push(port.invalid(
                "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'",
            ))
        }
        (true, 0) => errors.push(port.required("")),
        (true, number) => errors.extend(port.each_invalid(names::port_number(number))),
    }
}

/// Whether the service can be reached from outside the cluster.
fn is_externally_accessible(service: &FieldValue<'_>) -> bool {
    match service_type(service) {
        "LoadBalancer" | "NodePort" => true,
        "ClusterIP" => !service.get("spec.externalIPs").is_empty(),
        _ => false,
    }
}

/// Whether the load balancer checks which nodes have endpoints.
pub(super) fn needs_health_check(service: &FieldValue<'_>) -> bool {
    service_type(service) == "LoadBalancer" && service.get("spec.externalTrafficPolicy").text() == "Local"
}
