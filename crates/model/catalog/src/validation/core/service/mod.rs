//! Service.
//!
//! Cluster IPs and node ports are allocated before validation.

mod addresses;
mod balancer;
mod changes;
#[cfg(test)]
mod tests;

pub(crate) use addresses::validate_service_cluster_ips_related_fields;

use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::addresses::{
    cidr_warnings, ip_warning, load_balancer_warnings, validate_endpoint_ip, validate_legacy_ip,
};
use crate::validation::core::endpoints::validate_protocol;
use crate::validation::declarative::name_if_set;
use crate::validation::field_rules::optional_enum;
use pintle_meta::{Map, Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_labels, validate_object_meta,
    validate_object_meta_update,
};

/// Deprecated annotation, which [`TOPOLOGY_MODE`] replaced.
const TOPOLOGY_HINTS: &str = "service.kubernetes.io/topology-aware-hints";
const TOPOLOGY_MODE: &str = "service.kubernetes.io/topology-mode";

/// core Service.
#[derive(Debug)]
pub(super) struct Service;

impl Validation for Service {
    /// Upstream: core.ValidateServiceCreate
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        if ctx.gates.is_enabled(Gate::RelaxedServiceNameValidation) {
            validate_object_meta(object, ctx, errors);
        } else {
            validate_object_meta(
                object,
                &ValidationContext { name_check: names::name_is_dns1035_label, ..*ctx },
                errors,
            );
        }

        validate_service(object, None, ctx.gates, errors);
    }

    /// Upstream: core.ValidateServiceUpdate, core.ValidateServiceStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        if ctx.subresource == "status" {
            balancer::validate_load_balancer_status(object, old, ctx.gates, errors);
            return;
        }

        changes::validate_upgrade_downgrade_cluster_ips(object, old, errors);
        changes::validate_upgrade_downgrade_ip_families(object, old, errors);
        changes::validate_load_balancer_class_update(object, old, errors);
        balancer::validate_load_balancer_class_field(object, errors);
        changes::validate_service_external_traffic_fields_update(object, old, errors);

        validate_service(object, Some(old), ctx.gates, errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        service_warnings(object)
    }

    fn subresource_warnings(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        _subresource: &str,
    ) -> Vec<String> {
        load_balancer_warnings(object)
    }
}

/// Rules for create and update. An update may keep what `old` had before it was validated.
///
/// Upstream: core.validateService
fn validate_service(
    service: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    validate_topology_annotations(&service.get("metadata.annotations"), errors);

    let ports = service.get("spec.ports");
    if ports.is_empty() && !is_headless(service) && service_type(service) != "ExternalName" {
        errors.push(ports.required(""));
    }

    validate_fields_of_type(service, errors);
    validate_service_ports(&ports, errors);
    validate_labels(&service.get("spec.selector"), errors);
    validate_session_affinity(service, errors);
    validate_service_cluster_ips_related_fields(service, old, gates, errors);
    validate_external_ips(service, old, gates, errors);

    let type_field = service.get("spec.type");
    match service_type(service) {
        "ClusterIP" | "ExternalName" | "LoadBalancer" | "NodePort" => {}
        "" => errors.push(type_field.required("")),
        _ => {
            errors.push(type_field.not_supported(&["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"]))
        }
    }

    validate_unique_ports(&ports, service_type(service) == "ClusterIP", errors);
    balancer::validate_source_ranges(service, old, gates, errors);
    balancer::validate_allocate_node_ports(service, errors);
    balancer::validate_load_balancer_class_field(service, errors);
    validate_traffic_policies(service, gates, errors);
}

fn service_type<'a>(service: &FieldValue<'a>) -> &'a str {
    service.value().text_at(&["spec", "type"])
}

/// Whether the service has no cluster IP.
fn is_headless(service: &FieldValue<'_>) -> bool {
    let addresses = service.get("spec.clusterIPs");
    matches!(addresses.list(), [only] if only.as_str() == Some("None"))
}

fn validate_topology_annotations(annotations: &FieldValue<'_>, errors: &mut ErrorList) {
    let hints = annotations.key(TOPOLOGY_HINTS);
    let mode = annotations.key(TOPOLOGY_MODE);
    if hints.is_set() && mode.is_set() && hints.text() != mode.text() {
        let detail = format!("must match annotations[{TOPOLOGY_HINTS}] when both are specified");
        errors.push(mode.invalid(detail));
    }
}

/// Fields that the type of the service excludes.
fn validate_fields_of_type(service: &FieldValue<'_>, errors: &mut ErrorList) {
    let addresses = service.get("spec.clusterIPs");
    match service_type(service) {
        type_name @ ("LoadBalancer" | "NodePort") if is_headless(service) => {
            let detail = format!("may not be set to 'None' for {type_name} services");
            errors.push(addresses.item(0).invalid(detail));
        }
        "ExternalName" => {
            let detail = "may not be set for ExternalName services";
            for list in [addresses, service.get("spec.ipFamilies")] {
                if !list.is_empty() {
                    errors.push(list.forbidden(detail));
                }
            }
            if service.get("spec.ipFamilyPolicy").is_set() {
                errors.push(service.get("spec.ipFamilyPolicy").forbidden(detail));
            }
            validate_external_name(&service.get("spec.externalName"), errors);
        }
        _ => {}
    }
}

/// DNS name, with or without a trailing dot.
fn validate_external_name(name: &FieldValue<'_>, errors: &mut ErrorList) {
    let text = name.text().strip_suffix('.').unwrap_or(name.text());
    if text.is_empty() {
        errors.push(name.required(""));
    } else {
        errors.extend(name.with_value(&text.into()).each_invalid(names::dns1123_subdomain(text)));
    }
}

/// `sessionAffinity` and its timeout.
///
/// Upstream: core.validateClientIPAffinityConfig
fn validate_session_affinity(service: &FieldValue<'_>, errors: &mut ErrorList) {
    const SECONDS_MAX: i64 = 86400;

    let affinity = service.get("spec.sessionAffinity");
    let config = service.get("spec.sessionAffinityConfig");
    match affinity.text() {
        "ClientIP" => {
            let client_ip = config.get("clientIP");
            let timeout = config.get("clientIP.timeoutSeconds");
            if let Some(missing) = [&config, &client_ip, &timeout].into_iter().find(|field| !field.is_set()) {
                errors.push(missing.required("when session affinity type is ClientIP"));
            } else if !(1..=SECONDS_MAX).contains(&timeout.int()) {
                errors.push(timeout.invalid(format!("must be greater than 0 and less than {SECONDS_MAX}")));
            }
        }
        "None" if config.is_set() => {
            errors.push(config.forbidden("must not be set when session affinity is None"));
        }
        "None" => {}
        "" => errors.push(affinity.required("")),
        _ => errors.push(affinity.not_supported(&["ClientIP", "None"])),
    }
}

fn validate_external_ips(
    service: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let old_ips = old.map(|old| old.get("spec.externalIPs"));
    let valid_old_ips = Lookup::of(old_ips.iter().flat_map(FieldValue::list).filter_map(Value::as_str));

    for address in service.get("spec.externalIPs").items() {
        if validate_legacy_ip(&address, &valid_old_ips, gates, errors) {
            validate_endpoint_ip(&address, errors);
        }
    }
}

/// Names are unique, and required if there are several ports.
///
/// Upstream: core.validateServicePort
fn validate_service_ports(ports: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen = Lookup::new();
    for port in ports.items() {
        let name = port.get("name");
        if !name.text().is_empty() {
            errors.extend(name.each_invalid(names::dns1123_label(name.text())));
            if !seen.add(port.value().text_at(&["name"])) {
                errors.push(name.duplicate());
            }
        } else if ports.len() > 1 {
            errors.push(name.required(""));
        }

        validate_service_port(&port, errors);
    }
}

fn validate_service_port(port: &FieldValue<'_>, errors: &mut ErrorList) {
    let number = port.get("port");
    let target_port = port.get("targetPort");

    errors.extend(number.each_invalid(names::port_number(number.int())));
    validate_protocol(&port.get("protocol"), errors);

    let messages = match target_port.value().plain() {
        Value::String(name) => names::port_name(name),
        _ => names::port_number(target_port.int()),
    };
    errors.extend(target_port.each_invalid(messages));

    name_if_set(&port.get("appProtocol"), names::qualified_name, errors);
}

/// Node ports and service ports are unique with their protocol.
fn validate_unique_ports(ports: &FieldValue<'_>, is_cluster_ip_type: bool, errors: &mut ErrorList) {
    let node_ports = || ports.items().filter(|port| port.get("nodePort").int() != 0);
    if is_cluster_ip_type {
        let detail = "may not be used when `type` is 'ClusterIP'";
        errors.extend(node_ports().map(|port| port.get("nodePort").forbidden(detail)));
    }

    let mut seen = Lookup::new();
    for port in node_ports() {
        if !seen.add(port_key(&port, "nodePort")) {
            errors.push(port.get("nodePort").duplicate());
        }
    }

    let mut seen = Lookup::new();
    for port in ports.items() {
        if !seen.add(port_key(&port, "port")) {
            let bad_value = ["protocol", "port"].map(|name| (name.into(), port.value()[name].clone()));
            let bad_value = Value::Map(bad_value.into_iter().collect::<Map>());
            errors.push(port.with_value(&bad_value).duplicate());
        }
    }
}

/// Port number and protocol.
fn port_key<'a>(port: &FieldValue<'a>, number: &str) -> (Option<i64>, &'a str) {
    (port.value().get(number).and_then(Value::as_int), port.value().text_at(&["protocol"]))
}

/// All of a service's policies.
///
/// Upstream: core.validateServiceInternalTrafficFieldsValue, core.validateServiceTrafficDistribution
fn validate_traffic_policies(service: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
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
    optional_enum(&distribution, supported, errors);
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
fn needs_health_check(service: &FieldValue<'_>) -> bool {
    service_type(service) == "LoadBalancer" && service.get("spec.externalTrafficPolicy").text() == "Local"
}

/// Warnings of ignored fields, deprecated ones, and addresses that are not canonical, in kube-apiserver's order.
fn service_warnings(service: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    if service.get("metadata.annotations").key(TOPOLOGY_HINTS).is_set() {
        let warning =
            format!("annotation {TOPOLOGY_HINTS} is deprecated, please use {TOPOLOGY_MODE} instead");
        warnings.push(warning);
    }

    let cluster_ip = service.get("spec.clusterIP");
    if !matches!(cluster_ip.text(), "" | "None") {
        warnings.extend(service.get("spec.clusterIPs").items().filter_map(|address| ip_warning(&address)));
    }

    let is_headless = service_type(service) == "ClusterIP" && cluster_ip.text() == "None";
    if is_headless {
        warnings.extend(ignored_by_headless(service));
    }
    external_ip_warnings(service, is_headless, &mut warnings);

    let load_balancer_ip = service.get("spec.loadBalancerIP");
    if !load_balancer_ip.text().is_empty() {
        warnings.extend(ip_warning(&load_balancer_ip));
    }
    let ranges = service.get("spec.loadBalancerSourceRanges");
    ranges.items().for_each(|range| warnings.extend(cidr_warnings(&range)));

    let is_external_name = service_type(service) == "ExternalName";
    if is_external_name && !service.get("spec.externalIPs").is_empty() {
        warnings.push("spec.externalIPs is ignored when spec.type is \"ExternalName\"".to_owned());
    }
    if !is_external_name && !service.get("spec.externalName").is_empty() {
        warnings.push("spec.externalName is ignored when spec.type is not \"ExternalName\"".to_owned());
    }

    if service.get("spec.trafficDistribution").text() == "PreferClose" {
        let warning = "spec.trafficDistribution: \"PreferClose\" is deprecated; use \"PreferSameZone\"";
        warnings.push(warning.to_owned());
    }
    warnings
}

/// Fields that a headless service ignores.
fn ignored_by_headless(service: &FieldValue<'_>) -> impl Iterator<Item = String> {
    let affinity = service.get("spec.sessionAffinity");
    let fields = [
        ("loadBalancerIP", !service.get("spec.loadBalancerIP").is_empty()),
        ("externalIPs", !service.get("spec.externalIPs").is_empty()),
        ("SessionAffinity", !matches!(affinity.text(), "" | "None")),
    ];
    let fields = fields.into_iter().filter(|(_, is_set)| *is_set);
    fields.map(|(member, _)| format!("spec.{member} is ignored for headless services"))
}

fn external_ip_warnings(service: &FieldValue<'_>, is_headless: bool, warnings: &mut Vec<String>) {
    let addresses = service.get("spec.externalIPs");
    warnings.extend(addresses.items().filter_map(|address| ip_warning(&address)));

    // Headless and ExternalName services get the warning that the field is ignored instead.
    if !addresses.is_empty() && !is_headless && service_type(service) != "ExternalName" {
        let deprecated = "spec.externalIPs is deprecated and may no longer be implemented in some clusters";
        warnings.push(deprecated.to_owned());
    }
}
