//! One request at its priority level, from its arrival until its handler returns.
//!
//! A ticket takes seats and returns them. A level's own seats need no lock while nobody waits; all else goes through
//! the dispatcher.

use super::Schema;
use super::dispatcher::Dispatcher;
use super::queue_set::flow_hash;
use crate::{Flow, Rejection};
use parking_lot::Mutex;
use std::any::Any;
use std::fmt;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::{Arc, OnceLock, Weak};
use tokio::sync::Notify;
use tokio::time::Instant;

/// What a dump needs to describe a request. This crate does not look at it. It is weak because a watch keeps its
/// ticket for hours, long after it has left the dumps.
pub type Details = Weak<dyn Any + Send + Sync>;

pub(crate) struct Ticket {
    pub(super) schema: Arc<Schema>,
    pub(super) flow: Arc<Flow>,
    pub(super) user: String,
    pub(super) details: Details,
    pub(super) is_watch: bool,
    pub(super) arrived: Instant,
    /// When it first got a seat.
    pub(super) started: OnceLock<Instant>,
    /// Notified when the dispatcher takes it from its queue.
    pub(super) dispatched: Notify,
    /// Only the request itself changes this, except that the dispatcher turns `Queued` into `Seated`.
    pub(super) state: Mutex<State>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// It uses nothing: it has just arrived, or has ended.
    Idle,
    /// It waits in the queue with this index.
    Queued(u32),
    /// It holds a seat, which it has waited for or not.
    Seated(Option<Turn>),
    /// It waits for its client or a webhook.
    Parked,
}

/// Turn of a queue, which pays for the time of the seat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Turn {
    pub(super) queue: u32,
    pub(super) since: Instant,
}

/// Seats and requests of one flow.
#[derive(Debug, Default)]
pub(crate) struct SeatAccount {
    pub(super) seats: AtomicU32,
    /// Requests that wait for their client or a webhook, and responses that are being streamed.
    pub(super) parked: AtomicU32,
    /// Requests that wait or execute, for dumps.
    pub(super) tickets: Mutex<Vec<Arc<Ticket>>>,
    hash: OnceLock<u64>,
}

impl Ticket {
    pub(super) fn state(&self) -> State {
        *self.state.lock()
    }

    /// Changes the state, and what the flow and the metrics count of it. Returns the earlier state.
    pub(super) fn enter(&self, state: State) -> State {
        let earlier = std::mem::replace(&mut *self.state.lock(), state);
        self.count(earlier, -1);
        self.count(state, 1);
        earlier
    }

    pub(super) fn flow_hash(&self) -> u64 {
        *self.flow.seats.hash.get_or_init(|| flow_hash(&self.flow.schema, &self.flow.distinguisher))
    }

    /// Records that the request begins to execute.
    pub(super) fn start(&self, now: Instant) {
        self.started.get_or_init(|| now);
        self.schema.level.dispatched.fetch_add(1, Relaxed);
        self.schema.running().dispatched.increment(1);
        self.schema.running().requests.increment(1);
    }

    /// `change` is 1 or -1. Atomic additions wrap, so -1 as an unsigned number subtracts one.
    fn count(&self, state: State, change: i32) {
        match state {
            State::Idle => {}
            State::Queued(_) => self.schema.add_queued(change),
            State::Seated(_) => {
                self.flow.seats.seats.fetch_add(change.cast_unsigned(), SeqCst);
                self.schema.running().seats.increment(change);
            }
            State::Parked => {
                self.flow.seats.parked.fetch_add(change.cast_unsigned(), Relaxed);
            }
        }
    }
}

/// Without the flow, which has its tickets.
impl fmt::Debug for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ticket").field("user", &self.user).field("state", &self.state).finish_non_exhaustive()
    }
}

/// Seats of a server.
#[derive(Debug)]
pub(super) struct Seats {
    pub(super) dispatcher: Mutex<Dispatcher>,
    /// Requests of all levels that are at the dispatcher or in a queue.
    waiting: AtomicU32,
}

impl Seats {
    pub(super) fn new(seats: u32) -> Seats {
        Seats { dispatcher: Mutex::new(Dispatcher::new(seats)), waiting: AtomicU32::new(0) }
    }
}

/// A request at the dispatcher. It is counted before the dispatcher looks for a seat, and a seat is returned
/// before the count is read, so that no free seat is overlooked. Dropping it takes the request from its queue.
#[derive(Debug)]
pub(super) struct Waiter<'a>(&'a Arc<Ticket>);

impl<'a> Waiter<'a> {
    pub(super) fn new(ticket: &'a Arc<Ticket>) -> Waiter<'a> {
        ticket.schema.level.waiting.fetch_add(1, SeqCst);
        ticket.schema.seats.waiting.fetch_add(1, SeqCst);
        Waiter(ticket)
    }

    /// Waits until the request has a seat. Safe to cancel.
    pub(super) async fn seated(&self) {
        while matches!(self.0.state(), State::Queued(_)) {
            self.0.dispatched.notified().await;
        }
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.withdraw();
        self.0.schema.level.waiting.fetch_sub(1, SeqCst);
        self.0.schema.seats.waiting.fetch_sub(1, SeqCst);
    }
}

impl Ticket {
    /// Takes one of the level's own seats, if one is free.
    pub(super) fn take_own_seat(&self) -> bool {
        let is_taken = self.schema.level.take_own_seat();
        if is_taken {
            self.enter(State::Seated(None));
        }
        is_taken
    }

    /// Takes the request from its queue. Returns whether it was in one.
    pub(super) fn withdraw(&self) -> bool {
        // The dispatcher checks the state again under its lock: it may seat the request in between.
        if !matches!(self.state(), State::Queued(_)) {
            return false;
        }
        self.schema.seats.dispatcher.lock().withdraw(self)
    }

    /// Enters a state without a seat, and passes the seat on if the request has one.
    pub(super) fn release(&self, state: State) {
        let State::Seated(turn) = self.enter(state) else { return };
        self.schema.level.return_seat();

        // The seat is returned before `waiting` is read; see `Waiter`.
        let seats = &self.schema.seats;
        if turn.is_some() || seats.waiting.load(SeqCst) > 0 {
            let now = Instant::now();
            let mut dispatcher = seats.dispatcher.lock();
            if let Some(turn) = turn {
                dispatcher.charge(self, turn, now);
            }
            dispatcher.dispatch(now);
        }
    }

    /// Returns the seat for a wait outside of the server.
    pub(crate) fn park(&self) {
        if matches!(self.state(), State::Seated(_)) {
            self.release(State::Parked);
        }
    }

    /// Takes a seat again at once, also beyond the limit. After a webhook, the request may hold something that
    /// those with a seat wait for.
    pub(crate) fn resume_at_once(&self) {
        if self.state() == State::Parked {
            self.schema.level.force_seat();
            self.enter(State::Seated(None));
        }
    }

    /// Waits for a seat again. Otherwise a client could exceed the limit by sending its bodies late.
    pub(crate) async fn resume_in_turn(self: &Arc<Ticket>) {
        if self.state() != State::Parked {
            return;
        }

        let is_seated = self.take_own_seat();
        if is_seated {
            return;
        }

        let waiter = Waiter::new(self);
        let arrival: Result<usize, Rejection> =
            self.schema.seats.dispatcher.lock().arrive(self, Instant::now());
        arrival.expect("a request that has started is not rejected");
        waiter.seated().await;
    }
}
