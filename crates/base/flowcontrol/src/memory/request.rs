//! Memory of one request, from its headers until the last byte of its response has left the process.
//!
//! A reservation that finds no room is remembered. The request then waits for it in one of two ways:
//!
//! - If it holds little, in place: [`RequestMemory::reserve`].
//! - If it holds decoded objects, it fails with 429 and drops them. [`RequestMemory::wait_to_start_again`] then gets all
//!   that it has needed so far at once, and its handler runs again.

use super::budget::{Charge, LIGHT_SHARE, MemoryBudget, NoMemory, OtherCharges, replace};
use super::connection::ConnectionMemory;
use super::queue::{Rank, Waiter};
use crate::{Flow, Rejection, RequestUsage, Wait};
use bytes::Bytes;
use parking_lot::Mutex;
use std::ops::Range;
use std::sync::atomic::AtomicU8;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use tokio::time::{Instant, timeout_at};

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
/// Charge from which a request does not overtake those of its flow that wait. Otherwise a large one might never fit.
const LARGE_REQUEST: usize = 1 << 20;

/// What a request needs memory for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Its body, and what is made of it. Released when the handler returns.
    Body,
    /// Stored objects that it has read. Released when the handler returns.
    Objects,
    /// Values that its rules and policies build. Released when the handler returns.
    Values,
    /// What a member reads for a range. Released when the handler returns.
    Range,
    /// What produces its response, the pieces that wait for the client included.
    Response,
}

/// Memory of one request. It is released when the last reference and the last piece of the response are
/// dropped.
#[derive(Debug)]
pub struct RequestMemory {
    connection: Arc<ConnectionMemory>,
    /// Not set for a request that does not wait.
    wait: OnceLock<MemoryWait>,
    /// The handler until it has returned, and each of its [`HandlerTask`]s.
    handlers: AtomicU8,
    state: Mutex<State>,
}

/// How long a request waits for memory.
#[derive(Debug)]
pub struct MemoryWait {
    /// Gets the time of the waits, and the rejection.
    pub usage: Arc<RequestUsage>,
    /// Arrival of the request, which is its position in the queue.
    pub arrived: Instant,
    /// End of all waits of its handler. Each wait of its response body may be as long as from `arrived` until then.
    pub deadline: Instant,
    /// For tests: the numbers of the reservations that find no room. The first one is 1.
    pub injected_failures: Range<u32>,
}

#[derive(Debug)]
struct State {
    charge: Charge,
    needs: Needs,
    /// What the last reservation has asked for, if it has failed. Boxed, because few requests have it.
    wanted: Option<Box<Needs>>,
    /// The whole body, for a handler that starts again.
    body: Option<Bytes>,
    /// Number of the reservations that have asked for room.
    reservations: u32,
}

/// Estimates, in bytes.
#[derive(Clone, Copy, Debug, Default)]
struct Needs {
    head: usize,
    handler: usize,
    body: usize,
    objects: usize,
    values: usize,
    range: usize,
    response: usize,
    unsent: usize,
    /// Least charge of a handler that has started again: what it has waited for.
    granted: usize,
}

impl Needs {
    fn part(&mut self, part: Part) -> &mut usize {
        match part {
            Part::Body => &mut self.body,
            Part::Objects => &mut self.objects,
            Part::Values => &mut self.values,
            Part::Range => &mut self.range,
            Part::Response => &mut self.response,
        }
    }

    /// Unsent bytes beyond the reservation, in whole granules.
    fn unreserved(&self) -> usize {
        self.unsent.saturating_sub(self.response) / GRANULE * GRANULE
    }

    /// The charge in a budget of `capacity`. It is at most half of that, so that every object can be served
    /// at some time. Values and ranges count in full, because no limit of objects bounds them.
    fn charge(&self, capacity: usize) -> usize {
        let work = self.head + self.handler + self.body + self.objects;
        let all = REQUEST_BYTES + work + self.response.max(self.unsent);
        let charge = all.next_multiple_of(GRANULE).min(capacity / 2).saturating_add(self.values + self.range);
        charge.max(self.granted)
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
            wait: OnceLock::new(),
            handlers: AtomicU8::new(1),
            state: Mutex::new(State { charge, needs, wanted: None, body: None, reservations: 0 }),
        }))
    }
}

impl RequestMemory {
    /// Lets the request wait for the reservations that fail from now on.
    pub fn set_wait(&self, wait: MemoryWait) {
        self.wait.get_or_init(|| wait);
    }

    /// End of the waits of its handler; `None` if it does not wait.
    pub fn wait_deadline(&self) -> Option<Instant> {
        self.wait.get().map(|wait| wait.deadline)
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

    /// Like [`admit`](Self::admit), but waits for room.
    ///
    /// # Errors
    /// If the wait is over, or the queue of the flow is full.
    pub async fn admit_in_turn(&self, flow: &Arc<Flow>, part: Part, bytes: usize) -> Result<(), NoMemory> {
        if self.admit(flow, part, bytes).is_ok() {
            return Ok(());
        }

        self.state.lock().charge.move_to(flow);
        // Boxed, because this future is a part of every request.
        Box::pin(self.wait_for_wanted()).await?;
        self.connection.used_by(flow);
        Ok(())
    }

    /// Raises a part to at least `bytes`, if there is room.
    ///
    /// # Errors
    /// If the budget has no room for the flow. Nothing changes then. A handler that fails with 429 for this reason
    /// starts again when there is room.
    pub fn try_reserve(&self, part: Part, bytes: usize) -> Result<(), NoMemory> {
        let mut state = self.state.lock();
        if bytes <= *state.needs.part(part) {
            return Ok(());
        }

        let flow = Arc::clone(state.charge.flow());
        self.try_change(&mut state, &flow, part, bytes)
    }

    /// Raises a part to at least `bytes`, and waits for room. The request must hold little while it waits, and nothing
    /// that it has not reserved.
    ///
    /// # Errors
    /// If the wait is over, or the queue of the flow is full.
    pub async fn reserve(&self, part: Part, bytes: usize) -> Result<(), NoMemory> {
        if self.try_reserve(part, bytes).is_ok() {
            return Ok(());
        }
        Box::pin(self.wait_for_wanted()).await
    }

    /// Like [`try_reserve`](Self::try_reserve), for memory that the request can do without. Returns whether it has it.
    pub fn raise_if_free(&self, part: Part, bytes: usize) -> bool {
        let mut state = self.state.lock();
        let mut needs = state.needs;
        if bytes <= *needs.part(part) {
            return true;
        }

        *needs.part(part) = bytes;
        let flow = Arc::clone(state.charge.flow());
        self.try_set(&mut state, &flow, needs).is_ok()
    }

    /// Raises [`Part::Values`]. Large values never make the budget tight: they may be too many for any budget, and must not
    /// displace other clients on the way there.
    ///
    /// # Errors
    /// As for [`try_reserve`](Self::try_reserve). So an evaluation need not wait itself.
    pub fn try_reserve_values(&self, bytes: usize) -> Result<(), NoMemory> {
        self.try_reserve(Part::Values, bytes)
    }

    /// Whether its last reservation has failed.
    pub fn lacks_memory(&self) -> bool {
        self.state.lock().wanted.is_some()
    }

    /// Keeps the whole body until the handler returns, so that it can start again.
    pub fn keep_body(&self, body: Bytes) {
        self.state.lock().body = Some(body);
    }

    /// What [`keep_body`](Self::keep_body) has got.
    pub fn kept_body(&self) -> Option<Bytes> {
        self.state.lock().body.clone()
    }

    /// Call this when a handler has ended because it [lacks memory](Self::lacks_memory), and has dropped all but the
    /// body. Waits until there is room for all that it had reserved, and for what it has not got.
    ///
    /// # Errors
    /// If the wait is over, or the queue of the flow is full.
    pub async fn wait_to_start_again(&self) -> Result<(), NoMemory> {
        let body = self.kept_body().map_or(0, |body| body.len());
        let at_start =
            |needs: &Needs| Needs { head: needs.head, handler: needs.handler, body, ..Needs::default() };

        self.change(|needs| *needs = at_start(needs));
        self.wait_for_wanted().await?;

        let granted = self.state.lock().charge.bytes();
        self.change(|needs| *needs = Needs { granted, ..at_start(needs) });
        Ok(())
    }

    /// Waits in the queue of the flow until the reservation that has failed succeeds.
    async fn wait_for_wanted(&self) -> Result<(), NoMemory> {
        let Some(wait) = self.wait.get() else { return Err(NoMemory) };
        // After a wait has failed, a part of the body may be lost. So that is final.
        if wait.usage.rejection.get().is_some() {
            return Err(NoMemory);
        }

        let has_handler = self.handlers.load(Relaxed) > 0;
        let deadline =
            if has_handler { wait.deadline } else { Instant::now() + (wait.deadline - wait.arrived) };

        let in_queue = async {
            let waiter = self.join_queue(wait)?;
            timeout_at(deadline, waiter.until(|| self.try_wanted())).await.map_err(|_| NoMemory)
        };
        let outcome = wait.usage.without_seat(Wait::Queue, in_queue).await;
        if outcome.is_err() {
            wait.usage.rejection.get_or_init(|| Rejection::Memory);
        }
        outcome
    }

    fn join_queue(&self, wait: &MemoryWait) -> Result<Waiter<'_>, NoMemory> {
        let budget = self.budget();
        let state = self.state.lock();
        let fits_no_budget = state.wanted.as_ref().is_some_and(|wanted| wanted.values > budget.tight_from());
        if fits_no_budget {
            return Err(NoMemory);
        }
        Waiter::join(budget, Arc::clone(state.charge.flow()), self.rank(wait), state.charge.bytes())
    }

    fn rank(&self, wait: &MemoryWait) -> Rank {
        (wait.arrived, std::ptr::from_ref(self).addr())
    }

    fn try_wanted(&self) -> Result<(), NoMemory> {
        let mut state = self.state.lock();
        let Some(wanted) = &state.wanted else { return Ok(()) };

        // The client may have read some of the response meanwhile.
        let needs = Needs { unsent: state.needs.unsent, ..**wanted };
        let flow = Arc::clone(state.charge.flow());
        self.try_set(&mut state, &flow, needs)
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
            self.state.lock().body = None;
            self.change(|needs| {
                *needs = Needs { handler: 0, body: 0, objects: 0, values: 0, range: 0, granted: 0, ..*needs };
            });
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

    fn try_change(
        &self,
        state: &mut State,
        flow: &Arc<Flow>,
        part: Part,
        bytes: usize,
    ) -> Result<(), NoMemory> {
        // A copy, because a rejection must change nothing.
        let mut needs = state.needs;
        *needs.part(part) = bytes;

        let outcome = self.try_set(state, flow, needs);
        if outcome.is_err() {
            if self.wait.get().is_some() {
                state.wanted = Some(Box::new(needs));
            } else {
                self.budget().rejected(flow);
            }
        }
        outcome
    }

    fn try_set(&self, state: &mut State, flow: &Arc<Flow>, needs: Needs) -> Result<(), NoMemory> {
        let budget = self.budget();
        let before = state.charge.bytes();
        let bytes = needs.charge(budget.capacity());

        let is_granted = bytes <= state.needs.granted;
        if !is_granted {
            state.reservations = state.reservations.wrapping_add(1);
            self.check_growth(state, flow, &needs, bytes)?;
            state.charge.try_set(budget, flow, bytes)?;
        }

        replace(&budget.unsent, state.needs.unreserved(), needs.unreserved());
        state.needs = needs;
        state.wanted = None;
        replace(&self.connection.held, before, state.charge.bytes());
        Ok(())
    }

    /// The reasons, besides the room of its flow, for which a request can't raise its charge to `bytes`.
    fn check_growth(&self, state: &State, flow: &Flow, needs: &Needs, bytes: usize) -> Result<(), NoMemory> {
        let budget = self.budget();
        let before = state.charge.bytes();

        let adds_large_values = needs.values > state.needs.values.max(SMALL_VALUES);
        let used_afterwards = budget.used().saturating_sub(before).saturating_add(bytes);
        if adds_large_values && used_afterwards > budget.tight_from() {
            return Err(NoMemory);
        }

        let Some(wait) = self.wait.get() else { return Ok(()) };
        let becomes_large = before < LARGE_REQUEST && bytes >= LARGE_REQUEST;
        let would_overtake = becomes_large && flow.memory.queue.has_waiter_before(self.rank(wait));
        if would_overtake || wait.injected_failures.contains(&state.reservations) {
            Err(NoMemory)
        } else {
            Ok(())
        }
    }
}

impl Drop for RequestMemory {
    fn drop(&mut self) {
        let State { charge, wanted, .. } = self.state.get_mut();
        if wanted.is_some() {
            self.connection.budget.rejected(charge.flow());
        }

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
