//! Cluster IPs that a write of a Service allocates and releases.

use super::{
    CLUSTER_IP, CLUSTER_IPS, IpFamily, families, ips, is_external_name, is_headless,
    is_unchanged_prefer_dual_stack,
};
use crate::fields::set_at;
use crate::strategy::core::service::ty;
use pintle_meta::Value;
use pintle_meta::net::parse_ip;
use std::net::IpAddr;

/// Cluster IPs to allocate and to release.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterIpChange {
    /// Allocated before the write.
    pub requested: Vec<ClusterIpRequest>,
    /// Released after the write.
    pub released: Vec<IpAddr>,
}

/// Cluster IP to allocate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterIpRequest {
    /// Index in `clusterIPs`.
    pub index: usize,
    /// IP family.
    pub family: IpFamily,
    /// Requested address; `None` for any.
    pub address: Option<IpAddr>,
}

/// Cluster IPs that a create or an update of `old` allocates and releases.
pub fn cluster_ip_change(service: &Value, old: Option<&Value>) -> ClusterIpChange {
    let Some(old) = old else { return allocations(service, 0) };
    if is_unchanged_prefer_dual_stack(service, old) {
        return ClusterIpChange::default();
    }

    if is_external_name(old) {
        return allocations(service, 0);
    }
    if is_headless(old) {
        return ClusterIpChange::default();
    }
    if is_external_name(service) {
        return ClusterIpChange { released: allocated_cluster_ips(old), ..ClusterIpChange::default() };
    }

    // An update between single-stack and dual-stack changes only the secondary address.
    match (families(old).len(), families(service).len()) {
        (1, 2) => allocations(service, 1),
        (2, 1) => ClusterIpChange {
            released: allocated_cluster_ips(old).into_iter().skip(1).collect(),
            ..ClusterIpChange::default()
        },
        _ => ClusterIpChange::default(),
    }
}

/// One address of each IP family, from the index `from` on.
fn allocations(service: &Value, from: usize) -> ClusterIpChange {
    if is_external_name(service) || is_headless(service) {
        return ClusterIpChange::default();
    }

    let parse_family = |family: &Value| family.as_str().and_then(IpFamily::parse);
    let families = families(service).iter().filter_map(parse_family).enumerate().skip(from);
    let request = |(index, family)| ClusterIpRequest {
        index,
        family,
        address: ips(service).get(index).and_then(address_of),
    };
    ClusterIpChange { requested: families.map(request).collect(), released: Vec::new() }
}

/// Cluster IPs of a Service.
pub fn allocated_cluster_ips(service: &Value) -> Vec<IpAddr> {
    if is_external_name(service) || is_headless(service) {
        return Vec::new();
    }
    ips(service).iter().filter_map(address_of).collect()
}

/// An IPv4-mapped address, which is valid without `StrictIPCIDRValidation`, is allocated as IPv4.
fn address_of(cluster_ip: &Value) -> Option<IpAddr> {
    parse_ip(cluster_ip.as_str()?).map(|address| address.to_canonical())
}

/// Sets the cluster IP at this index. Those before it are set already. A requested address keeps its spelling.
pub fn set_cluster_ip(service: &mut Value, index: usize, address: IpAddr) {
    let requested = ips(service).get(index).filter(|requested| address_of(requested) == Some(address));
    let text = requested.cloned().unwrap_or_else(|| address.to_string().into());

    let mut cluster_ips = ips(service).to_vec();
    cluster_ips.truncate(index);
    cluster_ips.push(text.clone());
    cluster_ips.extend(ips(service).iter().skip(index + 1).cloned());

    set_at(ty(), service, &CLUSTER_IPS, cluster_ips.into_iter().collect::<Value>());
    if index == 0 {
        set_at(ty(), service, &CLUSTER_IP, text);
    }
}
