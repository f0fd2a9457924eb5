//! Warnings of services: ignored fields, deprecated ones, and addresses that are not canonical.

use super::{TOPOLOGY_HINTS, TOPOLOGY_MODE, service_type};
use crate::validation::addresses::{cidr_warnings, ip_warning};
use pintle_schema::validation::FieldValue;

/// Warnings in kube-apiserver's order.
pub(super) fn service_warnings(service: &FieldValue<'_>) -> Vec<String> {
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
