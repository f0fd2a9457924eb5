//! Runs requests and TLS handshakes in turns, on the workers of tokio.

use super::SLICE;
use super::account::CpuAccount;
use super::queue::{Lane, Ticket};
use super::scheduler::CpuScheduler;
use super::slice::{self, Polled};
use crate::{Flow, RequestUsage, Wait};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::Instant;

/// Estimate of what a poll costs outside of it: in the runtime, the connection and the scheduler.
pub(super) const POLL_OVERHEAD: Duration = Duration::from_micros(5);

/// Runs the stages of one request.
#[derive(Debug)]
pub struct RequestCpu<'a> {
    scheduler: &'a CpuScheduler,
    usage: Arc<RequestUsage>,
    connection: CpuAccount,
}

impl RequestCpu<'_> {
    /// Runs `work` in turns of the request's flow, or of its connection as long as it has none.
    pub fn run<'a, F: Future>(&'a self, work: Pin<&'a mut F>) -> impl Future<Output = F::Output> {
        self.scheduler.run_in_turns(&self.connection, Some(&self.usage), work)
    }
}

impl CpuScheduler {
    /// Starts a request of the connection that has the account `connection`.
    pub fn request(&self, usage: &Arc<RequestUsage>, connection: &CpuAccount) -> RequestCpu<'_> {
        RequestCpu { scheduler: self, usage: Arc::clone(usage), connection: connection.clone() }
    }

    /// Call this inside of [`RequestCpu::run`] when the request has got its flow. If the flow has to wait, it
    /// ends the turn that the connection has got.
    pub async fn enter_flow(&self, usage: &RequestUsage) {
        let may_run = usage.flow.get().is_none_or(|flow| self.may_run(&flow.cpu, Instant::now()));
        if !may_run {
            slice::end_turn().await;
        }
    }

    /// Runs work that belongs to no request in turns of `account`.
    pub async fn run<F: Future>(&self, account: &CpuAccount, work: Pin<&mut F>) -> F::Output {
        self.run_in_turns(account, None, work).await
    }

    fn run_in_turns<'a, F: Future>(
        &'a self,
        account: &'a CpuAccount,
        usage: Option<&'a Arc<RequestUsage>>,
        mut work: Pin<&'a mut F>,
    ) -> impl Future<Output = F::Output> {
        let mut run = Run {
            scheduler: self,
            account,
            usage,
            turns: Turns::default(),
            lane: Lane::Short,
            interrupted: None,
            has_run_in_flow: false,
        };
        poll_fn(move |context| run.poll(work.as_mut(), context))
    }
}

/// Work that runs in turns, between its polls.
struct Run<'a> {
    scheduler: &'a CpuScheduler,
    /// Pays as long as there is no flow.
    account: &'a CpuAccount,
    usage: Option<&'a Arc<RequestUsage>>,
    turns: Turns,
    lane: Lane,
    /// End of a slice that tokio's budget has interrupted.
    interrupted: Option<Instant>,
    /// Whether the request has had a turn of its flow.
    has_run_in_flow: bool,
}

/// Permission for the next poll.
struct Start {
    /// End of the slice.
    end: Instant,
    is_on_allowance: bool,
}

impl Run<'_> {
    fn poll<F: Future>(&mut self, mut work: Pin<&mut F>, context: &mut Context<'_>) -> Poll<F::Output> {
        let mut now = Instant::now();
        loop {
            let start = ready!(self.poll_start(now, context));
            let polled = slice::run(now, start.end, || work.as_mut().poll(context));

            self.charge(&polled, &start);
            if polled.has_more {
                self.lane = Lane::Sliced;
                self.interrupted = Some(start.end);
            }

            if polled.result.is_ready() || !polled.needs_turn {
                return polled.result;
            }

            // Nothing else wakes work that has ended its turn, so it asks for the next one right here.
            self.interrupted = None;
            now = polled.ended;
        }
    }

    fn poll_start(&mut self, now: Instant, context: &mut Context<'_>) -> Poll<Start> {
        // A slice that has time left goes on without a new turn.
        if let Some(end) = self.interrupted.take()
            && now < end
        {
            return Poll::Ready(Start { end, is_on_allowance: false });
        }

        let is_on_allowance = self.may_use_allowance();
        if !is_on_allowance {
            let payer = Payer::flow_or(self.account, self.usage);
            ready!(self.turns.poll_next(self.scheduler, payer, self.lane, now, context));
        }
        Poll::Ready(Start { end: now + SLICE, is_on_allowance })
    }

    /// After its wait for storage, a short request has little left to do: the queue would cost about as much.
    fn may_use_allowance(&self) -> bool {
        self.has_run_in_flow
            && self.lane == Lane::Short
            && !self.turns.is_waiting()
            && self.scheduler.has_allowance()
    }

    fn charge<T>(&mut self, polled: &Polled<T>, start: &Start) {
        if let Some(usage) = self.usage {
            usage.add_cpu_time(polled.cost);
            self.has_run_in_flow = usage.flow.get().is_some() && !polled.needs_turn;
        }

        let cost = polled.cost + POLL_OVERHEAD;
        if start.is_on_allowance {
            self.scheduler.spend_allowance(cost);
        }

        // The poll may have set the flow.
        let Payer { account, shares, .. } = Payer::flow_or(self.account, self.usage);
        let is_busy = self.scheduler.charge(account, shares, cost, polled.ended);
        if is_busy {
            account.record_cost(polled.cost);
        }
    }
}

/// Shares of a connection whose user is not known yet, and of the TLS handshakes of an address.
const UNIDENTIFIED_SHARES: u32 = 20;
/// Least shares of an exempt flow, whose level has none by default: those of the largest suggested level.
const EXEMPT_SHARES: u32 = 100;

pub(super) fn shares_of(flow: &Flow) -> u32 {
    if flow.is_exempt { flow.shares().max(EXEMPT_SHARES) } else { flow.shares() }
}

/// Who pays for a turn.
#[derive(Clone, Copy, Debug)]
pub(super) struct Payer<'a> {
    pub(super) account: &'a CpuAccount,
    pub(super) shares: u32,
    /// `None` for work that belongs to no request.
    pub(super) usage: Option<&'a Arc<RequestUsage>>,
}

impl<'a> Payer<'a> {
    pub(super) fn flow(flow: &'a Flow, usage: &'a Arc<RequestUsage>) -> Payer<'a> {
        Payer { account: &flow.cpu, shares: shares_of(flow), usage: Some(usage) }
    }

    /// The flow of the request if it has one, else `account`.
    fn flow_or(account: &'a CpuAccount, usage: Option<&'a Arc<RequestUsage>>) -> Payer<'a> {
        if let Some(usage) = usage
            && let Some(flow) = usage.flow.get()
        {
            return Payer::flow(flow, usage);
        }
        Payer { account, shares: UNIDENTIFIED_SHARES, usage }
    }
}

/// Asks for the turns of one piece of work. Dropping it leaves the queue.
#[derive(Debug, Default)]
pub(super) struct Turns {
    waiter: Option<Waiter>,
    /// Time of the first turn that was asked for.
    began: Option<Instant>,
}

impl Turns {
    /// Whether the work has asked for a turn that it has not taken yet.
    fn is_waiting(&self) -> bool {
        self.waiter.is_some()
    }

    /// Waits for the next turn.
    pub(super) fn poll_next(
        &mut self,
        scheduler: &CpuScheduler,
        payer: Payer<'_>,
        lane: Lane,
        now: Instant,
        context: &mut Context<'_>,
    ) -> Poll<()> {
        if let Some(waiter) = &mut self.waiter {
            ready!(waiter.poll_turn(payer.shares, context));
            self.waiter = None;
            return Poll::Ready(());
        }

        let began = *self.began.get_or_insert(now);
        if scheduler.may_run(payer.account, now) {
            return Poll::Ready(());
        }

        let ticket = scheduler.update_and_dispatch(|state| {
            let ticket = state.queue.ticket(lane, scheduler.since_start(lane.rank(began, now)));
            state.queue.insert(payer.account, payer.shares, ticket, context.waker().clone());
            ticket
        });

        self.waiter = Some(Waiter {
            scheduler: scheduler.clone(),
            account: payer.account.clone(),
            usage: payer.usage.cloned(),
            ticket,
            since: now,
            has_left: false,
        });
        Poll::Pending
    }
}

/// Entry in the queue.
#[derive(Debug)]
struct Waiter {
    scheduler: CpuScheduler,
    account: CpuAccount,
    usage: Option<Arc<RequestUsage>>,
    ticket: Ticket,
    since: Instant,
    has_left: bool,
}

impl Waiter {
    fn poll_turn(&mut self, shares: u32, context: &mut Context<'_>) -> Poll<()> {
        self.has_left = self.scheduler.update(|state| {
            let is_waiting = state.queue.contains(&self.account, self.ticket);
            if is_waiting {
                state.queue.insert(&self.account, shares, self.ticket, context.waker().clone());
            }
            !is_waiting
        });

        if self.has_left { Poll::Ready(()) } else { Poll::Pending }
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        if !self.has_left {
            self.scheduler.update(|state| state.queue.remove(&self.account, self.ticket));
        }
        if let Some(usage) = &self.usage {
            usage.add_wait(Wait::Queue, self.since.elapsed());
        }
    }
}
