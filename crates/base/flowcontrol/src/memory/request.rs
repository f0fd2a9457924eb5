//! Memory of one request, from its headers until the last byte of its response has left the process.

use super::budget::{Charge, LIGHT_SHARE, MemoryBudget, NoMemory, OtherCharges, replace};
use super::connection::ConnectionMemory;
use crate::{Flow, Rejection, RequestUsage};
use bytes::Bytes;
use parking_lot::Mutex;
use std::sync::atomic::AtomicU8;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

/// Bytes of each open request, also of an idle watch: its task and its stream.
const REQUEST_BYTES: usize = 3 * 1024;
/// Bytes of a request while its handler runs.
const HANDLER_BYTES: usize = 16 * 1024;
/// Bytes that a piece of a response takes in the queue of its connection, besides its data.
const PIECE_BYTES: usize = 512;
/// Charges are multiples of this, so that small responses and events write no shared counter.
pub(super) const GRANULE: usize = 8 * 1024;
/// A connection may always begin requests up to this many bytes with its own, such as a health check.
const CONNECTION_ALLOWANCE: usize = 128 * 1024;
/// Bytes of [`Part::Values`] that a request may have in a tight budget.
const SMALL_VALUES: usize = 4 << 20;

/// What a request needs memory for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Its body, and what is made of it. Released when the handler returns.
    Body,
    /// Stored objects that it has read. Released when the handler returns.
    Objects,
    /// Values that its rules and policies build, or that a member reads for a range. Released when the handler returns.
    Values,
    /// What produces its response, the pieces that wait for the client included.
    Response,
}

/// Memory of one request. It is released when the last reference and the last piece of the response are
/// dropped.
#[derive(Debug)]
pub struct RequestMemory {
    connection: Arc<ConnectionMemory>,
    usage: OnceLock<Arc<RequestUsage>>,
    /// The handler until it has returned, and each of its [`HandlerTask`]s.
    handlers: AtomicU8,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    charge: Charge,
    needs: Needs,
}

/// Estimates, in bytes.
#[derive(Clone, Copy, Debug, Default)]
struct Needs {
    head: usize,
    handler: usize,
    body: usize,
    objects: usize,
    values: usize,
    response: usize,
    unsent: usize,
}

impl Needs {
    fn part(&mut self, part: Part) -> &mut usize {
        match part {
            Part::Body => &mut self.body,
            Part::Objects => &mut self.objects,
            Part::Values => &mut self.values,
            Part::Response => &mut self.response,
        }
    }

    /// Unsent bytes beyond the reservation, in whole granules.
    fn unreserved(&self) -> usize {
        self.unsent.saturating_sub(self.response) / GRANULE * GRANULE
    }

    /// The charge in a budget of `capacity`. It is at most half of that, so that every object can be served
    /// at some time. Values count in full, because no limit of objects bounds them.
    fn charge(&self, capacity: usize) -> usize {
        let work = self.head + self.handler + self.body + self.objects;
        let all = REQUEST_BYTES + work + self.response.max(self.unsent);
        all.next_multiple_of(GRANULE).min(capacity / 2) + self.values
    }
}

impl ConnectionMemory {
    /// Charges a request whose flow is not known yet to the flow of the connection. `head` is the memory of its
    /// URL and headers, and `body` what the client may send before the body is read.
    ///
    /// # Errors
    /// Only as a last resort, if the budget is exceeded: [`RequestMemory::admit`] normally rejects earlier.
    pub fn begin_request(self: &Arc<Self>, head: usize, body: usize) -> Result<Arc<RequestMemory>, NoMemory> {
        let budget = &self.budget;
        let needs = Needs { head, handler: HANDLER_BYTES, body, ..Needs::default() };
        let bytes = needs.charge(budget.capacity());
        let flow = self.flow();

        // Closures, so that these counters are only read if the budget is exceeded.
        let is_heavy = || flow.memory.held() > budget.margin() / LIGHT_SHARE;
        let exceeds_allowance = || self.held() + bytes > CONNECTION_ALLOWANCE;
        if budget.is_exceeded_with(bytes) && is_heavy() && exceeds_allowance() {
            budget.rejected(&flow);
            return Err(NoMemory);
        }

        let mut charge = Charge::new(flow);
        charge.set(budget, bytes);
        replace(&self.held, 0, bytes);
        self.activity.request_begins();

        Ok(Arc::new(RequestMemory {
            connection: Arc::clone(self),
            usage: OnceLock::new(),
            handlers: AtomicU8::new(1),
            state: Mutex::new(State { charge, needs }),
        }))
    }
}

impl RequestMemory {
    /// Records each later rejection in `usage`.
    pub fn report_to(&self, usage: &Arc<RequestUsage>) {
        self.usage.get_or_init(|| Arc::clone(usage));
    }

    /// Moves the request to `flow`, with `bytes` for the part that it is going to need most.
    ///
    /// # Errors
    /// If the budget has no room for that flow. Nothing changes then.
    pub fn admit(&self, flow: &Arc<Flow>, part: Part, bytes: usize) -> Result<(), NoMemory> {
        self.try_change(&mut self.state.lock(), flow, part, bytes)?;
        self.connection.used_by(flow);
        Ok(())
    }

    /// Raises a part to at least `bytes`, if there is room.
    ///
    /// # Errors
    /// If the budget has no room for the flow. Nothing changes then.
    pub fn try_reserve(&self, part: Part, bytes: usize) -> Result<(), NoMemory> {
        let mut state = self.state.lock();
        if bytes <= *state.needs.part(part) {
            return Ok(());
        }

        let flow = Arc::clone(state.charge.flow());
        self.try_change(&mut state, &flow, part, bytes)
    }

    /// Raises [`Part::Values`]. Large values never make the budget tight: they may be too many for any budget, and must not
    /// displace other clients on the way there.
    ///
    /// # Errors
    /// If there is no room. Nothing changes then.
    pub fn try_reserve_values(&self, bytes: usize) -> Result<(), NoMemory> {
        let budget = self.budget();
        let added = bytes.saturating_sub(self.reserved(Part::Values));
        if added > 0 && bytes > SMALL_VALUES && budget.used().saturating_add(added) > budget.tight_from() {
            self.count_rejection(self.state.lock().charge.flow());
            return Err(NoMemory);
        }
        self.try_reserve(Part::Values, bytes)
    }

    /// Raises a part of a request whose response may have begun. That goes before new requests of its flow.
    ///
    /// # Errors
    /// Only as a last resort, if the budget is exceeded. The response has to be aborted.
    pub fn grow(&self, part: Part, bytes: usize) -> Result<(), NoMemory> {
        if self.connection.budget.is_exceeded_with(bytes) {
            return self.try_reserve(part, bytes);
        }

        self.set(part, bytes);
        Ok(())
    }

    /// Asks whether a response without a reservation, such as a watch, may produce its next piece. If not, it
    /// has to ask again later: unsent data is either read by then, or the monitor closes its connections.
    pub fn may_produce(&self) -> bool {
        // A connection frees its memory before all of its responses have ended. They would take it for nobody.
        if self.connection.is_closed() {
            return false;
        }

        let budget = self.budget();
        let unsent = budget.unsent.load(Relaxed);
        if unsent <= budget.unsent_allowance() {
            return true;
        }

        let charges = OtherCharges {
            of_flow: self.state.lock().charge.flow().memory.held(),
            in_all: budget.used(),
            in_margin: budget.used_of_margin.load(Relaxed) + unsent,
        };

        let has_room = budget.room_for(0, charges).is_ok();
        if !has_room {
            budget.has_waiting.store(true, Relaxed);
        }
        has_room
    }

    /// Bytes of all responses on its connection that wait for the client.
    pub fn unsent_on_connection(&self) -> usize {
        self.connection.activity.unsent_bytes()
    }

    /// Whether its connection is being closed to free memory.
    pub fn has_lost_its_connection(&self) -> bool {
        self.connection.is_closed()
    }

    /// Bytes of a part.
    pub fn reserved(&self, part: Part) -> usize {
        *self.state.lock().needs.part(part)
    }

    /// Sets a part to `bytes`, whether there is room or not. For requests that can no longer be rejected.
    pub fn set(&self, part: Part, bytes: usize) {
        self.change(|needs| *needs.part(part) = bytes);
    }

    /// Releases what only the handler has needed, as soon as its tasks have ended too. Call it once.
    pub fn handler_returned(&self) {
        let running = self.handlers.fetch_sub(1, Relaxed);
        if running == 1 {
            self.change(|needs| *needs = Needs { handler: 0, body: 0, objects: 0, values: 0, ..*needs });
        }
    }

    /// Registers work of the handler that may go on after it has returned, such as a long poll after a timeout.
    pub fn begin_task(self: &Arc<Self>) -> HandlerTask {
        self.handlers.fetch_add(1, Relaxed);
        HandlerTask(Arc::clone(self))
    }

    /// Returns the same piece of the response, which counts until it is dropped. Data that `is_shared`, such as
    /// an event for many watchers, takes no memory of this request.
    pub fn unsent(self: &Arc<Self>, data: Bytes, is_shared: bool) -> Bytes {
        let charged = if is_shared { PIECE_BYTES } else { PIECE_BYTES + data.len() };
        self.replace_unsent(0, charged);
        let generation = self.connection.activity.queued(data.len());
        Bytes::from_owner(UnsentPiece { data, request: Arc::clone(self), charged, generation })
    }

    /// The budget that it counts against.
    pub fn budget(&self) -> &MemoryBudget {
        &self.connection.budget
    }

    pub(super) fn replace_unsent(&self, old: usize, new: usize) {
        self.change(|needs| needs.unsent = needs.unsent - old + new);
    }

    fn change(&self, change: impl FnOnce(&mut Needs)) {
        let budget = self.budget();
        let mut state = self.state.lock();

        let unreserved = state.needs.unreserved();
        change(&mut state.needs);
        replace(&budget.unsent, unreserved, state.needs.unreserved());

        let bytes = state.needs.charge(budget.capacity());
        replace(&self.connection.held, state.charge.bytes(), bytes);
        state.charge.set(budget, bytes);
    }

    fn count_rejection(&self, flow: &Arc<Flow>) {
        self.budget().rejected(flow);
        if let Some(usage) = self.usage.get() {
            usage.rejection.get_or_init(|| Rejection::Memory);
        }
    }

    fn try_change(
        &self,
        state: &mut State,
        flow: &Arc<Flow>,
        part: Part,
        bytes: usize,
    ) -> Result<(), NoMemory> {
        let budget = self.budget();
        // A copy, because a rejection must change nothing.
        let mut needs = state.needs;
        *needs.part(part) = bytes;
        let before = state.charge.bytes();

        if let Err(no_memory) = state.charge.try_set(budget, flow, needs.charge(budget.capacity())) {
            self.count_rejection(flow);
            return Err(no_memory);
        }

        replace(&budget.unsent, state.needs.unreserved(), needs.unreserved());
        state.needs = needs;
        replace(&self.connection.held, before, state.charge.bytes());
        Ok(())
    }
}

impl Drop for RequestMemory {
    fn drop(&mut self) {
        let charge = &mut self.state.get_mut().charge;
        replace(&self.connection.held, charge.bytes(), 0);
        charge.set(&self.connection.budget, 0);
        self.connection.activity.request_ends();
    }
}

/// Keeps the body and the objects of a request in the budget until it is dropped.
#[derive(Debug)]
pub struct HandlerTask(Arc<RequestMemory>);

impl Drop for HandlerTask {
    fn drop(&mut self) {
        self.0.handler_returned();
    }
}

/// Piece of a response that waits for the client.
struct UnsentPiece {
    data: Bytes,
    request: Arc<RequestMemory>,
    charged: usize,
    generation: usize,
}

impl AsRef<[u8]> for UnsentPiece {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl Drop for UnsentPiece {
    fn drop(&mut self) {
        self.request.connection.activity.sent(self.data.len(), self.generation);
        self.request.replace_unsent(self.charged, 0);
    }
}
