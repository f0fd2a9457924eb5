//! Order in which the streams of a connection get their turns: first come, first served, and a stream with
//! more to send goes to the end. So a small response waits for one turn of each large one.

use super::exchange::{Exchange, Turn};
use pintle_http2::ServerConnection;
use std::collections::VecDeque;
use tokio::task::coop::has_budget_remaining;
use tokio::time::Instant;

/// Output after which no more data is added, in bytes. With the headers of the last frames, it fits in eight
/// TLS records.
const BATCH_MAX: usize = 128 * 1024 - 32;
/// Maximum data of one turn, in bytes.
const TURN_MAX: usize = 32 * 1024;

/// Streams that have something to do, by ID. Some of them may be closed.
#[derive(Debug)]
pub(super) struct RunQueue {
    ready: VecDeque<u32>,
    /// Streams whose data waits for the window of the connection, or for room in its output.
    parked: VecDeque<u32>,
    /// Time at which the parked streams last got closer to their turns.
    last_read: Instant,
}

/// What has happened in the turns of one poll.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    /// Whether one of them belonged to a long-running response.
    pub(super) has_long_running: bool,
}

impl RunQueue {
    pub(super) fn new() -> RunQueue {
        RunQueue { ready: VecDeque::new(), parked: VecDeque::new(), last_read: Instant::now() }
    }

    /// Records that the client has read data for which the parked streams wait.
    pub(super) fn record_read(&mut self) {
        self.last_read = Instant::now();
    }

    /// Adds a stream that was woken.
    pub(super) fn push(&mut self, id: u32) {
        self.ready.push_back(id);
    }

    pub(super) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Returns whether [`run`](Self::run) would give a turn.
    pub(super) fn has_work(&self, protocol: &ServerConnection<Exchange>, is_blocked: bool) -> bool {
        self.has_ready() || (!self.parked.is_empty() && capacity(protocol, is_blocked) > 0)
    }

    /// Gives turns until the output is full, or the task has to yield.
    ///
    /// While the socket `is_blocked`, streams add no data. They still run, so that each holds a piece by which
    /// the memory budget sees that the client has stalled.
    pub(super) fn run(&mut self, protocol: &mut ServerConnection<Exchange>, is_blocked: bool) -> Outcome {
        let mut outcome = Outcome::default();
        while (is_blocked || protocol.output().len() < BATCH_MAX) && has_budget_remaining() {
            let capacity = capacity(protocol, is_blocked);
            let was_parked = capacity > 0 && !self.parked.is_empty();
            let queue = if was_parked { &mut self.parked } else { &mut self.ready };
            let Some(id) = queue.pop_front() else { break };
            let Some((exchange, mut sender)) = protocol.stream(id) else { continue };

            if was_parked {
                exchange.is_parked = false;
                self.record_read();
            }
            let turn = exchange.run(&mut sender, capacity.min(TURN_MAX));
            if exchange.is_long_running() {
                outcome.has_long_running = true;
            }

            if exchange.has_stalled(&sender, self.last_read) {
                tracing::debug!("the client does not read a response; resetting its stream");
                protocol.close_stream(id);
                continue;
            }

            match turn {
                Turn::Waiting => {}
                Turn::Ended => protocol.close_stream(id),
                Turn::HasMore if capacity >= TURN_MAX => {
                    if exchange.schedule() {
                        self.ready.push_back(id);
                    }
                }
                // It has used up the window of the connection, or the room in its output.
                Turn::HasMore => {
                    if !exchange.is_parked {
                        exchange.is_parked = true;
                        self.park(id, protocol);
                    }
                }
            }
        }
        outcome
    }

    fn park(&mut self, id: u32, protocol: &mut ServerConnection<Exchange>) {
        // A client that never opens its window could fill the queue with streams that it has reset.
        if self.parked.len() > 2 * protocol.handlers().len() {
            self.parked.retain(|id| protocol.stream(*id).is_some());
        }
        self.parked.push_back(id);
    }
}

/// Bytes of data that all streams together may send now.
fn capacity(protocol: &ServerConnection<Exchange>, is_blocked: bool) -> usize {
    if is_blocked {
        return 0;
    }
    BATCH_MAX.saturating_sub(protocol.output().len()).min(protocol.send_window())
}
