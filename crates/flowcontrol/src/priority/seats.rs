//! Taking and returning seats. A level's own seats need no lock while nobody waits; all else goes through the
//! dispatcher.

use super::dispatcher::Dispatcher;
use super::ticket::{State, Ticket};
use crate::Rejection;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;
use tokio::time::Instant;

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
        let arrival: Result<(), Rejection> = self.schema.seats.dispatcher.lock().arrive(self, Instant::now());
        arrival.expect("a request that has started is not rejected");
        waiter.seated().await;
    }
}
