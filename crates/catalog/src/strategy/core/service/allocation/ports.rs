//! Node ports that a write of a Service allocates and releases: one for each port, and one for health checks.

use super::kept::has_health_check;
use super::{AllocationError, HEALTH_CHECK, NodePortError, NodePortRange};
use crate::cells::count_at;
use crate::fields::{definition, items_mut, set, set_at};
use crate::strategy::core::service::{ServiceType, ty};
use pintle_meta::{FieldError, Value};
use std::collections::{BTreeSet, HashMap, HashSet};

/// First port that a dry run makes up. It is above the default range.
const FIRST_DUMMY_PORT: i64 = 32_769;

/// Parameters of a node port allocation.
pub struct NodePortAllocation<'a> {
    /// Node ports of the cluster. The caller stores them after the allocation.
    pub ports: &'a mut NodePortRange,
    /// Random number below its argument.
    pub chance: &'a mut dyn FnMut(u64) -> u64,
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
    choice: &mut NodePortAllocation<'_>,
) -> Result<Vec<i64>, AllocationError> {
    let mut left = Vec::new();
    match (has_node_ports(service), old) {
        (true, None) => allocate_all(service, choice)?,
        (true, Some(old)) => {
            allocate_missing(service, old, choice)?;
            let now: HashSet<i64> = numbers(service).into_iter().collect();
            left.extend(numbers(old).into_iter().filter(|port| !now.contains(port)));
        }
        (false, Some(old)) if has_node_ports(old) => left.extend(numbers(old)),
        (false, _) => {}
    }
    match (old.is_some_and(has_health_check), has_health_check(service)) {
        (false, true) => allocate_health_check(service, choice)?,
        (true, false) => left.extend(old.map(|old| count_at(old, &HEALTH_CHECK))),
        _ => {}
    }
    left.retain(|port| *port != 0);
    Ok(left)
}

/// Node ports of a Service without duplicates.
pub fn allocated_node_ports(service: &Value) -> Vec<i64> {
    let mut held = numbers(service);
    held.push(count_at(service, &HEALTH_CHECK));
    held.retain(|port| *port != 0);
    held.sort_unstable();
    held.dedup();
    held
}

impl NodePortAllocation<'_> {
    fn take(&mut self, port: i64) -> Result<(), NodePortError> {
        let Some(taken) = &mut self.dry_run else { return self.ports.allocate(port) };
        if self.ports.has(port) || !taken.insert(port) {
            return Err(NodePortError::Taken);
        }
        Ok(())
    }

    /// Upstream: portallocator.PortAllocationOperation.AllocateNext
    fn take_any(&mut self) -> Result<i64, AllocationError> {
        if let Some(taken) = &mut self.dry_run {
            let port = taken.last().map_or(FIRST_DUMMY_PORT, |highest| (highest + 1).max(1));
            taken.insert(port);
            return Ok(port);
        }

        let any = self.ports.allocate_next(self.chance);
        any.map_err(|why| AllocationError::Internal(format!("failed to allocate a nodePort: {why}")))
    }

    fn take_for(&mut self, at: usize, port: i64) -> Result<(), AllocationError> {
        let path = || format!("spec.ports[{at}].nodePort");
        self.take(port).map_err(|why| {
            AllocationError::Invalid(vec![FieldError::invalid(path(), &Value::from(port), why.to_string())])
        })
    }
}

/// Ports of a new Service. Ports with the same number, for example for TCP and UDP, share a node port.
fn allocate_all(service: &mut Value, choice: &mut NodePortAllocation<'_>) -> Result<(), AllocationError> {
    let automatic = allocates_automatically(service);
    let requested: Vec<(i64, i64)> = pairs(service);
    // First requested node port of each port number.
    let mut named: HashMap<i64, i64> = HashMap::new();
    for (port, wanted) in requested.iter().filter(|(_, wanted)| *wanted != 0) {
        named.entry(*port).or_insert(*wanted);
    }
    let mut chosen: HashMap<i64, i64> = HashMap::new();
    for (at, (port, wanted)) in requested.into_iter().enumerate() {
        if wanted == 0 && !automatic {
            continue;
        }
        let shared = chosen.get(&port).copied();
        let node_port = match shared {
            Some(shared) if wanted == 0 || wanted == shared => shared,
            Some(_) => {
                choice.take_for(at, wanted)?;
                continue;
            }
            None => match named.get(&port) {
                Some(named) => {
                    choice.take_for(at, *named)?;
                    *named
                }
                None => choice.take_any()?,
            },
        };
        set_node_port(service, at, node_port);
        chosen.insert(port, node_port);
    }
    Ok(())
}

/// Ports of an updated Service, which keeps those it has.
fn allocate_missing(
    service: &mut Value,
    old: &Value,
    choice: &mut NodePortAllocation<'_>,
) -> Result<(), AllocationError> {
    let automatic = allocates_automatically(service);
    let had: HashSet<i64> = numbers(old).into_iter().collect();
    let mut taken = HashSet::new();
    let mut seen = HashSet::new();
    for (at, (_, wanted)) in pairs(service).into_iter().enumerate() {
        if wanted == 0 && !automatic {
            continue;
        }
        let mut node_port = wanted;
        if wanted == 0 {
            node_port = choice.take_any()?;
            set_node_port(service, at, node_port);
        } else if !had.contains(&wanted) && taken.insert(wanted) {
            choice.take_for(at, wanted)?;
        }
        let protocol = service.items_at(&["spec", "ports"])[at].text_at(&["protocol"]).to_owned();
        let pair = (protocol, node_port);
        if seen.contains(&pair) {
            return Err(AllocationError::Unclassified(format!(
                "duplicate nodePort: {{{} {}}}",
                pair.0, pair.1
            )));
        }
        seen.insert(pair);
    }
    Ok(())
}

fn allocate_health_check(
    service: &mut Value,
    choice: &mut NodePortAllocation<'_>,
) -> Result<(), AllocationError> {
    let requested = count_at(service, &HEALTH_CHECK);
    if requested != 0 {
        return choice.take(requested).map_err(|why| {
            AllocationError::Internal(format!(
                "failed to allocate requested HealthCheck NodePort {requested}: {why}"
            ))
        });
    }
    let any = choice.ports.allocate_next(choice.chance).map_err(|why| {
        AllocationError::Internal(format!("failed to allocate a HealthCheck NodePort 0: {why}"))
    })?;
    set_at(ty(), service, &HEALTH_CHECK, any);
    Ok(())
}

/// Whether the type of the service has node ports.
pub fn has_node_ports(service: &Value) -> bool {
    matches!(ServiceType::of(service), ServiceType::NodePort | ServiceType::LoadBalancer)
}

/// Whether the service gets node ports that it does not request.
fn allocates_automatically(service: &Value) -> bool {
    let wants = service.at(&["spec", "allocateLoadBalancerNodePorts"]).and_then(Value::as_bool);
    ServiceType::of(service) == ServiceType::NodePort || wants.unwrap_or(true)
}

/// Port and node port, or 0.
fn pairs(service: &Value) -> Vec<(i64, i64)> {
    let pair = |port: &Value| (count_at(port, &["port"]), count_at(port, &["nodePort"]));
    service.items_at(&["spec", "ports"]).iter().map(pair).collect()
}

fn numbers(service: &Value) -> Vec<i64> {
    pairs(service).into_iter().map(|(_, node_port)| node_port).filter(|port| *port != 0).collect()
}

fn set_node_port(service: &mut Value, at: usize, node_port: i64) {
    let ty = definition("io.k8s.api.core.v1.ServicePort");
    if let Some(port) = items_mut(service, &["spec", "ports"]).get_mut(at) {
        set(ty, port, "nodePort", node_port);
    }
}
