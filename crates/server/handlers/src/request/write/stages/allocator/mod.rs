//! Allocator: ClusterIPs and node ports of Services. They are allocated before the object is prepared, and
//! held by an [`Allocation`] until the write ends: kept if the object is stored, released if it is not.
//!
//! Each allocation is a write of its own, so that all API servers agree on it. If a server stops in between,
//! a background loop finds and releases what has leaked.

mod addresses_and_ports;
mod ip_addresses;
mod node_ports;
mod service;

pub use addresses_and_ports::Owner;
pub use ip_addresses::{ip_address, is_managed, parent};
pub use node_ports::repair as repair_node_ports;

use super::live::LiveObject;
use crate::request::write::context::WriteContext;
use crate::server::Server;
use addresses_and_ports::AddressesAndPorts;
use pintle_meta::{Status, Value};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tracing::Instrument;

/// How long an allocation may take, and how long a release: together less than the repair waits.
const TASK_TIMEOUT: Duration = Duration::from_secs(30);

/// Whether this write may need addresses or ports.
pub(crate) fn allocates(ctx: &WriteContext) -> bool {
    ctx.endpoint.resource.strategy.allocates_addresses() && ctx.endpoint.subresource().is_none()
}

/// Allocates what `object` needs beyond what `live` has, and sets it on the object. Only for a write that
/// [`allocates`].
///
/// # Errors
/// 422 for an address or port that is taken or out of range, 500 when none is free.
pub(crate) async fn allocate(
    ctx: &WriteContext,
    object: &mut Value,
    live: Option<&LiveObject>,
    dry_run: bool,
) -> Result<Allocation, Status> {
    // In a task, so that a cancelled request does not lose the response of storage: the result of the task is
    // dropped, which releases it.
    let old = live.map(|live| live.object.clone());
    let work = allocate_service(ctx.clone(), object.clone(), old, dry_run);
    let task = ctx.server.allocations.releases.spawn(work.in_current_span());
    let (service, allocation) = task.await.map_err(|error| Status::internal(error.to_string()))??;

    *object = service;
    Ok(allocation)
}

/// Returns the Service with its addresses and ports. Allocates all of them or none.
async fn allocate_service(
    ctx: WriteContext,
    mut service: Value,
    old: Option<Value>,
    dry_run: bool,
) -> Result<(Value, Allocation), Status> {
    let mut allocation = Allocation::of(&ctx, &service);
    let work = service::allocate(&ctx, &mut service, old.as_ref(), dry_run, &mut allocation);
    let result = timeout(TASK_TIMEOUT, work).await;
    let status = match result {
        Ok(Ok(())) => return Ok((service, allocation)),
        Ok(Err(status)) => status,
        Err(_elapsed) => Status::timeout("ClusterIPs and node ports were not allocated in time", 0),
    };

    if status.code >= 500 {
        // A write whose response was lost may have succeeded, and leaked addresses are missed when none is
        // free.
        ctx.server.allocations.possible_leak.notify_one();
    }
    allocation.settle().await;
    Err(status)
}

/// Releases the addresses and ports of a deleted object.
pub(crate) async fn release_deleted(ctx: &WriteContext, gone: &Value) {
    if ctx.endpoint.resource.strategy.allocates_addresses() {
        // It logs its own errors, and fails only when the runtime shuts down.
        let _ = service::release_deleted(&ctx.server, gone.clone()).await;
    }
}

/// Addresses and ports of an object whose write has not ended. Settling or dropping it releases what is not
/// used.
#[derive(Debug, Default)]
pub(crate) struct Allocation {
    /// `None` if nothing is allocated.
    owner: Option<(Arc<Server>, Owner)>,
    /// Allocated by this write: released if the object is not stored.
    allocated: AddressesAndPorts,
    /// No longer used by the object: released if it is stored.
    unused: AddressesAndPorts,
    outcome: Outcome,
}

/// Outcome of the write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Nothing is stored.
    #[default]
    NotStored,
    /// The object is stored.
    Stored,
    /// The object may be stored. A leaked address is better than one that two Services use.
    Unknown,
}

impl Allocation {
    /// Empty allocation for a write of `object`.
    pub(crate) fn of(ctx: &WriteContext, object: &Value) -> Allocation {
        let mut allocation = Allocation::default();
        if ctx.endpoint.resource.strategy.allocates_addresses() {
            allocation.owner = Some((Arc::clone(&ctx.server), Owner::of(object)));
        }
        allocation
    }

    /// Records what is known of the write, which decides what is released.
    pub(crate) fn record(&mut self, outcome: Outcome) {
        self.outcome = outcome;
    }

    /// Releases what is not used.
    pub(crate) async fn settle(mut self) {
        if let Some(task) = self.release() {
            // It logs its own errors, and fails only when the runtime shuts down.
            let _ = task.await;
        }
    }

    /// Starts the release in a task that outlives the request.
    fn release(&mut self) -> Option<JoinHandle<()>> {
        let (server, owner) = self.owner.take()?;
        let unused = match self.outcome {
            Outcome::NotStored => std::mem::take(&mut self.allocated),
            Outcome::Stored => std::mem::take(&mut self.unused),
            Outcome::Unknown => {
                server.allocations.possible_leak.notify_one();
                return None;
            }
        };
        if unused.is_empty() {
            return None;
        }

        let work = {
            let server = Arc::clone(&server);
            async move { unused.release(&server, &owner).await }
        };
        Some(spawn_release(&server, work))
    }
}

/// Releases addresses and ports in a task that outlives the request. After its timeout the repair does it;
/// nothing may be released later than that, because another Service may use it by then.
fn spawn_release(server: &Arc<Server>, work: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    let server_for_repair = Arc::clone(server);
    server.allocations.releases.spawn(async move {
        if timeout(TASK_TIMEOUT, work).await.is_err() {
            tracing::warn!(
                "release of ClusterIPs and node ports timed out; the repair loop will release them"
            );
            server_for_repair.allocations.possible_leak.notify_one();
        }
    })
}

impl Drop for Allocation {
    fn drop(&mut self) {
        self.release();
    }
}
