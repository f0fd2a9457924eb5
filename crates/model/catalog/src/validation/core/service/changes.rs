//! Updates of a service: the primary cluster IP and family are immutable, the secondary ones can be added and removed.

use super::{is_headless, needs_health_check, service_type};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Detail of errors for fields that are set once.
const IMMUTABLE: &str = "may not change once set";

/// `clusterIPs`.
///
/// Upstream: core.validateUpgradeDowngradeClusterIPs
pub(super) fn validate_upgrade_downgrade_cluster_ips(
    service: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if has_external_name(service, old) || (is_headless(service) && is_headless(old)) {
        return;
    }

    let cluster_ips = service.get("spec.clusterIPs");
    let old_cluster_ips = old.get("spec.clusterIPs");
    if cluster_ips.len() == old_cluster_ips.len() {
        for (index, (ip, old_ip)) in cluster_ips.list().iter().zip(old_cluster_ips.list()).enumerate() {
            if ip != old_ip {
                errors.push(cluster_ips.item(index).with_value(cluster_ips.value()).invalid(IMMUTABLE));
            }
        }
        return;
    }

    if cluster_ips.is_empty() {
        let detail = "primary clusterIP can not be unset";
        errors.push(cluster_ips.item(0).with_value(cluster_ips.value()).invalid(detail));
    }
    if is_first_changed(&cluster_ips, &old_cluster_ips) {
        errors.push(cluster_ips.item(0).with_value(cluster_ips.value()).invalid(IMMUTABLE));
    }
    if old_cluster_ips.len() > 1 && cluster_ips.len() == 1 {
        require_single_stack(service, "clusterIP", errors);
    }
}

/// `ipFamilies`.
///
/// Upstream: core.validateUpgradeDowngradeIPFamilies
pub(super) fn validate_upgrade_downgrade_ip_families(
    service: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    if has_external_name(service, old) || is_headless(service) || is_headless(old) {
        return;
    }

    let families = service.get("spec.ipFamilies");
    let old_families = old.get("spec.ipFamilies");
    let addresses = service.get("spec.clusterIPs");
    if families.len() == old_families.len() {
        // One error for each changed family, all at the first item.
        let changed = old_families.list().iter().zip(families.list()).filter(|(old, new)| old != new);
        errors.extend(changed.map(|_| families.item(0).with_value(families.value()).invalid(IMMUTABLE)));
        return;
    }

    if old_families.len() > families.len() && addresses.is_empty() {
        let detail = "primary ipFamily can not be unset";
        errors.push(families.item(0).with_value(families.value()).invalid(detail));
    }
    // kube-apiserver shows the addresses here.
    if is_first_changed(&families, &old_families) {
        errors.push(families.item(0).with_value(addresses.value()).invalid(IMMUTABLE));
    }
    if old_families.len() > 1 && families.len() == 1 {
        require_single_stack(service, "ipFamily", errors);
    }
}

/// `loadBalancerClass`.
///
/// Upstream: core.validateLoadBalancerClassField
pub(super) fn validate_load_balancer_class_update(
    service: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let class = service.get("spec.loadBalancerClass");
    let old_class = old.get("spec.loadBalancerClass");
    if service_type(service) == "LoadBalancer"
        && service_type(old) == "LoadBalancer"
        && class.value() != old_class.value()
    {
        errors.push(class.invalid(IMMUTABLE));
    }
}

/// `healthCheckNodePort`.
///
/// Upstream: core.validateServiceExternalTrafficFieldsUpdate
pub(super) fn validate_service_external_traffic_fields_update(
    service: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let port = service.get("spec.healthCheckNodePort");
    let old_port = old.get("spec.healthCheckNodePort");
    if needs_health_check(service) && needs_health_check(old) && port.int() != old_port.int() {
        errors.push(port.forbidden("field is immutable"));
    }
}

fn has_external_name(service: &FieldValue<'_>, old: &FieldValue<'_>) -> bool {
    service_type(service) == "ExternalName" || service_type(old) == "ExternalName"
}

fn is_first_changed(new: &FieldValue<'_>, old: &FieldValue<'_>) -> bool {
    matches!((new.list().first(), old.list().first()), (Some(new), Some(old)) if new != old)
}

fn require_single_stack(service: &FieldValue<'_>, released: &str, errors: &mut ErrorList) {
    let policy = service.get("spec.ipFamilyPolicy");
    if policy.text() != "SingleStack" {
        let detail = format!("must be set to 'SingleStack' when releasing the secondary {released}");
        errors.push(policy.invalid(detail));
    }
}
