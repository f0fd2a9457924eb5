//! Updates of a service: the primary cluster IP and family are immutable, the secondary ones can be added and removed.

use super::policies::needs_health_check;
use super::{is_headless, ty};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Detail of errors for fields that are set once.
const IMMUTABLE: &str = "may not change once set";

/// `clusterIPs`.
///
/// Upstream: core.validateUpgradeDowngradeClusterIPs
pub(super) fn addresses(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if has_external_name(object, old) || (is_headless(object) && is_headless(old)) {
        return;
    }
    let now = object.get("spec.clusterIPs");
    let before = old.get("spec.clusterIPs");
    if now.len() == before.len() {
        for (index, _) in before.list().iter().enumerate().filter(|(index, ip)| **ip != now.list()[*index]) {
            errors.push(now.item(index).with_value(now.value()).invalid(IMMUTABLE));
        }
        return;
    }
    if now.is_empty() {
        errors.push(now.item(0).with_value(now.value()).invalid("primary clusterIP can not be unset"));
    }
    if is_first_changed(&now, &before) {
        errors.push(now.item(0).with_value(now.value()).invalid(IMMUTABLE));
    }
    if before.len() > 1 && now.len() == 1 {
        needs_single_stack(object, "clusterIP", errors);
    }
}

/// `ipFamilies`.
///
/// Upstream: core.validateUpgradeDowngradeIPFamilies
pub(super) fn families(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if has_external_name(object, old) || is_headless(object) || is_headless(old) {
        return;
    }
    let now = object.get("spec.ipFamilies");
    let before = old.get("spec.ipFamilies");
    let addresses = object.get("spec.clusterIPs");
    if now.len() == before.len() {
        // One error for each changed family, all at the first item.
        let changed = before.list().iter().zip(now.list()).filter(|(before, now)| before != now);
        errors.extend(changed.map(|_| now.item(0).with_value(now.value()).invalid(IMMUTABLE)));
        return;
    }
    if before.len() > now.len() && addresses.is_empty() {
        errors.push(now.item(0).with_value(now.value()).invalid("primary ipFamily can not be unset"));
    }
    // kube-apiserver shows the addresses here.
    if is_first_changed(&now, &before) {
        errors.push(now.item(0).with_value(addresses.value()).invalid(IMMUTABLE));
    }
    if before.len() > 1 && now.len() == 1 {
        needs_single_stack(object, "ipFamily", errors);
    }
}

/// `loadBalancerClass`.
///
/// Upstream: core.validateLoadBalancerClassField
pub(super) fn class(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let now = object.get("spec.loadBalancerClass");
    let before = old.get("spec.loadBalancerClass");
    if ty(object) == "LoadBalancer" && ty(old) == "LoadBalancer" && now.value() != before.value() {
        errors.push(now.invalid(IMMUTABLE));
    }
}

/// `healthCheckNodePort`.
///
/// Upstream: core.validateServiceExternalTrafficFieldsUpdate
pub(super) fn health_check(object: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let now = object.get("spec.healthCheckNodePort");
    let before = old.get("spec.healthCheckNodePort");
    if needs_health_check(object) && needs_health_check(old) && now.int() != before.int() {
        errors.push(now.forbidden("field is immutable"));
    }
}

fn has_external_name(object: &FieldValue<'_>, old: &FieldValue<'_>) -> bool {
    ty(object) == "ExternalName" || ty(old) == "ExternalName"
}

fn is_first_changed(now: &FieldValue<'_>, before: &FieldValue<'_>) -> bool {
    matches!((now.list().first(), before.list().first()), (Some(now), Some(before)) if now != before)
}

fn needs_single_stack(object: &FieldValue<'_>, released: &str, errors: &mut ErrorList) {
    let policy = object.get("spec.ipFamilyPolicy");
    if policy.text() != "SingleStack" {
        let detail = format!("must be set to 'SingleStack' when releasing the secondary {released}");
        errors.push(policy.invalid(detail));
    }
}
