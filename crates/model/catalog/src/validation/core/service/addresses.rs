//! Cluster IPs of services: at most one of each IP family. Also validated before allocation, when only the client's
//! values are set.

use super::{is_headless, service_type};
use crate::feature_gates::FeatureGates;
use crate::validation::addresses::validate_legacy_ip;
use crate::validation::field_rules::{optional_enum, validate_enum};
use pintle_meta::Value;
use pintle_meta::net::is_ipv6;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Cluster IPs, their families and the family policy. Addresses of `old` are always valid.
///
/// Upstream: core.ValidateServiceClusterIPsRelatedFields
pub(crate) fn validate_service_cluster_ips_related_fields(
    service: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    if service_type(service) == "ExternalName" {
        return;
    }

    let addresses = service.get("spec.clusterIPs");
    validate_primary_cluster_ip(&service.get("spec.clusterIP"), &addresses, errors);
    validate_ip_families(&service.get("spec.ipFamilies"), errors);

    let policy = service.get("spec.ipFamilyPolicy");
    optional_enum(&policy, &["PreferDualStack", "RequireDualStack", "SingleStack"], errors);

    let are_valid = validate_addresses(&addresses, old, gates, errors);
    if addresses.len() > 2 {
        errors.push(addresses.invalid("may only hold up to 2 values"));
    }

    // Invalid addresses have no family.
    if are_valid {
        validate_address_families(service, &addresses, errors);
    }
}

/// `clusterIP` equals the first of `clusterIPs`.
fn validate_primary_cluster_ip(
    cluster_ip: &FieldValue<'_>,
    addresses: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    match (cluster_ip.text(), addresses.list().first()) {
        ("", None) => {}
        ("", Some(_)) => errors.push(addresses.invalid("must be empty when `clusterIP` is not specified")),
        (_, None) => errors.push(addresses.required("")),
        (cluster_ip, Some(first_address)) if first_address.as_str() != Some(cluster_ip) => {
            errors.push(addresses.invalid("first value must match `clusterIP`"));
        }
        _ => {}
    }
}

fn validate_ip_families(families: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen = Lookup::new();
    for family in families.items() {
        validate_enum(&family, &["IPv4", "IPv6"], errors);
        if !seen.add(family.text()) {
            errors.push(family.duplicate());
        }
    }
}

/// Whether all are IP addresses, or the only one is `None`.
fn validate_addresses(
    addresses: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) -> bool {
    let old_addresses = old.map(|old| old.get("spec.clusterIPs"));
    let valid_old_ips = Lookup::of(old_addresses.iter().flat_map(FieldValue::list).filter_map(Value::as_str));

    let mut are_valid = true;
    for (index, address) in addresses.items().enumerate() {
        if index == 0 && address.text() == "None" {
            if addresses.len() > 1 {
                are_valid = false;
                errors.push(addresses.invalid("'None' must be the first and only value"));
            }
            continue;
        }
        are_valid &= validate_legacy_ip(&address, &valid_old_ips, gates, errors);
    }
    are_valid
}

fn validate_address_families(service: &FieldValue<'_>, addresses: &FieldValue<'_>, errors: &mut ErrorList) {
    let holds_ipv6 = |field: &FieldValue<'_>| is_ipv6(field.text());
    if addresses.len() > 1 {
        let is_first_ipv6 = holds_ipv6(&addresses.item(0));
        if addresses.items().all(|address| holds_ipv6(&address) == is_first_ipv6) {
            errors.push(addresses.invalid("may specify no more than one IP for each IP family"));
        }
    }

    if is_headless(service) {
        return;
    }
    let families = service.get("spec.ipFamilies");
    for (index, (address, family)) in addresses.items().zip(families.items()).enumerate() {
        let family = family.text();
        if matches!((family, holds_ipv6(&address)), ("IPv4", true) | ("IPv6", false)) {
            let detail = format!("expected an {family} value as indicated by `ipFamilies[{index}]`");
            errors.push(address.invalid(detail));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog;
    use pintle_meta::{Value, value::parse};

    #[test]
    fn rejects_addresses_of_other_families() {
        for (spec, wanted) in [
            (r#"{}"#, vec![]),
            (r#"{"clusterIP":"None","clusterIPs":["None"],"ipFamilies":["IPv6","IPv4"]}"#, vec![]),
            (r#"{"type":"ExternalName","clusterIP":"x"}"#, vec![]),
            (r#"{"clusterIP":"1.1.1.1"}"#, vec!["spec.clusterIPs: Required value"]),
            (
                r#"{"clusterIP":"1.1.1.1","clusterIPs":["1.1.1.2"]}"#,
                vec![r#"spec.clusterIPs: Invalid value: ["1.1.1.2"]: first value must match `clusterIP`"#],
            ),
            (
                r#"{"clusterIPs":["1.1.1.1"]}"#,
                vec![
                    r#"spec.clusterIPs: Invalid value: ["1.1.1.1"]: must be empty when `clusterIP` is not specified"#,
                ],
            ),
            (
                r#"{"ipFamilies":["IPv5","IPv4","IPv4"],"ipFamilyPolicy":"Odd"}"#,
                vec![
                    r#"spec.ipFamilies[0]: Unsupported value: "IPv5": supported values: "IPv4", "IPv6""#,
                    r#"spec.ipFamilies[2]: Duplicate value: "IPv4""#,
                    r#"spec.ipFamilyPolicy: Unsupported value: "Odd": supported values: "PreferDualStack", "RequireDualStack", "SingleStack""#,
                ],
            ),
            (
                r#"{"clusterIP":"None","clusterIPs":["None","::1"]}"#,
                vec![
                    r#"spec.clusterIPs: Invalid value: ["None","::1"]: 'None' must be the first and only value"#,
                ],
            ),
            (
                r#"{"clusterIP":"01.1.1.1","clusterIPs":["01.1.1.1"]}"#,
                vec![r#"spec.clusterIPs[0]: Invalid value: "01.1.1.1": must not have leading 0s"#],
            ),
            (
                r#"{"clusterIP":"1.1.1.1","clusterIPs":["1.1.1.1","1.1.1.2","1.1.1.3"]}"#,
                vec![
                    r#"spec.clusterIPs: Invalid value: ["1.1.1.1","1.1.1.2","1.1.1.3"]: may only hold up to 2 values"#,
                    r#"spec.clusterIPs: Invalid value: ["1.1.1.1","1.1.1.2","1.1.1.3"]: may specify no more than one IP for each IP family"#,
                ],
            ),
            (
                r#"{"clusterIP":"1.1.1.1","clusterIPs":["1.1.1.1","::1"],"ipFamilies":["IPv6","IPv4"]}"#,
                vec![
                    r#"spec.clusterIPs[0]: Invalid value: "1.1.1.1": expected an IPv6 value as indicated by `ipFamilies[0]`"#,
                    r#"spec.clusterIPs[1]: Invalid value: "::1": expected an IPv4 value as indicated by `ipFamilies[1]`"#,
                ],
            ),
        ] {
            assert_eq!(errors(spec, None), wanted, "{spec}");
        }
    }

    #[test]
    fn update_keeps_address_with_leading_zeros() {
        let old = Value::from([("spec", parse(br#"{"clusterIPs":["01.1.1.1"]}"#).unwrap())]);
        assert!(errors(r#"{"clusterIP":"01.1.1.1","clusterIPs":["01.1.1.1"]}"#, Some(&old)).is_empty());
    }

    fn errors(spec: &str, old: Option<&Value>) -> Vec<String> {
        let service = Value::from([("spec", parse(spec.as_bytes()).unwrap())]);
        let mut errors = ErrorList::new();
        let ty = catalog().definition("io.k8s.api.core.v1.Service").unwrap();

        let old = old.map(|old| FieldValue::root(old, ty));
        validate_service_cluster_ips_related_fields(
            &FieldValue::root(&service, ty),
            old.as_ref(),
            FeatureGates::default(),
            &mut errors,
        );
        errors.iter().map(ToString::to_string).collect()
    }
}
