//! `podIPs` and `hostIPs`: at most one address of each IP family.

use crate::feature_gates::FeatureGates;
use crate::validation::addresses::{ip_warning, validate_legacy_ip};
use pintle_meta::net::{is_ipv6, parse_ip};
use pintle_meta::{FieldError, FieldErrorKind};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// `podIPs`
///
/// Upstream: core.validatePodIPs
pub(super) fn validate_pod_ips(
    status: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    validate_ips(&status.get("podIPs"), &old.get("podIPs"), gates, errors);
}

/// The first address equals `hostIP`.
///
/// Upstream: core.validateHostIPs
pub(super) fn validate_host_ips(
    status: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let host_ips = status.get("hostIPs");
    if host_ips.is_empty() {
        return;
    }

    let first = host_ips.item(0);
    let address = first.get("ip");
    if address.text() != status.get("hostIP").text() {
        errors.push(address.invalid("must be equal to `hostIP`"));
    }

    validate_ips(&host_ips, &old.get("hostIPs"), gates, errors);
}

/// Warnings about addresses that are not canonical.
pub(super) fn address_warnings(status: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    for list in ["podIPs", "hostIPs"] {
        warnings.extend(status.get(list).items().filter_map(|item| ip_warning(&item.get("ip"))));
    }
    warnings
}

fn validate_ips(ips: &FieldValue<'_>, old: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    let valid_old_ips = Lookup::of(old.list().iter().map(|item| item.text_at(&["ip"])));
    for item in ips.items() {
        // kube-apiserver reports the item, not its `ip`.
        validate_legacy_ip(&item.with_value(&item.value()["ip"]), &valid_old_ips, gates, errors);
    }

    if ips.len() > 1 {
        validate_dual_stack(ips, errors);
    }
}

fn validate_dual_stack(ips: &FieldValue<'_>, errors: &mut ErrorList) {
    let texts = || ips.list().iter().map(|item| item.text_at(&["ip"]));
    if let Some((index, invalid)) = texts().enumerate().find(|(_, text)| parse_ip(text).is_none()) {
        let detail = format!("failed to check for dual stack with error:invalid IP[{index}]: {invalid}");
        errors.push(FieldError::new(FieldErrorKind::Internal, ips.path(), detail));
    }

    let count = |ipv6: bool| texts().filter(|text| parse_ip(text).is_some() && is_ipv6(text) == ipv6).count();
    let is_dual_stack = count(true) == 1 && count(false) == 1;
    if !is_dual_stack || ips.len() > 2 {
        errors.push(ips.invalid("may specify no more than one IP for each IP family"));
    }
}
