//! Admission of a classified request: it gets its permit at once, after a wait in a queue, or not at all.

use super::ticket::{State, Ticket, Waiter};
use crate::{Flow, Rejection, RequestUsage, Wait};
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// Number of requests of one flow that may wait for their client or a webhook. Beyond it, new ones are rejected.
pub(super) const PARKED_MAX: u32 = 1000;
/// Interval at which a waiting request looks whether the server has room again.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Request that has its flow, and has yet to ask for a permit.
#[derive(Debug)]
#[must_use = "the request needs a permit"]
pub struct Classified<'a> {
    pub(super) usage: &'a RequestUsage,
    pub(super) need: Need<'a>,
}

/// What a request needs in order to execute.
#[derive(Debug)]
pub(super) enum Need<'a> {
    Nothing,
    /// A slot among the requests in flight, without priority and fairness.
    InFlight {
        count: &'a Arc<AtomicU32>,
        limit: u32,
    },
    Seat(&'a Arc<Ticket>),
}

/// Permission to execute. Dropping it returns what the request holds, also after a panic.
#[derive(Debug)]
#[must_use = "the seat is returned when this is dropped"]
pub struct Permit(Held);

#[derive(Debug)]
enum Held {
    Nothing,
    InFlight(Arc<AtomicU32>),
    Ticket(Arc<Ticket>),
}

impl Classified<'_> {
    /// Waits for a permit, until `deadline` at most. `is_busy` tells whether CPU or memory are short.
    ///
    /// # Errors
    /// Why the request is rejected. Its usage has that, too.
    pub async fn admit(self, deadline: Instant, is_busy: impl Fn() -> bool) -> Result<Permit, Rejection> {
        let admitted = match self.need {
            Need::Nothing => Ok(Permit(Held::Nothing)),
            Need::InFlight { count, limit } => take_in_flight_slot(count, limit),
            Need::Seat(ticket) => take_seat(ticket, self.usage, deadline, is_busy).await,
        };
        admitted.map_err(|rejection| *self.usage.rejection.get_or_init(|| rejection))
    }
}

fn take_in_flight_slot(count: &Arc<AtomicU32>, limit: u32) -> Result<Permit, Rejection> {
    match count.fetch_update(Relaxed, Relaxed, |count| (count < limit).then(|| count + 1)) {
        Ok(_) => Ok(Permit(Held::InFlight(Arc::clone(count)))),
        Err(_) => Err(Rejection::ConcurrencyLimit),
    }
}

async fn take_seat(
    ticket: &Arc<Ticket>,
    usage: &RequestUsage,
    deadline: Instant,
    is_busy: impl Fn() -> bool,
) -> Result<Permit, Rejection> {
    let Ticket { schema, flow, .. } = &**ticket;
    schema.running().estimated_seats.record(1);
    if !flow.is_exempt && flow.seats.parked.load(Relaxed) >= PARKED_MAX {
        schema.record_rejection_on_arrival();
        return Err(Rejection::ConcurrencyLimit);
    }

    // The permit exists before the wait, so that its drop also removes a request that is rejected or cancelled.
    flow.seats.tickets.lock().push(Arc::clone(ticket));
    let permit = Permit(Held::Ticket(Arc::clone(ticket)));

    if ticket.take_own_seat() {
        schema.record_requests_ahead(0);
        report_wait(ticket, usage, Duration::ZERO);
        ticket.start(ticket.arrived);
    } else {
        // Boxed, so that the futures of all other requests stay small.
        Box::pin(wait_for_seat(ticket, usage, deadline, is_busy)).await?;
        ticket.start(Instant::now());
    }
    Ok(permit)
}

async fn wait_for_seat(
    ticket: &Arc<Ticket>,
    usage: &RequestUsage,
    deadline: Instant,
    is_busy: impl Fn() -> bool,
) -> Result<(), Rejection> {
    let lock_dispatcher = || {
        let is_busy = is_busy();
        let mut dispatcher = ticket.schema.seats.dispatcher.lock();
        dispatcher.is_busy = is_busy;
        dispatcher
    };

    let waiter = Waiter::new(ticket);
    let arrival = lock_dispatcher().arrive(ticket, ticket.arrived);
    let ahead = arrival.inspect_err(|_| ticket.schema.record_rejection_on_arrival())?;
    ticket.schema.record_requests_ahead(ahead);

    let _waiting = usage.wait_for(Wait::Queue);
    let mut wait = QueueWait { ticket, usage, is_cancelled: true };
    let outcome = loop {
        let until = deadline.min(Instant::now() + RECHECK_INTERVAL);
        if timeout_at(until, waiter.seated()).await.is_ok() {
            break Ok(());
        }

        // Nothing notifies the dispatcher when CPU and memory have room again.
        lock_dispatcher().dispatch(Instant::now());
        // A request that is no longer queued has got its seat just in time.
        if until == deadline && ticket.withdraw() {
            break Err(Rejection::TimeOut);
        }
    };

    wait.is_cancelled = false;
    outcome
}

/// Gives the metric and the request the same wait. The round of a heartbeat is a queue, too. Exempt requests
/// have no such metric.
fn report_wait(ticket: &Ticket, usage: &RequestUsage, for_seat: Duration) {
    if !ticket.schema.level.is_exempt {
        let wait = for_seat + usage.held.get().copied().unwrap_or_default();
        ticket.schema.record_wait(wait);
        usage.reported_wait.get_or_init(|| wait);
    }
}

/// Records a wait in a queue when it ends.
struct QueueWait<'a> {
    ticket: &'a Ticket,
    usage: &'a RequestUsage,
    /// Whether the wait ends because the request is dropped. No response then counts the rejection.
    is_cancelled: bool,
}

impl Drop for QueueWait<'_> {
    fn drop(&mut self) {
        report_wait(self.ticket, self.usage, self.ticket.arrived.elapsed());
        if self.is_cancelled {
            self.usage.rejection.get_or_init(|| Rejection::Cancelled);
            self.ticket.schema.reject(Rejection::Cancelled);
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        match &self.0 {
            Held::Nothing => {}
            Held::InFlight(count) => {
                count.fetch_sub(1, Relaxed);
            }
            Held::Ticket(ticket) => finish(ticket),
        }
    }
}

fn finish(ticket: &Arc<Ticket>) {
    ticket.withdraw();
    ticket.release(State::Idle);

    // The oldest come first, and most often end first.
    let mut tickets = ticket.flow.seats.tickets.lock();
    if let Some(position) = tickets.iter().position(|other| Arc::ptr_eq(other, ticket)) {
        tickets.remove(position);
    }
    drop(tickets);

    if let Some(started) = ticket.started.get() {
        ticket.schema.running().requests.decrement(1);
        ticket.schema.record_execution(ticket.is_watch, started.elapsed());
    }
}

/// Response that is streamed at the pace of its client. It counts among the parked requests of its flow.
#[derive(Debug)]
pub struct StreamedResponse(Arc<Flow>);

impl StreamedResponse {
    /// Counts a response until the result is dropped.
    pub fn new(flow: &Arc<Flow>) -> StreamedResponse {
        flow.seats.parked.fetch_add(1, Relaxed);
        StreamedResponse(Arc::clone(flow))
    }
}

impl Drop for StreamedResponse {
    fn drop(&mut self) {
        self.0.seats.parked.fetch_sub(1, Relaxed);
    }
}
