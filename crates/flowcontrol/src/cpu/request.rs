//! Runs requests and TLS handshakes in turns.

use super::account::CpuAccount;
use super::queue::Lane;
use super::scheduler::CpuScheduler;
use super::turn::{Payer, Turn, Turns};
use super::{SLICE, slice};
use crate::RequestUsage;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;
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
    pub async fn run<F: Future>(&self, work: Pin<&mut F>) -> F::Output {
        self.scheduler.run_in_turns(&self.connection, Some(&self.usage), work).await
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
        let mut may_run = usage.flow.get().is_none_or(|flow| self.may_run(&flow.cpu, Instant::now()));
        poll_fn(|context| {
            if std::mem::replace(&mut may_run, true) {
                return Poll::Ready(());
            }
            context.waker().wake_by_ref();
            Poll::Pending
        })
        .await;
    }

    /// Runs work that belongs to no request in turns of `account`.
    pub async fn run<F: Future>(&self, account: &CpuAccount, work: Pin<&mut F>) -> F::Output {
        self.run_in_turns(account, None, work).await
    }

    async fn run_in_turns<F: Future>(
        &self,
        account: &CpuAccount,
        usage: Option<&Arc<RequestUsage>>,
        mut work: Pin<&mut F>,
    ) -> F::Output {
        let mut turns = Turns::default();
        let mut lane = Lane::Short;
        // End of a slice that tokio's budget has interrupted.
        let mut interrupted = None;

        poll_fn(|context| {
            let now = Instant::now();
            let payer = Payer::flow_or(account, usage);
            let (turn, end) = match interrupted.take() {
                Some(end) if now < end => (Turn::Inline, end),
                _ => (ready!(turns.poll_next(self, payer, lane, now, context)), now + SLICE),
            };
            let expects_long_polls = lane == Lane::Long || !self.supports_blocking();
            let poll = || work.as_mut().poll(context);
            let polled = turn.run(|| slice::run(now, end, expects_long_polls, poll));

            // The poll may have set the flow.
            let Payer { account, shares, .. } = Payer::flow_or(account, usage);
            if let Some(usage) = usage {
                usage.add_cpu_time(polled.cost);
            }
            let is_busy = self.charge(account, shares, polled.cost + POLL_OVERHEAD, polled.ended);
            // A large write says nothing about the other requests of its flow, such as Lease renewals.
            if is_busy && lane != Lane::Long {
                account.record_poll(polled.cost, polled.is_long);
            }

            if polled.expects_long_polls && !expects_long_polls {
                lane = Lane::Long;
            } else if polled.has_more && lane != Lane::Long {
                lane = Lane::Sliced;
                if !account.has_long_polls() {
                    interrupted = Some(end);
                }
            }
            polled.result
        })
        .await
    }
}
