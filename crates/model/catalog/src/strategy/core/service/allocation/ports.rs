//! Node ports that a write of a Service allocates and releases: one for each port, and one for health checks.

use super::{AllocationError, HEALTH_CHECK, NodePortError, NodePortRange};
use crate::cells::count_at;
use crate::fields::{definition, items_mut, set, set_at};
use crate::strategy::core::service::{ServiceType, needs_health_check_node_port, ty};
use pintle_meta::{FieldError, Value};
use std::collections::{BTreeSet, HashMap, HashSet};

/// First port that a dry run makes up. It is above the default range.
const FIRST_DUMMY_PORT: i64 = 32_769;

/// Parameters of a node port allocation.
pub struct NodePortAllocation<'a> {
    /// Node ports of the cluster. The caller stores them after the allocation.
    pub ports: &'a mut NodePortRange,
    /// Random number below its argument.
    pub random: &'a mut dyn FnMut(u64) -> u64,
    /// Ports that a dry run has taken; `None` for other writes. kube-apiserver does not check their range.
    pub dry_run: Option<BTreeSet<i64>>,
}

/// Allocates the node ports that a Service needs in addition to those of `old`, and returns the ones to release once it
/// is stored.
///
/// # Errors
/// A requested port is not available, or no port is free.
pub fn allocate_node_ports(
    service: &mut Value,
    old: Option<&Value>,
    allocation: &mut NodePortAllocation<'_>,
) -> Result<Vec<i64>, AllocationError> {
    let mut released = Vec::new();
    match (has_node_ports(service), old) {
        (true, None) => init_node_ports(service, allocation)?,
        (true, Some(old)) => {
            update_node_ports(service, old, allocation)?;
            let new_node_ports: HashSet<i64> = service_node_ports(service).into_iter().collect();
            released
                .extend(service_node_ports(old).into_iter().filter(|port| !new_node_ports.contains(port)));
        }
        (false, Some(old)) if has_node_ports(old) => released.extend(service_node_ports(old)),
        (false, _) => {}
    }

    match (old.is_some_and(needs_health_check_node_port), needs_health_check_node_port(service)) {
        (false, true) => alloc_health_check_node_port(service, allocation)?,
        (true, false) => released.extend(old.map(|old| count_at(old, &HEALTH_CHECK))),
        _ => {}
    }

    released.retain(|port| *port != 0);
    Ok(released)
}

/// Node ports of a Service without duplicates.
pub fn allocated_node_ports(service: &Value) -> Vec<i64> {
    let mut node_ports = service_node_ports(service);
    node_ports.push(count_at(service, &HEALTH_CHECK));
    node_ports.retain(|port| *port != 0);
    node_ports.sort_unstable();
    node_ports.dedup();
    node_ports
}

impl NodePortAllocation<'_> {
    fn allocate(&mut self, port: i64) -> Result<(), NodePortError> {
        let Some(taken) = &mut self.dry_run else { return self.ports.allocate(port) };
        if self.ports.has(port) || taken.contains(&port) {
            return Err(NodePortError::Taken);
        }

        taken.insert(port);
        Ok(())
    }

    /// Upstream: portallocator.PortAllocationOperation.AllocateNext
    fn allocate_next(&mut self) -> Result<i64, NodePortError> {
        if let Some(taken) = &mut self.dry_run {
            let port = taken.last().map_or(FIRST_DUMMY_PORT, |highest| (highest + 1).max(1));
            taken.insert(port);
            return Ok(port);
        }

        self.ports.allocate_next(self.random)
    }

    fn allocate_next_for_port(&mut self) -> Result<i64, AllocationError> {
        self.allocate_next()
            .map_err(|error| AllocationError::Internal(format!("failed to allocate a nodePort: {error}")))
    }

    fn allocate_for_port(&mut self, index: usize, port: i64) -> Result<(), AllocationError> {
        let path = || format!("spec.ports[{index}].nodePort");
        self.allocate(port).map_err(|error| {
            AllocationError::Invalid(vec![FieldError::invalid(path(), &Value::from(port), error.to_string())])
        })
    }
}

/// Ports of a new Service. Ports with the same number, for example for TCP and UDP, share a node port.
fn init_node_ports(
    service: &mut Value,
    allocation: &mut NodePortAllocation<'_>,
) -> Result<(), AllocationError> {
    let should_allocate = should_allocate_node_ports(service);
    let ports: Vec<(i64, i64)> = ports_and_node_ports(service);

    // First requested node port of each port number.
    let mut first_requested: HashMap<i64, i64> = HashMap::new();
    for (port, requested) in ports.iter().filter(|(_, requested)| *requested != 0) {
        first_requested.entry(*port).or_insert(*requested);
    }

    let mut assigned: HashMap<i64, i64> = HashMap::new();
    for (index, (port, requested)) in ports.into_iter().enumerate() {
        if requested == 0 && !should_allocate {
            continue;
        }

        let shared = assigned.get(&port).copied();
        let node_port = match shared {
            Some(shared) if requested == 0 || requested == shared => shared,
            Some(_) => {
                allocation.allocate_for_port(index, requested)?;
                continue;
            }
            None => match first_requested.get(&port) {
                Some(first_requested) => {
                    allocation.allocate_for_port(index, *first_requested)?;
                    *first_requested
                }
                None => allocation.allocate_next_for_port()?,
            },
        };

        set_node_port(service, index, node_port);
        assigned.insert(port, node_port);
    }
    Ok(())
}

/// Ports of an updated Service, which keeps those it has.
fn update_node_ports(
    service: &mut Value,
    old: &Value,
    allocation: &mut NodePortAllocation<'_>,
) -> Result<(), AllocationError> {
    let should_allocate = should_allocate_node_ports(service);
    let old_node_ports: HashSet<i64> = service_node_ports(old).into_iter().collect();
    let mut allocated = HashSet::new();
    let mut seen = HashSet::new();

    for (index, (_, requested)) in ports_and_node_ports(service).into_iter().enumerate() {
        if requested == 0 && !should_allocate {
            continue;
        }

        let mut node_port = requested;
        if requested == 0 {
            node_port = allocation.allocate_next_for_port()?;
            set_node_port(service, index, node_port);
        } else if !old_node_ports.contains(&requested) && !allocated.contains(&requested) {
            allocation.allocate_for_port(index, requested)?;
            allocated.insert(requested);
        }

        let protocol = service.items_at(&["spec", "ports"])[index].text_at(&["protocol"]).to_owned();
        let pair = (protocol, node_port);
        if seen.contains(&pair) {
            let message = format!("duplicate nodePort: {{{} {node_port}}}", pair.0);
            return Err(AllocationError::Unclassified(message));
        }
        seen.insert(pair);
    }
    Ok(())
}

fn alloc_health_check_node_port(
    service: &mut Value,
    allocation: &mut NodePortAllocation<'_>,
) -> Result<(), AllocationError> {
    let requested = count_at(service, &HEALTH_CHECK);
    if requested != 0 {
        return allocation.allocate(requested).map_err(|error| {
            AllocationError::Internal(format!(
                "failed to allocate requested HealthCheck NodePort {requested}: {error}"
            ))
        });
    }

    let node_port = allocation.allocate_next().map_err(|error| {
        AllocationError::Internal(format!("failed to allocate a HealthCheck NodePort 0: {error}"))
    })?;
    set_at(ty(), service, &HEALTH_CHECK, node_port);
    Ok(())
}

/// Whether the type of the service has node ports.
pub fn has_node_ports(service: &Value) -> bool {
    matches!(ServiceType::of(service), ServiceType::NodePort | ServiceType::LoadBalancer)
}

/// Whether the service gets node ports that it does not request.
fn should_allocate_node_ports(service: &Value) -> bool {
    let allocates_node_ports =
        service.at(&["spec", "allocateLoadBalancerNodePorts"]).and_then(Value::as_bool);
    ServiceType::of(service) == ServiceType::NodePort || allocates_node_ports.unwrap_or(true)
}

/// Port and node port, or 0.
fn ports_and_node_ports(service: &Value) -> Vec<(i64, i64)> {
    let pair = |port: &Value| (count_at(port, &["port"]), count_at(port, &["nodePort"]));
    service.items_at(&["spec", "ports"]).iter().map(pair).collect()
}

fn service_node_ports(service: &Value) -> Vec<i64> {
    ports_and_node_ports(service)
        .into_iter()
        .map(|(_, node_port)| node_port)
        .filter(|port| *port != 0)
        .collect()
}

fn set_node_port(service: &mut Value, index: usize, node_port: i64) {
    let ty = definition("io.k8s.api.core.v1.ServicePort");
    if let Some(port) = items_mut(service, &["spec", "ports"]).get_mut(index) {
        set(ty, port, "nodePort", node_port);
    }
}
