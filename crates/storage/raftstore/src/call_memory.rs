//! Memory of a client's call. Each client has flows for small calls, large calls and large events: an API server sends
//! the Leases, health checks and watches of all its users on the connection that also carries a flood of large writes.

use crate::node::Node;
use crate::node::tenants::{ClientCertificate, Limit};
use parking_lot::Mutex;
use pintle_flowcontrol::Flow;
use pintle_flowcontrol::memory::{ConnectionMemory, NoMemory, Part, RequestMemory};
use prost::Message;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use tonic::Status;

/// Reservation up to which a call is small, in bytes.
const SMALL_MAX: usize = 64 * 1024;
/// Copies of a message that a write keeps at once: as received, as a command, in the log, and for the peers.
const COPIES: usize = 4;
/// A flow of a user without the role `root` gets no more once it holds this fraction (1/n) of the memory limit. The rule
/// of the budget alone would leave too little for the large ranges of other tenants.
const USER_SHARE: usize = 5;

/// What a listener knows of a connection, as an extension of its requests.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionInfo {
    /// `None` on a listener without a memory budget.
    pub(crate) client: Option<Client>,
    pub(crate) certificate: Arc<ClientCertificate>,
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
        let call = CallMemory { memory, flows: Arc::clone(&self.flows) };
        call.check_share(&self.flows.small, call.share())?;
        Ok(call)
    }
}

/// Flows of one client.
#[derive(Debug)]
pub(crate) struct ClientFlows {
    pub(crate) small: Arc<Flow>,
    large: Arc<Flow>,
    events: Arc<Flow>,
    /// The user of its certificate, if that lacks the role `root`.
    restricted: Option<Node>,
}

impl ClientFlows {
    fn new(client: &str, restricted: Option<Node>) -> ClientFlows {
        let flow = |name| Arc::new(Flow::new(name, "", client, false, 0));
        ClientFlows {
            small: flow("small calls"),
            large: flow("large calls"),
            events: flow("large events"),
            restricted,
        }
    }
}

/// The flows of a listener's clients, by the names of their certificates. Otherwise a tenant with a thousand connections
/// would count as a thousand modest clients.
#[derive(Debug, Default)]
pub(crate) struct FlowsByName(Mutex<HashMap<Arc<ClientCertificate>, Weak<ClientFlows>>>);

impl FlowsByName {
    /// The flows for a new connection. One without a certificate has its own.
    pub(crate) fn join(
        &self,
        node: &Node,
        certificate: &Arc<ClientCertificate>,
        address: IpAddr,
    ) -> Arc<ClientFlows> {
        let rights = node.rights();
        if certificate.name.is_empty() || !rights.is_enabled() {
            return Arc::new(ClientFlows::new(&address.to_string(), None));
        }

        let is_restricted = matches!(rights.restrictions(&certificate.name), Ok(Some(_)));
        let mut by_name = self.0.lock();
        let known = by_name.get(certificate).and_then(Weak::upgrade);
        if let Some(flows) = known.filter(|flows| flows.restricted.is_some() == is_restricted) {
            return flows;
        }

        let restricted = is_restricted.then(|| node.for_certificate(Arc::clone(certificate)));
        let flows = Arc::new(ClientFlows::new(&certificate.name, restricted));
        by_name.retain(|_, flows| flows.strong_count() > 0);
        by_name.insert(Arc::clone(certificate), Arc::downgrade(&flows));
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
        // Only one large write of a restricted user has its turn at a time. The others are not copied yet.
        let copies = if self.flows.restricted.is_some() { 1 } else { COPIES };
        self.reserve(Part::Body, copies.saturating_mul(bytes))
    }

    /// The largest range whose two copies leave a fifth of the budget to others. Closing their connections would make no
    /// room for a larger one.
    pub(crate) fn range_bytes_max(&self) -> usize {
        self.memory.budget().capacity() / 5 * 2
    }

    /// Reserves memory for a range of this size in bytes: as it is read, and encoded.
    ///
    /// # Errors
    /// As [`reserve`](Self::reserve).
    pub(crate) fn reserve_range(&self, bytes: usize) -> Result<(), NoMemory> {
        self.reserve(Part::Response, bytes)?;
        if CallMemory::is_large(bytes) { self.admit(Part::Range, bytes, usize::MAX) } else { Ok(()) }
    }

    /// Reserves the buffer of a watch stream for a message of this size in bytes.
    ///
    /// # Errors
    /// As [`reserve`](Self::reserve).
    pub(crate) fn reserve_events(&self, bytes: usize) -> Result<(), NoMemory> {
        if !CallMemory::is_large(bytes) || bytes <= self.memory.reserved(Part::Response) {
            return self.reserve(Part::Response, bytes);
        }

        // A paused client must leave most of the share to the clients that read. Its further watches resume without a loss.
        let is_new_buffer = !CallMemory::is_large(self.memory.reserved(Part::Response));
        let is_behind = CallMemory::is_large(self.memory.unsent_on_connection());
        let share = if is_new_buffer && is_behind { self.share() / 4 } else { self.share() };
        self.check_share(&self.flows.events, share)?;
        self.memory.admit(&self.flows.events, Part::Response, bytes)
    }

    /// Raises a part to at least `bytes`, in the flow for calls of that size.
    ///
    /// # Errors
    /// If the budget has no room for that flow.
    pub(crate) fn reserve(&self, part: Part, bytes: usize) -> Result<(), NoMemory> {
        if bytes <= self.memory.reserved(part) {
            return Ok(());
        }

        self.admit(part, bytes, self.share())
    }

    fn admit(&self, part: Part, bytes: usize, share: usize) -> Result<(), NoMemory> {
        let flow = if CallMemory::is_large(bytes) { &self.flows.large } else { &self.flows.small };
        self.check_share(flow, share)?;
        self.memory.admit(flow, part, bytes)
    }

    fn check_share(&self, flow: &Flow, share: usize) -> Result<(), NoMemory> {
        match &self.flows.restricted {
            Some(user) if flow.memory.held() > share => {
                user.note_limit(Limit::Memory);
                Err(NoMemory)
            }
            _ => Ok(()),
        }
    }

    fn share(&self) -> usize {
        self.memory.budget().nominal_limit() / USER_SHARE
    }

    /// Whether the client should give up large buffers that it does not need.
    pub(crate) fn is_tight(&self) -> bool {
        let holds_much =
            self.flows.restricted.is_some() && self.flows.events.memory.held() > self.share() / 2;
        holds_much || self.memory.budget().is_tight()
    }

    /// Raises a part of a call that may have had an effect.
    ///
    /// # Errors
    /// At the share of a user, and otherwise only as a last resort. The status tells the client that the outcome is unknown.
    pub(crate) fn grow(&self, part: Part, bytes: usize) -> Result<(), Status> {
        if bytes <= self.memory.reserved(part) {
            return Ok(());
        }
        if self.flows.restricted.is_none() {
            return self.memory.grow(part, bytes).map_err(no_memory_for_response);
        }
        // New calls are rejected earlier, so that a flood of them does not end the stream that carries them.
        self.admit(part, bytes, self.share() / 2 * 3).map_err(no_memory_for_response)
    }

    /// Charges the response to a write, which may wait for a client that does not read.
    ///
    /// # Errors
    /// As [`grow`](Self::grow).
    pub(crate) fn hold<T: Message>(call: Option<&CallMemory>, response: T) -> Result<T, Status> {
        let Some(call) = call else { return Ok(response) };
        let bytes = response.encoded_len();
        if CallMemory::is_large(bytes) {
            call.grow(Part::Response, bytes)?;
        } else {
            call.memory.set(Part::Response, bytes);
        }
        Ok(response)
    }

    pub(crate) fn is_large(bytes: usize) -> bool {
        bytes > SMALL_MAX
    }
}

/// After this status, clients resume a watch, and don't repeat a write.
pub(crate) fn no_memory_for_response(_: NoMemory) -> Status {
    Status::unavailable("pintle: the member has no memory to go on with this call")
}
