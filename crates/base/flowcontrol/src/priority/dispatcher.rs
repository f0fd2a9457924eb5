//! Decides who gets a seat when a level has used up its own: lending between levels, and the queues. A state
//! machine: it never waits, and takes the time as a value.

use super::level::Level;
use super::queue_set::{QueueSet, hand};
use super::ticket::{State, Ticket, Turn};
use super::{LevelSpec, Limits, Queuing};
use crate::Rejection;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use tokio::time::Instant;

/// A flow with fewer seats than this is light. It need not wait for the heavy flows of its level.
const LIGHT_FLOW_SEATS: u32 = 4;
/// Requests that hold a seat while the processors have room wait for storage. From this many, or from the number
/// of seats if that is larger, storage has no room.
const STORAGE_BACKLOG: u32 = 1000;

#[derive(Debug)]
pub(super) struct Dispatcher {
    /// Seats of the server.
    seats: u32,
    pub(super) levels: BTreeMap<String, LevelState>,
    /// Whether CPU or memory were short when a request last looked.
    pub(super) is_busy: bool,
}

#[derive(Debug)]
pub(super) struct LevelState {
    pub(super) level: Arc<Level>,
    pub(super) limits: Limits,
    pub(super) queuing: Option<Queuing>,
    /// Whether its object is gone. It serves the requests that it has.
    pub(super) is_quiescing: bool,
    pub(super) queues: QueueSet<Arc<Ticket>>,
}

/// What the server can give beyond the nominal limits.
#[derive(Clone, Copy, Debug)]
pub(super) struct Supply {
    has_room: bool,
    /// Seats in use from which the server has no room.
    room_max: u32,
    /// Seats that their levels lend, and that no other has borrowed.
    lendable: u32,
    /// Seats that their levels lend, with the borrowed ones.
    lent: u64,
}

impl Dispatcher {
    pub(super) fn new(seats: u32) -> Dispatcher {
        Dispatcher { seats, levels: BTreeMap::new(), is_busy: false }
    }

    /// Replaces the levels. Requests keep their seats and their places in queues.
    pub(super) fn configure(&mut self, specs: &[LevelSpec], now: Instant) {
        // No request can reach a level that only the dispatcher refers to.
        self.levels.retain(|_, state| Arc::strong_count(&state.level) > 1);

        // A level without a spec keeps its seats for the requests that it still has, and lends none of them.
        for state in self.levels.values_mut() {
            state.is_quiescing = true;
            state.limits.lower = state.limits.nominal;
        }

        let all_shares: u64 = specs.iter().map(|spec| u64::from(spec.shares)).sum();
        for spec in specs {
            let state = self.levels.entry(spec.name.clone()).or_insert_with(|| LevelState::new(&spec.name));
            state.limits = spec.limits(self.seats, all_shares);
            state.queuing = spec.queuing;
            state.is_quiescing = false;
            state.level.nominal.store(state.limits.nominal, Relaxed);
        }

        self.dispatch(now);
    }

    /// Gives a request a seat, or a place in a queue. One that has started before is never rejected. Returns the
    /// number of requests before it in its queue.
    pub(super) fn arrive(&mut self, ticket: &Arc<Ticket>, now: Instant) -> Result<usize, Rejection> {
        // Those that wait come first.
        self.dispatch(now);

        let supply = self.supply();
        let state = self.level_of(ticket);
        if state.level.take_seat(state.limit_for(ticket, supply)) {
            ticket.enter(State::Seated(None));
            return Ok(0);
        }

        let is_new = ticket.started.get().is_none();
        let queue = match state.queuing {
            Some(queuing) => {
                let queue = state.queues.shortest(&hand(ticket.flow_hash(), queuing));
                if is_new && state.queues.length(queue) >= queuing.length_limit as usize {
                    return Err(Rejection::QueueFull);
                }
                queue
            }
            None if is_new => return Err(Rejection::ConcurrencyLimit),
            // A request that has started must go on, so it waits in a queue also where its level has none.
            None => 0,
        };

        let ahead = state.queues.length(queue);
        state.queues.push(queue, Arc::clone(ticket));
        ticket.enter(State::Queued(queue));
        Ok(ahead)
    }

    /// Takes a request from its queue. Returns false if it is in none, because it has got a seat.
    pub(super) fn withdraw(&mut self, ticket: &Ticket) -> bool {
        let State::Queued(queue) = ticket.state() else { return false };
        self.level_of(ticket).queues.remove(queue, |queued| std::ptr::eq(&**queued, ticket));
        ticket.enter(State::Idle);
        true
    }

    /// Charges a queue for a seat that has been returned.
    pub(super) fn charge(&mut self, ticket: &Ticket, turn: Turn, now: Instant) {
        self.level_of(ticket).queues.finish(turn.queue, now - turn.since);
    }

    /// Gives seats to waiting requests as long as there are any. The level that uses the least for its nominal
    /// limit comes first.
    pub(super) fn dispatch(&mut self, now: Instant) {
        loop {
            let supply = self.supply();
            let ready = self.levels.values_mut().filter_map(|state| {
                let next = state.next(supply)?;
                Some((next, state))
            });
            let Some((next, state)) = ready.min_by_key(|(_, state)| state.load()) else { return };

            // A request that has just arrived may have taken the seat without the dispatcher.
            if state.level.take_seat(next.limit) {
                let ticket = state.queues.start(next.queue).expect("the queue has a request");
                ticket.enter(State::Seated(Some(Turn { queue: next.queue, since: now })));
                ticket.dispatched.notify_one();
            }
        }
    }

    /// Exempt requests borrow like all others, so their seats are taken from what the levels lend.
    pub(super) fn supply(&self) -> Supply {
        let mut in_use: u64 = 0;
        let mut lent: u64 = 0;
        let mut borrowed: u64 = 0;
        for state in self.levels.values() {
            let seats = state.level.seats();
            in_use += u64::from(seats);
            lent += u64::from(state.lent(seats));
            borrowed += u64::from(seats.saturating_sub(state.limits.nominal));
        }

        let room_max = self.seats.max(STORAGE_BACKLOG);
        Supply {
            has_room: !self.is_busy && in_use < u64::from(room_max),
            room_max,
            lendable: u32::try_from(lent.saturating_sub(borrowed)).unwrap_or(u32::MAX),
            lent,
        }
    }

    fn level_of(&mut self, ticket: &Ticket) -> &mut LevelState {
        self.levels.get_mut(&ticket.schema.level.name).expect("a level stays while a request refers to it")
    }
}

/// Queue whose turn it is, and the limit of its level for its first request.
struct Next {
    queue: u32,
    limit: u32,
}

impl LevelState {
    fn new(name: &str) -> LevelState {
        LevelState {
            level: Arc::new(Level::new(name)),
            limits: Limits::default(),
            queuing: None,
            is_quiescing: false,
            queues: QueueSet::new(),
        }
    }

    /// Seats that the level offers to others while it uses `seats`.
    fn lent(&self, seats: u32) -> u32 {
        self.limits.nominal.saturating_sub(seats.max(self.limits.lower))
    }

    /// The level's part of the server's seats: its nominal ones, with those that it has borrowed, and without those
    /// that others have borrowed from it. Lenders give in proportion to their offers. So each seat counts for one
    /// level, as in kube-apiserver.
    pub(super) fn current_limit(&self, supply: Supply) -> u32 {
        let seats = self.level.seats();
        let offered = self.lent(seats);
        let borrowed_by_all = supply.lent - u64::from(supply.lendable);
        let given = u64::from(offered).saturating_mul(borrowed_by_all).checked_div(supply.lent).unwrap_or(0);
        seats.max(self.limits.nominal) - u32::try_from(given).unwrap_or(offered).min(offered)
    }

    /// Seats that the level can have now on a server without room.
    fn limit_with_borrowing(&self, supply: Supply) -> u32 {
        let own_seats = self.level.seats().max(self.limits.nominal);
        own_seats.saturating_add(supply.lendable).min(self.limits.upper)
    }

    /// A request gets a seat if its level has fewer than this many.
    fn limit_for(&self, ticket: &Ticket, supply: Supply) -> u32 {
        let is_light = ticket.flow.seats.seats.load(SeqCst) < LIGHT_FLOW_SEATS;
        let limit = if self.level.is_exempt || (supply.has_room && !self.limits.has_borrowing_limit) {
            u32::MAX
        } else if is_light && !self.limits.has_borrowing_limit {
            // A flood may hold all the seats that it got while the server had room.
            self.limits.upper.saturating_add(supply.room_max)
        } else if supply.has_room || is_light {
            self.limits.upper
        } else if supply.lendable > 0 {
            self.limit_with_borrowing(supply)
        } else {
            self.limits.nominal
        };

        // As in kube-apiserver, a level that has no seats and no queues runs one request at a time.
        if self.queuing.is_none() { limit.max(1) } else { limit }
    }

    fn next(&self, supply: Supply) -> Option<Next> {
        if self.queues.is_empty() {
            return None;
        }

        let seats = self.level.seats();
        let (queue, ticket) = self.queues.next(|ticket| seats < self.limit_for(ticket, supply))?;
        Some(Next { queue, limit: self.limit_for(ticket, supply) })
    }

    /// Seats in use for each 65,536 nominal ones.
    fn load(&self) -> u64 {
        (u64::from(self.level.seats()) << 16) / u64::from(self.limits.nominal.max(1))
    }
}
