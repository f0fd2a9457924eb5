//! DNS, host names and user namespaces of pods.

use super::PodOptions;
use super::steps::visit_containers;
use crate::feature_gates::Gate;
use crate::validation::addresses::validate_legacy_ip;
use crate::validation::field_rules::matches_rule;
use pintle_meta::names;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Limits of the C library's resolver.
const NAMESERVERS_MAX: usize = 3;
const SEARCHES_MAX: usize = 32;
const SEARCHES_BYTES_MAX: usize = 2048;
/// Bytes of a host name.
const HOSTNAME_MAX: usize = 64;

/// `dnsConfig`, which is required if `dnsPolicy` is None.
///
/// Upstream: core.validatePodDNSConfig
pub(super) fn validate_pod_dns_config(
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let config = spec.get("dnsConfig");
    let nameservers = config.get("nameservers");
    let searches = config.get("searches");

    if spec.get("dnsPolicy").text() == "None" {
        if !config.is_set() {
            errors.push(config.required("must provide `dnsConfig` when `dnsPolicy` is None"));
            return;
        }
        if nameservers.is_empty() {
            let detail = "must provide at least one DNS nameserver when `dnsPolicy` is None";
            errors.push(nameservers.required(detail));
            return;
        }
    }
    if !config.is_set() {
        return;
    }

    if nameservers.len() > NAMESERVERS_MAX {
        errors.push(nameservers.invalid(format!("must not have more than {NAMESERVERS_MAX} nameservers")));
    }
    for nameserver in nameservers.items() {
        validate_legacy_ip(&nameserver, &Lookup::new(), options.gates, errors);
    }

    validate_search_domains(&searches, errors);
    for option in config.get("options").items() {
        if option.get("name").text().is_empty() {
            errors.push(option.required("must not be empty"));
        }
    }
}

fn validate_search_domains(searches: &FieldValue<'_>, errors: &mut ErrorList) {
    if searches.len() > SEARCHES_MAX {
        errors.push(searches.invalid(format!("must not have more than {SEARCHES_MAX} search paths")));
    }

    // The limit includes the spaces between the domains. The sum counts one more, after the last domain.
    let total_bytes: usize = searches.items().map(|search| search.byte_len() + " ".len()).sum();
    if total_bytes > SEARCHES_BYTES_MAX + " ".len() {
        let detail = format!(
            "must not have more than {SEARCHES_BYTES_MAX} characters (including spaces) in the search list"
        );
        errors.push(searches.invalid(detail));
    }

    for search in searches.items().filter(|search| search.text() != ".") {
        let domain = search.text().strip_suffix('.').unwrap_or(search.text());
        errors.extend(
            search.with_value(&domain.into()).each_invalid(names::dns1123_subdomain_with_underscore(domain)),
        );
    }
}

/// `hostAliases`: entries of the hosts file.
///
/// Upstream: core.ValidateHostAliases
pub(super) fn validate_host_aliases(
    aliases: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    for alias in aliases.items() {
        validate_legacy_ip(&alias.get("ip"), &Lookup::new(), options.gates, errors);
        alias.get("hostnames").items().for_each(|name| matches_rule(&name, names::dns1123_subdomain, errors));
    }
}

/// `hostnameOverride`.
///
/// Upstream: core.validatePodHostName
pub(super) fn validate_pod_host_name(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let hostname = spec.get("hostnameOverride");
    if !hostname.is_set() {
        return;
    }

    if spec.get("setHostnameAsFQDN").flag() {
        errors.push(hostname.forbidden("may not be specified when setHostnameAsFQDN is true"));
    }
    if spec.get("hostNetwork").flag() {
        errors.push(hostname.forbidden("may not be specified when hostNetwork is true"));
    }
    if hostname.byte_len() > HOSTNAME_MAX {
        errors.push(hostname.too_long(HOSTNAME_MAX));
    }
    matches_rule(&hostname, names::dns1123_subdomain, errors);
}

/// Whether the pod runs in the user namespace of its host.
pub(super) fn has_host_users(spec: &FieldValue<'_>) -> bool {
    let host_users = spec.get("hostUsers");
    !host_users.is_set() || host_users.flag()
}

/// A pod with a user namespace cannot share other namespaces with its host.
///
/// Upstream: core.validateHostUsers
pub(super) fn validate_host_users(spec: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    const DETAIL: &str = "when `hostUsers` is false";
    if has_host_users(spec) {
        return;
    }

    let host_network = spec.get("hostNetwork");
    let is_in_use = |old: &FieldValue<'_>| !has_host_users(old) && old.get("hostNetwork").flag();
    if host_network.flag() && !options.allows(Gate::UserNamespacesHostNetworkSupport, is_in_use) {
        errors.push(host_network.forbidden(DETAIL));
    }

    for (member, go_name) in [("hostPID", "HostPID"), ("hostIPC", "HostIPC")] {
        if spec.get(member).flag() {
            errors.push(spec.error_path(go_name).forbidden(DETAIL));
        }
    }

    let error_count = errors.len();
    visit_containers(spec, |container| {
        let devices = container.get("volumeDevices");
        if !devices.is_empty() {
            errors.push(devices.forbidden(DETAIL));
        }
    });
    if errors.len() > error_count && options.old_matches(has_user_namespace_with_devices) {
        errors.truncate(error_count);
    }
}

/// Whether the old pod has block devices and a user namespace, which was accepted at first.
fn has_user_namespace_with_devices(spec: &FieldValue<'_>) -> bool {
    let mut has_devices = false;
    visit_containers(spec, |container| has_devices |= !container.get("volumeDevices").is_empty());
    has_devices && !has_host_users(spec)
}
