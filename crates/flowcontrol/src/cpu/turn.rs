//! Waiting for a turn.

use super::account::CpuAccount;
use super::queue::{Lane, Pool, Ticket};
use super::scheduler::CpuScheduler;
use crate::{Flow, RequestUsage, Wait};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::task::block_in_place;
use tokio::time::Instant;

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
    pub(super) fn flow_or(account: &'a CpuAccount, usage: Option<&'a Arc<RequestUsage>>) -> Payer<'a> {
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
    pub(super) fn is_waiting(&self) -> bool {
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

/// Permission for one poll.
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
