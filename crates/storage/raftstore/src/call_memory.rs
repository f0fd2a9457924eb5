//! Memory of a client's call. Each client has two flows, for small and for large calls: an API server sends
//! the Leases and health checks of all its users on the connection that also carries a flood of large writes.

use parking_lot::Mutex;
use pintle_flowcontrol::Flow;
use pintle_flowcontrol::memory::{ConnectionMemory, NoMemory, Part, RequestMemory};
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Weak};

/// Reservation up to which a call is small, in bytes.
const SMALL_MAX: usize = 64 * 1024;
/// Copies of a message that a write keeps at once: as received, as a command, in the log, and for the peers.
const COPIES: usize = 4;

/// What a listener knows of a connection, as an extension of its requests.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionInfo {
    /// `None` on a listener without a memory budget.
    pub(crate) client: Option<Client>,
    /// The Common Name of the client's certificate. It is empty without a certificate.
    pub(crate) certificate_name: Arc<str>,
}

/// Memory of a client's connection.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    pub(crate) connection: Arc<ConnectionMemory>,
    pub(crate) flows: Arc<ClientFlows>,
}

impl Client {
    /// Charges a call that may be rejected. `head` is the size of its headers in bytes.
    ///
    /// # Errors
    /// If the budget is exceeded.
    pub(crate) fn begin_call(&self, head: usize) -> Result<CallMemory, NoMemory> {
        let memory = self.connection.begin_request(head, 0)?;
        Ok(CallMemory { memory, flows: Arc::clone(&self.flows) })
    }
}

/// Flows of one client.
#[derive(Debug)]
pub(crate) struct ClientFlows {
    pub(crate) small: Arc<Flow>,
    large: Arc<Flow>,
}

impl ClientFlows {
    fn new(address: IpAddr) -> ClientFlows {
        let flow = |name| Arc::new(Flow::new(name, "", &address.to_string(), false, 0));
        ClientFlows { small: flow("small calls"), large: flow("large calls") }
    }
}

/// The flows of a listener's clients, by the names of their certificates. Otherwise a tenant with a thousand connections
/// would count as a thousand modest clients.
#[derive(Debug, Default)]
pub(crate) struct FlowsByName(Mutex<HashMap<String, Weak<ClientFlows>>>);

impl FlowsByName {
    /// The flows for a new connection. One without a certificate has its own.
    pub(crate) fn join(&self, certificate_name: &str, address: IpAddr) -> Arc<ClientFlows> {
        let mut by_name = self.0.lock();
        if let Some(flows) = by_name.get(certificate_name).and_then(Weak::upgrade) {
            return flows;
        }

        let flows = Arc::new(ClientFlows::new(address));
        if !certificate_name.is_empty() {
            by_name.retain(|_, flows| flows.strong_count() > 0);
            by_name.insert(certificate_name.to_owned(), Arc::downgrade(&flows));
        }
        flows
    }
}

/// Memory of a call that may be rejected, as an extension of its request.
#[derive(Clone, Debug)]
pub(crate) struct CallMemory {
    pub(crate) memory: Arc<RequestMemory>,
    pub(crate) flows: Arc<ClientFlows>,
}

impl CallMemory {
    /// Reserves memory for a request message of this size in bytes.
    ///
    /// # Errors
    /// As [`reserve`](Self::reserve).
    pub(crate) fn reserve_message(&self, bytes: usize) -> Result<(), NoMemory> {
        self.reserve(Part::Body, COPIES.saturating_mul(bytes))
    }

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
