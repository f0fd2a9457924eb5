//! IP families of a Service: those it requests, completed by those of the cluster.

use super::{CLUSTER_IP, CLUSTER_IPS, FAMILIES, NONE, POLICY};
use super::{families, has_no_selector, ips, is_external_name, is_unchanged_prefer_dual_stack};
use crate::cells::is_set;
use crate::feature_gates::FeatureGates;
use crate::fields::set_at;
use crate::strategy::core::service::ty;
use crate::validation::validate_service_cluster_ips_related_fields;
use pintle_meta::net::is_ipv6;
use pintle_meta::{FieldError, Value};
use pintle_schema::validation::{ErrorList, FieldValue};
use std::net::IpAddr;

const SINGLE_STACK: &str = "SingleStack";
const REQUIRE_DUAL_STACK: &str = "RequireDualStack";

/// IP family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IpFamily {
    /// IPv4.
    V4,
    /// IPv6.
    V6,
}

impl IpFamily {
    /// Family of an address.
    pub fn of(address: IpAddr) -> IpFamily {
        if address.is_ipv4() { IpFamily::V4 } else { IpFamily::V6 }
    }

    pub(super) fn of_text(address: &str) -> IpFamily {
        if is_ipv6(address) { IpFamily::V6 } else { IpFamily::V4 }
    }

    /// Name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            IpFamily::V4 => "IPv4",
            IpFamily::V6 => "IPv6",
        }
    }

    pub(super) fn parse(word: &str) -> Option<IpFamily> {
        [IpFamily::V4, IpFamily::V6].into_iter().find(|family| family.as_str() == word)
    }

    pub(super) fn other(self) -> IpFamily {
        match self {
            IpFamily::V4 => IpFamily::V6,
            IpFamily::V6 => IpFamily::V4,
        }
    }
}

/// Sets `ipFamilyPolicy` and `ipFamilies`, and drops the secondary cluster IP if the policy becomes SingleStack.
pub(super) fn init_ip_family_fields(
    service: &mut Value,
    old: Option<&Value>,
    cluster: &[IpFamily],
    gates: FeatureGates,
) -> Result<(), Vec<FieldError>> {
    if is_external_name(service) || old.is_some_and(|old| is_unchanged_prefer_dual_stack(service, old)) {
        return Ok(());
    }

    if !is_set(service, &POLICY) {
        let policy = default_policy(service, old).to_owned();
        set_at(ty(), service, &POLICY, policy);
    }

    let mut errors = ErrorList::new();
    let old_service = old.map(|old| FieldValue::root(old, ty()));
    validate_service_cluster_ips_related_fields(
        &FieldValue::root(service, ty()),
        old_service.as_ref(),
        gates,
        &mut errors,
    );
    if !errors.is_empty() {
        return Err(errors.into_vec());
    }

    if let Some(old) = old {
        release_secondary(service, old, &mut errors);
    }
    validate_single_stack(service, &mut errors);
    infer_families(service, cluster, &mut errors);
    if !errors.is_empty() {
        return Err(errors.into_vec());
    }

    // Headless services without a selector can have families that the cluster does not have.
    if service.text_at(&CLUSTER_IP) == NONE && has_no_selector(service) {
        add_missing_families(service, cluster, true);
        return Ok(());
    }

    validate_against_cluster(service, cluster, &mut errors);
    if !errors.is_empty() {
        return Err(errors.into_vec());
    }

    add_missing_families(service, cluster, cluster.len() > 1);
    Ok(())
}

/// SingleStack by default, so that a cluster that becomes dual-stack does not change existing services.
fn default_policy<'a>(service: &Value, old: Option<&'a Value>) -> &'a str {
    match old.map(|old| old.text_at(&POLICY)) {
        Some(old_policy) if !old_policy.is_empty() => old_policy,
        _ if service.text_at(&CLUSTER_IP) == NONE && has_no_selector(service) => REQUIRE_DUAL_STACK,
        _ => SINGLE_STACK,
    }
}

/// SingleStack releases the secondary address and family. Other policies cannot lose them.
fn release_secondary(service: &mut Value, old: &Value, errors: &mut ErrorList) {
    let is_single_stack = service.text_at(&POLICY) == SINGLE_STACK;
    for (member, noun) in [(CLUSTER_IPS, "cluster IP"), (FAMILIES, "IP family")] {
        let list =
            |service: &Value| service.at(&member).and_then(Value::as_list).cloned().unwrap_or_default();
        let old_list = list(old);
        let new_list = list(service);

        if is_single_stack && old_list == new_list && new_list.len() > 1 {
            set_at(ty(), service, &member, new_list.iter().take(1).cloned().collect::<Value>());
        } else if !is_single_stack && !new_list.is_empty() && new_list.len() < old_list.len() {
            let detail = format!("must be 'SingleStack' to release the secondary {noun}");
            errors.push(policy_error(service, &detail));
        }
    }
}

/// SingleStack allows one address and one family.
fn validate_single_stack(service: &Value, errors: &mut ErrorList) {
    if service.text_at(&POLICY) != SINGLE_STACK {
        return;
    }

    for (list, noun) in [(ips(service), "cluster IPs"), (families(service), "IP families")] {
        if list.len() == 2 {
            let detail =
                format!("must be 'RequireDualStack' or 'PreferDualStack' when multiple {noun} are specified");
            errors.push(policy_error(service, &detail));
        }
    }
}

/// Adds the families of the requested addresses, which the cluster must have.
fn infer_families(service: &mut Value, cluster: &[IpFamily], errors: &mut ErrorList) {
    let specified_count = families(service).len();
    let addresses =
        ips(service).iter().map(|ip| ip.as_str().unwrap_or_default()).take_while(|ip| *ip != NONE);

    let mut list: Vec<Value> = families(service).to_vec();
    for (index, family) in addresses.map(IpFamily::of_text).enumerate().skip(specified_count) {
        if cluster.contains(&family) {
            list.push(family.as_str().into());
        } else {
            let detail = format!("{} is not configured on this cluster", family.as_str());
            let path = format!("spec.clusterIPs[{index}]");
            errors.push(FieldError::invalid(path, &service["spec"]["clusterIPs"], detail));
        }
    }

    if list.len() > specified_count {
        set_at(ty(), service, &FAMILIES, list.into_iter().collect::<Value>());
    }
}

fn validate_against_cluster(service: &Value, cluster: &[IpFamily], errors: &mut ErrorList) {
    if service.text_at(&POLICY) == REQUIRE_DUAL_STACK && cluster.len() < 2 {
        errors.push(policy_error(service, "this cluster is not configured for dual-stack services"));
    }

    for (index, family) in families(service).iter().enumerate() {
        if !family.as_str().and_then(IpFamily::parse).is_some_and(|family| cluster.contains(&family)) {
            let path = format!("spec.ipFamilies[{index}]");
            errors.push(FieldError::invalid(path, family, "not configured on this cluster"));
        }
    }
}

/// Adds the primary family of the cluster if there is none, and the other one for dual-stack policies.
fn add_missing_families(service: &mut Value, cluster: &[IpFamily], may_have_two: bool) {
    let specified = families(service).first().and_then(Value::as_str).and_then(IpFamily::parse);
    let Some(first) = specified.or(cluster.first().copied()) else { return };

    let mut list = families(service).to_vec();
    if list.is_empty() {
        list.push(first.as_str().into());
    }
    if list.len() == 1 && may_have_two && service.text_at(&POLICY) != SINGLE_STACK {
        list.push(first.other().as_str().into());
    }

    if list.len() > families(service).len() {
        set_at(ty(), service, &FAMILIES, list.into_iter().collect::<Value>());
    }
}

fn policy_error(service: &Value, detail: &str) -> FieldError {
    FieldError::invalid("spec.ipFamilyPolicy", &service["spec"]["ipFamilyPolicy"], detail)
}
