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

pub(crate) use addresses::cluster_ips;

use crate::feature_gates::{FeatureGates, Gate};
use crate::validation::addresses::{balancer_warnings, endpoint_ip, legacy_ip};
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, labels, metadata, metadata_update,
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
            metadata(object, ctx, errors);
        } else {
            metadata(object, &ValidationContext { name_check: names::name_is_dns1035_label, ..*ctx }, errors);
        }
        service(object, None, ctx.gates, errors);
    }

    /// Upstream: core.ValidateServiceUpdate, core.ValidateServiceStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        metadata_update(object, old, errors);
        if ctx.subresource == "status" {
            return balancer::status(object, old, ctx.gates, errors);
        }
        changes::addresses(object, old, errors);
        changes::families(object, old, errors);
        changes::class(object, old, errors);
        balancer::class(object, errors);
        changes::health_check(object, old, errors);
        service(object, Some(old), ctx.gates, errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        warnings::warnings(object)
    }

    fn subresource_warnings(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        _subresource: &str,
    ) -> Vec<String> {
        balancer_warnings(object)
    }
}

/// Rules for create and update. An update may keep what `old` had before it was validated.
///
/// Upstream: core.validateService
fn service(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    topology(&object.get("metadata.annotations"), errors);
    let ports = object.get("spec.ports");
    if ports.is_empty() && !is_headless(object) && ty(object) != "ExternalName" {
        errors.push(ports.required(""));
    }
    fields_of_type(object, errors);
    ports::ports(&ports, errors);
    labels(&object.get("spec.selector"), errors);
    affinity(object, errors);
    cluster_ips(object, old, gates, errors);
    external_ips(object, old, gates, errors);
    let ty_place = object.get("spec.type");
    match ty(object) {
        "ClusterIP" | "ExternalName" | "LoadBalancer" | "NodePort" => {}
        "" => errors.push(ty_place.required("")),
        _ => errors.push(ty_place.not_supported(&["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"])),
    }
    ports::unique(&ports, ty(object) == "ClusterIP", errors);
    balancer::source_ranges(object, old, gates, errors);
    balancer::allocates_ports(object, errors);
    balancer::class(object, errors);
    policies::policies(object, errors);
}

fn ty<'a>(service: &FieldValue<'a>) -> &'a str {
    service.value().text_at(&["spec", "type"])
}

/// Whether the service has no cluster IP.
fn is_headless(service: &FieldValue<'_>) -> bool {
    let addresses = service.get("spec.clusterIPs");
    matches!(addresses.list(), [only] if only.as_str() == Some("None"))
}

fn topology(annotations: &FieldValue<'_>, errors: &mut ErrorList) {
    let hints = annotations.key(TOPOLOGY_HINTS);
    let mode = annotations.key(TOPOLOGY_MODE);
    if hints.is_set() && mode.is_set() && hints.text() != mode.text() {
        let detail = format!("must match annotations[{TOPOLOGY_HINTS}] when both are specified");
        errors.push(mode.invalid(detail));
    }
}

/// Fields that the type of the service excludes.
fn fields_of_type(object: &FieldValue<'_>, errors: &mut ErrorList) {
    let addresses = object.get("spec.clusterIPs");
    match ty(object) {
        ty @ ("LoadBalancer" | "NodePort") if is_headless(object) => {
            errors.push(addresses.item(0).invalid(format!("may not be set to 'None' for {ty} services")));
        }
        "ExternalName" => {
            let none = "may not be set for ExternalName services";
            let lists = [&addresses, &object.get("spec.ipFamilies")];
            errors.extend(lists.into_iter().filter(|list| !list.is_empty()).map(|list| list.forbidden(none)));
            if object.get("spec.ipFamilyPolicy").is_set() {
                errors.push(object.get("spec.ipFamilyPolicy").forbidden(none));
            }
            external_name(&object.get("spec.externalName"), errors);
        }
        _ => {}
    }
}

/// DNS name, with or without a trailing dot.
fn external_name(name: &FieldValue<'_>, errors: &mut ErrorList) {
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
fn affinity(object: &FieldValue<'_>, errors: &mut ErrorList) {
    const SECONDS_MAX: i64 = 86400;
    let affinity = object.get("spec.sessionAffinity");
    let config = object.get("spec.sessionAffinityConfig");
    match affinity.text() {
        "ClientIP" => {
            let client = config.get("clientIP");
            let timeout = config.get("clientIP.timeoutSeconds");
            if let Some(missing) = [&config, &client, &timeout].into_iter().find(|field| !field.is_set()) {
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

fn external_ips(
    object: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let before = old.map(|old| old.get("spec.externalIPs"));
    let kept = Lookup::of(before.iter().flat_map(FieldValue::list).filter_map(Value::as_str));
    for address in object.get("spec.externalIPs").items() {
        if legacy_ip(&address, &kept, gates, errors) {
            endpoint_ip(&address, errors);
        }
    }
}
