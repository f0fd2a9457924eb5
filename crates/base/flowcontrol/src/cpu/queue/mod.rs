//! The order of turns: start-time fair queuing between flows, and round robin between the lanes of a flow. Each
//! operation has its own lanes. This is a state machine without clocks, tasks or locks.

mod summary;
#[cfg(test)]
mod tests;

pub(super) use summary::QueueSummary;

use super::SLICE;
use super::account::{CREDIT_MAX, CpuAccount, virtual_cost};
use crate::operation::Operation;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// Most turns in a batch. This limits the harm if they cost much more than the polls before them.
const BATCH_MAX: usize = 16;

/// Kind of work. The lanes of a flow take turns, so that its lists don't delay its own small requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    /// Requests that have not used up a slice.
    Short,
    /// Requests that have.
    Sliced,
    /// Streamed response bodies.
    Body,
}

impl Lane {
    /// Time that is the rank of work which `began` earlier, and enters the queue `now`. Work that ends after a few polls
    /// keeps its rank: it may hold a quota, or an object that gets outdated. Work in slices goes to the end of its lane.
    pub(super) fn rank(self, began: Instant, now: Instant) -> Instant {
        if self == Lane::Short { began } else { now }
    }
}

/// Position among the waiters of a flow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ticket {
    pub(super) lane: Lane,
    operation: Operation,
    rank: u64,
    number: u64,
}

impl Ticket {
    /// The same position, in the lane of `operation`.
    pub(super) fn for_operation(self, operation: Operation) -> Ticket {
        Ticket { operation, ..self }
    }

    /// A position behind all waiters of its lane.
    fn end_of_lane(self) -> Ticket {
        Ticket { rank: u64::MAX, number: u64::MAX, ..self }
    }
}

/// Waiters of type `W`, by flow.
#[derive(Debug)]
pub(super) struct FairQueue<W> {
    flows: BTreeMap<u64, WaitingFlow<W>>,
    /// Position and key of each flow.
    order: BTreeSet<(u64, u64)>,
    clock: u64,
    last_number: u64,
    len: usize,
    /// Whether the last waiter has found the queue empty.
    is_last_alone: bool,
}

#[derive(Debug)]
struct WaitingFlow<W> {
    account: CpuAccount,
    shares: u32,
    /// Virtual time when the flow was last sorted, with the expected cost of the turns that it got then.
    position: u64,
    last_turn: Option<Ticket>,
    waiters: BTreeMap<Ticket, W>,
}

impl<W> FairQueue<W> {
    pub(super) fn new() -> FairQueue<W> {
        // Not 0, so that new flows have their credit.
        let clock = virtual_cost(CREDIT_MAX, 1);
        FairQueue {
            flows: BTreeMap::new(),
            order: BTreeSet::new(),
            clock,
            last_number: 0,
            len: 0,
            is_last_alone: false,
        }
    }

    /// Virtual time that the flows have reached which got turns.
    pub(super) fn clock(&self) -> u64 {
        self.clock
    }

    /// Number of waiters.
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// A new ticket. In a lane, the lowest `rank` goes first.
    pub(super) fn ticket(&mut self, lane: Lane, rank: u64) -> Ticket {
        self.last_number += 1;
        Ticket { lane, operation: Operation::default(), rank, number: self.last_number }
    }

    /// Adds a waiter, or replaces the one with this ticket.
    pub(super) fn insert(&mut self, account: &CpuAccount, shares: u32, ticket: Ticket, waiter: W) {
        if account.queue_key() == 0 {
            self.last_number += 1;
            account.set_queue_key(self.last_number);
        }

        let key = account.queue_key();
        let flow = self.flows.entry(key).or_insert_with(|| {
            let position = account.virtual_time();
            self.order.insert((position, key));
            let account = account.clone();
            WaitingFlow { account, shares, position, last_turn: None, waiters: BTreeMap::new() }
        });
        flow.shares = shares;

        let is_new = flow.waiters.insert(ticket, waiter).is_none();
        if is_new {
            self.is_last_alone = self.len == 0;
            self.len += 1;
        }
    }

    /// Whether the ticket still waits for its turn.
    pub(super) fn contains(&self, account: &CpuAccount, ticket: Ticket) -> bool {
        let flow = self.flows.get(&account.queue_key());
        flow.is_some_and(|flow| flow.waiters.contains_key(&ticket))
    }

    /// Removes a waiter; `None` if it has got its turn.
    pub(super) fn remove(&mut self, account: &CpuAccount, ticket: Ticket) -> Option<W> {
        self.take(account.queue_key(), ticket)
    }

    /// Whether an operation of a flow waits that `may_run`.
    pub(super) fn has_waiter(&self, may_run: impl Fn(&CpuAccount, Operation) -> bool) -> bool {
        self.flows.values().any(|flow| flow.next_ticket(&may_run).is_some())
    }

    /// Removes the waiters whose turn it is: short requests that take about `time` together, and at most one that
    /// runs in slices. Waiters that fail `may_run` keep their places.
    pub(super) fn next_batch(
        &mut self,
        time: Duration,
        may_run: impl Fn(&CpuAccount, Operation) -> bool,
    ) -> Vec<W> {
        let mut passed_over = Vec::new();
        let mut batch = Vec::with_capacity(self.len.min(BATCH_MAX));
        let mut cost = Duration::ZERO;

        while cost < time
            && batch.len() < BATCH_MAX
            && let Some((position, key)) = self.order.pop_first()
        {
            let flow = self.flows.get_mut(&key).expect("each flow of the order has waiters");
            let used = flow.account.virtual_time();
            if used > position {
                // Accounts are charged without the queue, so a flow is only sorted again when it comes up.
                flow.position = used;
                self.order.insert((used, key));
                continue;
            }

            let Some(ticket) = flow.next_ticket(&may_run) else {
                passed_over.push((position, key));
                continue;
            };

            // The account is only charged after a turn has run. Until then the flow is sorted by an estimate, so
            // that it does not get the whole batch.
            cost += if ticket.lane == Lane::Short { flow.account.poll_cost() } else { SLICE };
            flow.last_turn = Some(ticket);
            flow.position = used.saturating_add(virtual_cost(cost, flow.shares));
            self.order.insert((flow.position, key));
            self.clock = self.clock.max(used);

            if self.is_last_alone && ticket.lane == Lane::Short {
                // It has competed with nobody, so its flow gets new credit. Otherwise a single client that
                // sends one request after another would pay for the queue with each of them.
                self.clock = self.clock.max(used.saturating_add(virtual_cost(CREDIT_MAX, flow.shares)));
            }

            batch.extend(self.take(key, ticket));
            if ticket.lane != Lane::Short {
                break;
            }
        }

        self.order.extend(passed_over);
        batch
    }

    fn take(&mut self, key: u64, ticket: Ticket) -> Option<W> {
        let flow = self.flows.get_mut(&key)?;
        let waiter = flow.waiters.remove(&ticket)?;
        self.len -= 1;

        if flow.waiters.is_empty() {
            flow.account.set_queue_key(0);
            self.order.remove(&(flow.position, key));
            self.flows.remove(&key);
        }
        Some(waiter)
    }
}

impl<W> WaitingFlow<W> {
    /// First ticket of the next lane that may run.
    fn next_ticket(&self, may_run: impl Fn(&CpuAccount, Operation) -> bool) -> Option<Ticket> {
        let first = self.first_of_next_lane(self.last_turn)?;
        let mut ticket = first;
        while !may_run(&self.account, ticket.operation) {
            ticket = self.first_of_next_lane(Some(ticket)).filter(|next| *next != first)?;
        }
        Some(ticket)
    }

    /// The first lane follows the last one.
    fn first_of_next_lane(&self, after: Option<Ticket>) -> Option<Ticket> {
        let later = after.and_then(|after| self.waiters.range(after.end_of_lane()..).next());
        later.or_else(|| self.waiters.first_key_value()).map(|(ticket, _)| *ticket)
    }
}
