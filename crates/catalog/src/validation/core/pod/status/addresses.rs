//! `podIPs` and `hostIPs`: at most one address of each IP family.

use crate::feature_gates::FeatureGates;
use crate::validation::addresses::{ip_warning, legacy_ip};
use pintle_meta::net::{is_ipv6, parse_ip};
use pintle_meta::{FieldError, FieldErrorKind};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// `podIPs`
///
/// Upstream: core.validatePodIPs
pub(super) fn of_pod(
    status: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    each(&status.get("podIPs"), &old.get("podIPs"), gates, errors);
}

/// The first address equals `hostIP`.
///
/// Upstream: core.validateHostIPs
pub(super) fn of_host(
    status: &FieldValue<'_>,
    old: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let all = status.get("hostIPs");
    if all.is_empty() {
        return;
    }
    let first = all.item(0);
    let address = first.get("ip");
    if address.text() != status.get("hostIP").text() {
        errors.push(address.invalid("must be equal to `hostIP`"));
    }
    each(&all, &old.get("hostIPs"), gates, errors);
}

/// Warnings about addresses that are not canonical.
pub(super) fn warnings(status: &FieldValue<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    for list in ["podIPs", "hostIPs"] {
        warnings.extend(status.get(list).items().filter_map(|item| ip_warning(&item.get("ip"))));
    }
    warnings
}

fn each(all: &FieldValue<'_>, old: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    let kept = Lookup::of(old.list().iter().map(|item| item.text_at(&["ip"])));
    for item in all.items() {
        // kube-apiserver reports the item, not its `ip`.
        legacy_ip(&item.with_value(&item.value()["ip"]), &kept, gates, errors);
    }
    if all.len() > 1 {
        families(all, errors);
    }
}

fn families(all: &FieldValue<'_>, errors: &mut ErrorList) {
    let texts = || all.list().iter().map(|item| item.text_at(&["ip"]));
    if let Some((index, bad)) = texts().enumerate().find(|(_, text)| parse_ip(text).is_none()) {
        let detail = format!("failed to check for dual stack with error:invalid IP[{index}]: {bad}");
        errors.push(FieldError::new(FieldErrorKind::Internal, all.path(), detail));
    }
    let count = |six: bool| texts().filter(|text| parse_ip(text).is_some() && is_ipv6(text) == six).count();
    if (count(true), count(false)) != (1, 1) || all.len() > 2 {
        errors.push(all.invalid("may specify no more than one IP for each IP family"));
    }
}
