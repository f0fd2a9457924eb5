//! Runs requests and TLS handshakes in turns.

use super::SLICE;
use super::account::CpuAccount;
use super::queue::{Lane, Pool, Ticket};
use super::scheduler::CpuScheduler;
use super::slice::{self, Polled};
use crate::{Flow, RequestUsage, Wait};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::task::block_in_place;
use tokio::time::Instant;

/// Estimate of what a poll costs outside of it: in the runtime, the connection and the scheduler.
const POLL_OVERHEAD: Duration = Duration::from_micros(5);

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
            cohort_time: None,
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
    /// What is left of a slice in which the request has yielded to its cohort.
    cohort_time: Option<Duration>,
    /// Whether the request has had a turn of its flow.
    has_run_in_flow: bool,
}

/// Permission for the next poll.
struct Start {
    turn: Turn,
    /// End of the slice.
    end: Instant,
    is_on_allowance: bool,
    has_cohort: bool,
}

impl Start {
    fn inline(end: Instant) -> Start {
        Start { turn: Turn::Inline, end, is_on_allowance: false, has_cohort: false }
    }
}

impl Run<'_> {
    fn poll<F: Future>(&mut self, mut work: Pin<&mut F>, context: &mut Context<'_>) -> Poll<F::Output> {
        let mut now = Instant::now();
        loop {
            let start = ready!(self.poll_start(now, context));
            // Without blocking threads, an announcement of long polls has nothing to wait for.
            let expects_long_polls = self.lane == Lane::Long || !self.scheduler.supports_blocking();

            let poll = || {
                if start.has_cohort {
                    slice::join_cohort();
                }
                work.as_mut().poll(context)
            };

            let polled = start.turn.run(|| slice::run(now, start.end, expects_long_polls, poll));

            self.charge(&polled, &start);
            self.choose_lane(&polled, &start, expects_long_polls);
            if polled.has_yielded_to_cohort && self.lane == Lane::Short {
                self.cohort_time = (start.end - now).checked_sub(polled.cost + POLL_OVERHEAD);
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
            return Poll::Ready(Start::inline(end));
        }
        if let Some(time) = self.cohort_time.take() {
            return Poll::Ready(Start { has_cohort: true, ..Start::inline(now + time) });
        }

        let payer = Payer::flow_or(self.account, self.usage);
        let end = now + SLICE;
        if self.may_use_allowance(payer.account) {
            return Poll::Ready(Start { is_on_allowance: true, ..Start::inline(end) });
        }

        let has_waited = self.turns.is_waiting();
        let turn = ready!(self.turns.poll_next(self.scheduler, payer, self.lane, now, context));

        let is_short = self.lane == Lane::Short && matches!(turn, Turn::Inline);
        let has_cohort = has_waited && is_short && payer.account.is_crowded();
        Poll::Ready(Start { turn, end, is_on_allowance: false, has_cohort })
    }

    /// After its wait for storage, a short request has little left to do: the queue would cost about as much.
    fn may_use_allowance(&self, account: &CpuAccount) -> bool {
        self.has_run_in_flow
            && self.lane == Lane::Short
            && !self.turns.is_waiting()
            && !account.has_long_polls()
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
        // A large write says nothing about the other requests of its flow, such as Lease renewals.
        if is_busy && self.lane != Lane::Long {
            account.record_poll(polled.cost, polled.is_long);
        }
    }

    fn choose_lane<T>(&mut self, polled: &Polled<T>, start: &Start, expected_long_polls: bool) {
        if polled.expects_long_polls && !expected_long_polls {
            self.lane = Lane::Long;
        } else if polled.has_more && self.lane != Lane::Long {
            self.lane = Lane::Sliced;
            // A flow with long polls needs a blocking thread, which only a new turn gives it.
            if !Payer::flow_or(self.account, self.usage).account.has_long_polls() {
                self.interrupted = Some(start.end);
            }
        }
    }
}

/// Shares of a connection whose user is not known yet, and of the TLS handshakes of an address.
const UNIDENTIFIED_SHARES: u32 = 20;
/// Least shares of an exempt flow, whose level has none by default: those of the largest suggested level.
const EXEMPT_SHARES: u32 = 100;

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
        let shares = if flow.is_exempt { flow.shares().max(EXEMPT_SHARES) } else { flow.shares() };
        Payer { account: &flow.cpu, shares, usage: Some(usage) }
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
    ) -> Poll<Turn> {
        if let Some(waiter) = &mut self.waiter {
            let turn = ready!(waiter.poll_turn(payer.shares, context));
            self.waiter = None;
            return Poll::Ready(turn);
        }

        let began = *self.began.get_or_insert(now);
        // A long poll needs a blocking thread, which only a waiter can get, also on an idle server.
        if lane != Lane::Long && scheduler.may_run(payer.account, now) {
            return Poll::Ready(Turn::Inline);
        }

        // Work that ends after a few polls keeps its rank: it may hold a quota, or an object that gets
        // outdated. Work in slices goes to the end of its lane.
        let since = if matches!(lane, Lane::Short | Lane::Long) { began } else { now };
        let ticket = scheduler.update_and_dispatch(|state| {
            let ticket = state.queue.ticket(lane, scheduler.since_start(since));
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
    fn poll_turn(&mut self, shares: u32, context: &mut Context<'_>) -> Poll<Turn> {
        let pool =
            if self.scheduler.supports_blocking() { self.ticket.lane.pool(&self.account) } else { None };

        self.has_left = self.scheduler.update(|state| {
            // A blocking thread is only taken now, because a waiter that was woken may never be polled.
            let lacks_thread = pool.is_some_and(|pool| state.free_blocking[pool as usize] == 0);
            if lacks_thread || state.queue.contains(&self.account, self.ticket) {
                state.queue.insert(&self.account, shares, self.ticket, context.waker().clone());
                return false;
            }

            if let Some(pool) = pool {
                state.free_blocking[pool as usize] -= 1;
            }
            true
        });

        if !self.has_left {
            self.scheduler.add_dispatcher();
            return Poll::Pending;
        }

        Poll::Ready(match pool {
            Some(pool) => Turn::Blocking(BlockingPermit { scheduler: self.scheduler.clone(), pool }),
            None => Turn::Inline,
        })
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

/// Permission for one poll, for which a request waits.
#[derive(Debug)]
pub(super) enum Turn {
    /// On a thread of the runtime.
    Inline,
    /// On a thread whose other tasks move to a new one.
    Blocking(BlockingPermit),
}

impl Turn {
    pub(super) fn run<T>(&self, poll: impl FnOnce() -> T) -> T {
        match self {
            Turn::Inline => poll(),
            Turn::Blocking(_permit) => block_in_place(poll),
        }
    }
}

/// One of the long polls that may run at a time.
#[derive(Debug)]
pub(super) struct BlockingPermit {
    scheduler: CpuScheduler,
    pool: Pool,
}

impl Drop for BlockingPermit {
    fn drop(&mut self) {
        self.scheduler.update_and_dispatch(|state| state.free_blocking[self.pool as usize] += 1);
    }
}
