//! Cluster IPs and node ports of Services. This module only computes what to allocate and release: the state of the
//! allocator and random numbers are parameters.

mod addresses;
mod families;
mod kept;
mod node_port_range;
mod ports;

pub use addresses::{
    ClusterIpChange, ClusterIpRequest, allocated_cluster_ips, cluster_ip_change, set_cluster_ip,
};
pub use families::IpFamily;
pub use kept::default_on_read_ip_families;
pub use node_port_range::{NodePortError, NodePortRange};
pub use ports::{NodePortAllocation, allocate_node_ports, allocated_node_ports, has_node_ports};

use crate::feature_gates::FeatureGates;
use pintle_meta::{FieldError, Value};

const CLUSTER_IP: [&str; 2] = ["spec", "clusterIP"];
const CLUSTER_IPS: [&str; 2] = ["spec", "clusterIPs"];
const FAMILIES: [&str; 2] = ["spec", "ipFamilies"];
const POLICY: [&str; 2] = ["spec", "ipFamilyPolicy"];
const HEALTH_CHECK: [&str; 2] = ["spec", "healthCheckNodePort"];

/// `clusterIP` of a headless service.
const NONE: &str = "None";

/// Why a Service cannot get its addresses or ports.
#[derive(Clone, Debug, PartialEq)]
pub enum AllocationError {
    /// Invalid request.
    Invalid(Vec<FieldError>),
    /// No free address or port.
    Internal(String),
    /// Error without a status reason in kube-apiserver.
    Unclassified(String),
}

/// Sets the allocated fields that the client omits: values of `old` are kept, `clusterIP` and `clusterIPs` agree, and
/// IP families and their policy follow from the families of the cluster, primary first.
///
/// # Errors
/// Fields that contradict each other or the cluster.
pub fn default_allocated(
    service: &mut Value,
    old: Option<&Value>,
    cluster: &[IpFamily],
    gates: FeatureGates,
) -> Result<(), Vec<FieldError>> {
    if let Some(old) = old {
        kept::patch_allocated_values(service, old);
    }
    kept::normalize_cluster_ips(service, old);
    families::init_ip_family_fields(service, old, cluster, gates)
}

fn type_of(service: &Value) -> &str {
    service.text_at(&["spec", "type"])
}

/// Whether the service is an alias of an external name, and so has no cluster IP.
fn is_external_name(service: &Value) -> bool {
    type_of(service) == "ExternalName"
}

fn ips(service: &Value) -> &[Value] {
    service.items_at(&CLUSTER_IPS)
}

fn families(service: &Value) -> &[Value] {
    service.items_at(&FAMILIES)
}

fn is_headless(service: &Value) -> bool {
    ips(service).first().is_some_and(|first| first.as_str() == Some(NONE))
}

/// Whether the endpoints are managed by the user.
fn has_no_selector(service: &Value) -> bool {
    service.at(&["spec", "selector"]).is_none_or(Value::is_empty)
}

/// Whether an update leaves a PreferDualStack service unchanged. The families of the cluster may have changed, but do
/// not affect it then.
fn is_unchanged_prefer_dual_stack(service: &Value, old: &Value) -> bool {
    let is_prefer_dual_stack = |policy: &str| policy == "PreferDualStack";
    let old_policy = old.text_at(&POLICY);
    type_of(old) == type_of(service)
        && matches!(type_of(service), "ClusterIP" | "NodePort" | "LoadBalancer")
        && is_prefer_dual_stack(service.text_at(&POLICY))
        && (old_policy.is_empty() || is_prefer_dual_stack(old_policy))
        && ips(old) == ips(service)
        && families(old) == families(service)
}

#[cfg(test)]
mod tests;
