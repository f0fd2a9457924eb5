//! Service.
//!
//! Cluster IPs and node ports are allocated before validation.

mod addresses;
mod balancer;
mod changes;
mod policies;
mod ports;
#[cfg(test)]
mod tests;
mod warnings;

pub(crate) use addresses::validate_service_cluster_ips_related_fields;

use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::addresses::{load_balancer_warnings, validate_endpoint_ip, validate_legacy_ip};
use pintle_meta::{Value, names};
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
        warnings::service_warnings(object)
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
    ports::validate_service_ports(&ports, errors);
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

    ports::validate_unique_ports(&ports, service_type(service) == "ClusterIP", errors);
    balancer::validate_source_ranges(service, old, gates, errors);
    balancer::validate_allocate_node_ports(service, errors);
    balancer::validate_load_balancer_class_field(service, errors);
    policies::validate_traffic_policies(service, gates, errors);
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
