//! Produces response bodies in turns.

use super::queue::Lane;
use super::request::{Payer, Turns};
use super::scheduler::CpuScheduler;
use super::{SLICE, slice};
use crate::{Flow, RequestUsage};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::Instant;

/// Estimate of what the connection spends on a frame besides its bytes.
const FRAME_COST: Duration = Duration::from_micros(1);
/// Estimate of what it takes to find a frame that another body has made.
const SHARED_FRAME_TIME: Duration = Duration::from_nanos(250);
/// Cost from which it is charged. Threads would slow each other down if they did that for each small frame.
const CHARGE_MIN: Duration = Duration::from_micros(16);
/// Items that a selector has skipped in one poll, from which a watch is behind. The watch cache yields after 32
/// changes, and that looks like a wait for the next one.
const SKIPPED_MAX: u32 = 16;

/// Estimate of what the connection spends on framing, TLS and the socket: a nanosecond for each byte. For
/// objects whose encodings are cached, that is most of the cost of a list.
fn sending_cost(bytes: u64) -> Duration {
    FRAME_COST + Duration::from_nanos(bytes)
}

/// Runs the polls of one streamed body. A turn lasts for a slice, however many frames that makes.
#[derive(Debug)]
pub struct BodyCpu {
    scheduler: CpuScheduler,
    flow: Arc<Flow>,
    usage: Arc<RequestUsage>,
    is_long_running: bool,
    /// Boxed, because a watch rarely needs it.
    turns: Box<Turns>,
    phase: Phase,
    uncharged: Duration,
    /// Cost of the shared frames since the body was last idle or asked for a turn.
    shared_cost: Duration,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    NeedsTurn,
    InTurn {
        end: Instant,
    },
    /// A long-running body has sent all that it has.
    Idle,
    /// It has something new. Until `end` it sends without a turn and without a charge to its flow: one change
    /// wakes thousands of watches, and queuing them would cost nearly as much as their events.
    Woken {
        end: Instant,
    },
}

impl CpuScheduler {
    /// Starts a streamed body of a request of `flow`.
    pub fn body(&self, flow: &Arc<Flow>, usage: &Arc<RequestUsage>, is_long_running: bool) -> BodyCpu {
        BodyCpu {
            scheduler: self.clone(),
            flow: Arc::clone(flow),
            usage: Arc::clone(usage),
            is_long_running,
            turns: Box::default(),
            phase: Phase::NeedsTurn,
            uncharged: Duration::ZERO,
            shared_cost: Duration::ZERO,
        }
    }

    /// Charges `flow` for sending a body that is complete already.
    pub fn charge_whole_body(&self, flow: &Flow, usage: &Arc<RequestUsage>, bytes: u64) {
        let cost = sending_cost(bytes);
        if cost < CHARGE_MIN {
            return;
        }

        let Payer { account, shares, .. } = Payer::flow(flow, usage);
        let is_busy = self.charge(account, shares, cost, Instant::now());
        if is_busy {
            account.record_cost(cost);
        }
    }
}

impl BodyCpu {
    /// Whether a long-running body may send a frame that another body has made, such as the event of a watch,
    /// without [`poll_frame`](Self::poll_frame). After a wake-up and after each turn it may for about a slice.
    /// If a watch that is behind paid more for an event, a busy server would never catch up.
    #[inline]
    pub fn may_send_shared(&self) -> bool {
        !matches!(self.phase, Phase::NeedsTurn)
    }

    /// Records such a frame. Its cost is estimated, because reading the clock would take as long as the work.
    #[inline]
    pub fn sent_shared(&mut self, bytes: usize) {
        self.usage.add_cpu_time(SHARED_FRAME_TIME);

        let cost = sending_cost(bytes as u64);
        if let Phase::InTurn { .. } = self.phase {
            self.charge(SHARED_FRAME_TIME + cost, Instant::now);
        }

        self.shared_cost += cost;
        if self.shared_cost >= SLICE {
            self.shared_cost = Duration::ZERO;
            self.phase = Phase::NeedsTurn;
        }
    }

    /// Records that a long-running body has sent all that it has.
    #[inline]
    pub fn set_idle(&mut self) {
        self.phase = Phase::Idle;
        self.shared_cost = Duration::ZERO;
    }

    /// Calls `poll` for the next frame if the flow has its turn. `length` returns the bytes in a frame.
    pub fn poll_frame<T>(
        &mut self,
        context: &mut Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
        length: impl FnOnce(&T) -> usize,
    ) -> Poll<T> {
        let now = Instant::now();
        let end = ready!(self.poll_slice(now, context));
        let polled = slice::run(now, end, || poll(context));
        self.usage.add_cpu_time(polled.cost);

        if let Phase::InTurn { .. } = self.phase {
            let bytes = if let Poll::Ready(frame) = &polled.result { length(frame) } else { 0 };
            self.charge(polled.cost + sending_cost(bytes as u64), || polled.ended);
        }

        let is_behind = polled.has_more || polled.items >= SKIPPED_MAX;
        if self.is_long_running && polled.result.is_pending() && !is_behind {
            self.set_idle();
        }
        polled.result
    }

    /// Waits until the body may run. Returns the end of its slice.
    fn poll_slice(&mut self, now: Instant, context: &mut Context<'_>) -> Poll<Instant> {
        let end = now + SLICE;
        self.phase = match self.phase {
            Phase::InTurn { end } | Phase::Woken { end } if now < end => return Poll::Ready(end),
            Phase::Idle => Phase::Woken { end },
            _ => {
                // No shared frame is sent while the body waits.
                self.phase = Phase::NeedsTurn;
                let payer = Payer::flow(&self.flow, &self.usage);
                ready!(self.turns.poll_next(&self.scheduler, payer, Lane::Body, now, context));
                Phase::InTurn { end }
            }
        };
        Poll::Ready(end)
    }

    /// `now` is called only if a charge is due.
    fn charge(&mut self, cost: Duration, now: impl FnOnce() -> Instant) {
        self.uncharged += cost;
        if self.uncharged >= CHARGE_MIN {
            let Payer { account, shares, .. } = Payer::flow(&self.flow, &self.usage);
            self.scheduler.charge(account, shares, std::mem::take(&mut self.uncharged), now());
        }
    }
}
