//! Limits how many tests run a cluster or a workload at once.
//!
//! Most tests wait for servers and timers, so many run in parallel. Those with several busy processes would starve
//! each other until elections and health checks time out.

use parking_lot::{Condvar, Mutex};
use std::num::NonZero;

/// Number of tests that have a turn.
static RUNNING: Mutex<usize> = Mutex::new(0);
static ENDED: Condvar = Condvar::new();

thread_local! {
    /// Each test has its own thread, so the turn ends with the test, also after a panic.
    static TURN: Turn = Turn::take();
}

struct Turn;

impl Turn {
    fn take() -> Turn {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);

        let mut running = RUNNING.lock();
        ENDED.wait_while(&mut running, |running| *running >= cores);
        *running += 1;
        Turn
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        *RUNNING.lock() -= 1;
        ENDED.notify_one();
    }
}

/// Blocks until there is a core for this test, which keeps it until its end. Must be called on the thread of the
/// test, before it starts a timer.
pub fn wait_for_turn() {
    TURN.with(|_turn| ());
}
