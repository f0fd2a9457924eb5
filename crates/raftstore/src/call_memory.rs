//! Memory of a client's call. Each connection has two flows, for small and for large calls: an API server sends
//! the Leases and health checks of all its users on the connection that also carries a flood of large writes.

use pintle_flowcontrol::Flow;
use pintle_flowcontrol::memory::{NoMemory, Part, RequestMemory};
use std::net::IpAddr;
use std::sync::Arc;

/// Reservation up to which a call is small, in bytes.
const SMALL_MAX: usize = 64 * 1024;

/// Flows of one connection.
#[derive(Debug)]
pub(crate) struct ClientFlows {
    pub(crate) small: Arc<Flow>,
    large: Arc<Flow>,
}

impl ClientFlows {
    pub(crate) fn new(address: IpAddr) -> ClientFlows {
        let flow = |name| Arc::new(Flow::new(name, "", &address.to_string(), false, 0));
        ClientFlows { small: flow("small calls"), large: flow("large calls") }
    }
}

/// Memory of a call that may be rejected, as an extension of its request.
#[derive(Clone, Debug)]
pub(crate) struct CallMemory {
    pub(crate) memory: Arc<RequestMemory>,
    pub(crate) flows: Arc<ClientFlows>,
}

impl CallMemory {
    /// Raises a part to at least `bytes`, in the flow for calls of that size.
    ///
    /// # Errors
    /// If the budget has no room for that flow.
    pub(crate) fn reserve(&self, part: Part, bytes: usize) -> Result<(), NoMemory> {
        if bytes <= self.memory.reserved(part) {
            return Ok(());
        }
        let flow = if bytes <= SMALL_MAX { &self.flows.small } else { &self.flows.large };
        self.memory.admit(flow, part, bytes)
    }
}
