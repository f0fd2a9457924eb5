//! The state of levels, queues and requests at one time, for dumps and metrics.

use super::queue_set::hand;
use super::ticket::{Details, State, Ticket};
use super::{FlowControl, Limits, Queuing};
use crate::Flow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::Instant;

/// State of a priority level.
#[derive(Debug)]
pub struct LevelSnapshot {
    /// Name of the level.
    pub name: String,
    /// Whether its object is gone, and it still has requests.
    pub is_quiescing: bool,
    /// Its seats.
    pub limits: Limits,
    /// Its nominal seats, with those that it has borrowed, and without those that others have borrowed from it.
    pub current_limit: u32,
    /// Its queues.
    pub queuing: Option<Queuing>,
    /// Virtual time of the queues that are in use, by index.
    pub virtual_times: BTreeMap<u32, Duration>,
    /// Requests that have started so far.
    pub dispatched: u64,
    /// Requests that were rejected so far, including those of the next two fields.
    pub rejected: u64,
    /// Requests that waited too long.
    pub timed_out: u64,
    /// Requests whose client gave up in a queue.
    pub cancelled: u64,
}

/// Request that waits or executes.
#[derive(Debug)]
pub struct RequestSnapshot {
    /// Its flow.
    pub flow: Arc<Flow>,
    /// Name of its user.
    pub user: String,
    /// As given to [`FlowControl::classify`].
    pub details: Details,
    /// Its queue, or the first of its flow's hand if it did not have to wait; `None` if its level has no queues.
    pub queue: Option<u32>,
    /// Whether it waits in that queue.
    pub is_queued: bool,
    /// Whether it holds a seat.
    pub has_seat: bool,
    /// When it arrived at its level.
    pub arrived: Instant,
    /// When it began to execute.
    pub started: Option<Instant>,
}

impl FlowControl {
    /// All levels, by name.
    pub fn levels(&self) -> Vec<LevelSnapshot> {
        let dispatcher = self.seats.dispatcher.lock();
        let supply = dispatcher.supply();

        let mut levels = Vec::new();
        for state in dispatcher.levels.values() {
            let level = &state.level;
            if state.is_quiescing && level.seats() == 0 && state.queues.is_empty() {
                continue;
            }

            let queues = state.queues.queues().iter();
            levels.push(LevelSnapshot {
                name: level.name.clone(),
                is_quiescing: state.is_quiescing,
                limits: state.limits,
                current_limit: state.current_limit(supply),
                queuing: state.queuing,
                virtual_times: queues.map(|(index, queue)| (*index, queue.virtual_time)).collect(),
                dispatched: level.dispatched.load(Relaxed),
                rejected: level.rejected.load(Relaxed),
                timed_out: level.timed_out.load(Relaxed),
                cancelled: level.cancelled.load(Relaxed),
            });
        }
        levels
    }

    /// The requests of each of `levels`: by queue, the waiting ones first, and then by arrival.
    pub fn requests(&self, levels: &[LevelSnapshot]) -> Vec<Vec<RequestSnapshot>> {
        let mut requests_by_level: Vec<Vec<RequestSnapshot>> = levels.iter().map(|_| Vec::new()).collect();
        for flow in self.flows.all() {
            let Some(index) = levels.iter().position(|level| level.name == flow.level) else { continue };
            let tickets = flow.seats.tickets.lock().clone();
            requests_by_level[index]
                .extend(tickets.iter().filter_map(|ticket| snapshot_of(ticket, levels[index].queuing)));
        }

        for requests in &mut requests_by_level {
            requests.sort_by_key(|request| (request.queue, !request.is_queued, request.arrived));
        }
        requests_by_level
    }
}

fn snapshot_of(ticket: &Ticket, queuing: Option<Queuing>) -> Option<RequestSnapshot> {
    let state = ticket.state();
    let queue = match state {
        State::Idle => return None,
        State::Queued(queue) => Some(queue),
        State::Seated(Some(turn)) => Some(turn.queue),
        State::Seated(None) | State::Parked => {
            queuing.and_then(|queuing| hand(ticket.flow_hash(), queuing).first().copied())
        }
    };

    Some(RequestSnapshot {
        flow: Arc::clone(&ticket.flow),
        user: ticket.user.clone(),
        details: ticket.details.clone(),
        queue,
        is_queued: matches!(state, State::Queued(_)),
        has_seat: matches!(state, State::Seated(_)),
        arrived: ticket.arrived,
        started: ticket.started.get().copied(),
    })
}
