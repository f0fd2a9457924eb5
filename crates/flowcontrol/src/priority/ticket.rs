//! One request at its priority level, from its arrival until its handler returns.

use super::Schema;
use super::queue_set::flow_hash;
use crate::Flow;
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
