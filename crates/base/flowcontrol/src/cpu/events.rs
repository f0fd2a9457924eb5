//! Turns of connections that have watch events to send.
//!
//! One change can wake a million watches on thousands of connections. If all of those entered tokio's queues at once, each
//! message from storage would wait behind them for seconds. So only a few enter at once, and the dispatcher wakes the others in order.

use super::scheduler::CpuScheduler;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Waker;

/// Number of connections with events from which further ones wait for the dispatcher.
const UNQUEUED_MAX: usize = 128;
/// Number of waiting connections that the dispatcher wakes at once.
pub(super) const BATCH_MAX: usize = 32;

/// Counts a connection that has events. The connection drops it when its turn begins.
#[derive(Debug)]
pub struct EventTurn {
    scheduler: CpuScheduler,
    is_due: bool,
}

impl CpuScheduler {
    /// Asks for a turn. If it is not [due](EventTurn::is_due), call [`wake_for_events`](Self::wake_for_events) once.
    pub fn event_turn(&self) -> EventTurn {
        let earlier = self.event_turns().fetch_add(1, Relaxed);
        EventTurn { scheduler: self.clone(), is_due: earlier < UNQUEUED_MAX }
    }

    /// Wakes a connection after those that wait already.
    pub fn wake_for_events(&self, connection: Waker) {
        self.update_and_dispatch(|state| state.with_events.push_back(connection));
    }
}

impl EventTurn {
    /// Whether the connection may run at once.
    pub fn is_due(&self) -> bool {
        self.is_due
    }
}

impl Drop for EventTurn {
    fn drop(&mut self) {
        self.scheduler.event_turns().fetch_sub(1, Relaxed);
    }
}
