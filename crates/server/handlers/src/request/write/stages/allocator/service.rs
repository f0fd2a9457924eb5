//! Allocation for one Service: the ClusterIPs and node ports that the catalog says it needs.

use super::addresses_and_ports::{AddressesAndPorts, Owner};
use super::{Allocation, ip_addresses, node_ports, spawn_release};
use crate::request::write::context::WriteContext;
use crate::server::Server;
use pintle_catalog::strategy::service_allocation::{self, AllocationError, IpFamily, NodePortAllocation};
use pintle_meta::{Object, Status, Value};
use std::sync::Arc;
use tokio::task::JoinHandle;

/// Allocates what `service` needs beyond what `old` has.
pub(super) async fn allocate(
    ctx: &WriteContext,
    service: &mut Value,
    old: Option<&Value>,
    dry_run: bool,
    allocation: &mut Allocation,
) -> Result<(), Status> {
    let cluster = families(&ctx.server);
    let mut old = old.cloned();
    if let Some(old) = &mut old {
        service_allocation::default_on_read_ip_families(old, cluster.first().copied());
    }

    service_allocation::default_allocated(service, old.as_ref(), &cluster, ctx.server.config.feature_gates)
        .map_err(|errors| to_status(service.name(), AllocationError::Invalid(errors)))?;
    allocate_addresses(ctx, service, old.as_ref(), dry_run, allocation).await?;
    allocate_ports(&ctx.server, service, old.as_ref(), dry_run, allocation).await
}

/// Releases what a deleted Service had, in a task that outlives the request. Its Endpoints are deleted first:
/// a new Service with its name must not get them.
pub(super) fn release_deleted(server: &Arc<Server>, gone: Value) -> JoinHandle<()> {
    let server = Arc::clone(server);
    spawn_release(&Arc::clone(&server), async move {
        if let Err(status) = delete_endpoints(&server, &gone).await {
            tracing::warn!(service = %Owner::of(&gone), %status, "Endpoints of a deleted Service could not be deleted");
        }

        let held = AddressesAndPorts {
            addresses: service_allocation::allocated_cluster_ips(&gone),
            ports: service_allocation::allocated_node_ports(&gone),
        };
        held.release(&server, &Owner::of(&gone)).await;
    })
}

async fn delete_endpoints(server: &Arc<Server>, service: &Value) -> Result<(), Status> {
    let Some(endpoint) = server.served().preferred("", "endpoints") else { return Ok(()) };
    match server.network.loopback.get(server, &endpoint, service).await? {
        Some(endpoints) => server.network.loopback.delete(server, &endpoint, &endpoints).await,
        None => Ok(()),
    }
}

/// IP families of Services, the primary one first.
fn families(server: &Server) -> Vec<IpFamily> {
    server.config.service_cidrs.iter().map(|range| IpFamily::of(range.network)).collect()
}

async fn allocate_addresses(
    ctx: &WriteContext,
    service: &mut Value,
    old: Option<&Value>,
    dry_run: bool,
    allocation: &mut Allocation,
) -> Result<(), Status> {
    let needed = service_allocation::cluster_ip_change(service, old);
    let owner = Owner::of(service);
    let allocator = ip_addresses::AddressAllocator { ctx, owner: &owner, dry_run };
    let shown = requested_addresses(service);

    for wanted in &needed.requested {
        let allocated =
            allocator.allocate(wanted).await.map_err(|why| why.into_status(&owner, &shown, wanted))?;
        service_allocation::set_cluster_ip(service, wanted.index, allocated.address);
        if allocated.is_new {
            allocation.allocated.addresses.push(allocated.address);
        }
    }

    if !dry_run {
        allocation.unused.addresses = needed.released;
    }
    Ok(())
}

/// The requested addresses; "" requests any address.
fn requested_addresses(service: &Value) -> Value {
    let list = |member| service["spec"][member].as_list().cloned().unwrap_or_default();
    let mut addresses = list("clusterIPs");
    while addresses.len() < list("ipFamilies").len() {
        addresses.push("".into());
    }
    Value::List(addresses)
}

async fn allocate_ports(
    server: &Arc<Server>,
    service: &mut Value,
    old: Option<&Value>,
    dry_run: bool,
    allocation: &mut Allocation,
) -> Result<(), Status> {
    if !service_allocation::has_node_ports(service) && !old.is_some_and(service_allocation::has_node_ports) {
        return Ok(());
    }

    let mut random = |below| server.sources.below(below);
    let before = service.clone();
    let choose = |ports: &mut service_allocation::NodePortRange| {
        let mut service = before.clone();
        let allocated_before = ports.clone();
        let dry_run = if dry_run { Some(Default::default()) } else { None };

        let mut choice = NodePortAllocation { ports, random: &mut random, dry_run };
        let unused = service_allocation::allocate_node_ports(&mut service, old, &mut choice)
            .map_err(|error| to_status(before.name(), error))?;

        let allocated = ports.iter().filter(|port| !allocated_before.has(*port)).collect();
        Ok(ChosenPorts { service, allocated, unused })
    };

    let chosen = if dry_run {
        node_ports::dry_run(server, choose).await?
    } else {
        node_ports::allocate(server, choose).await?
    };

    *service = chosen.service;
    if !dry_run {
        allocation.allocated.ports = chosen.allocated;
        allocation.unused.ports = chosen.unused;
    }
    Ok(())
}

/// Result of the allocation of node ports.
struct ChosenPorts {
    /// The Service with its node ports.
    service: Value,
    /// Ports that were free before.
    allocated: Vec<i64>,
    /// Ports that only the old Service has.
    unused: Vec<i64>,
}

fn to_status(name: &str, error: AllocationError) -> Status {
    match error {
        AllocationError::Invalid(errors) => Status::invalid("", "Service", name, &errors),
        AllocationError::Internal(why) => Status::internal(why),
        AllocationError::Unclassified(why) => Status::unclassified(why),
    }
}
