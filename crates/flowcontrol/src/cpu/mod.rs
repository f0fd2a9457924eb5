//! Fair sharing of CPU time between flows. docs/operations/cpu-sharing.md describes the behaviour.
//!
//! ```text
//! poll > server has room, or flow has had little? -- yes ----------------------> run a slice > charge
//!                                                 +- no > queue > dispatcher --^
//! ```
//! A turn is one poll. Nothing is held between polls, so work that is never polled again delays nobody.

mod account;
mod body;
mod load;
mod queue;
mod request;
mod scheduler;
mod slice;
mod stopwatch;
#[cfg(test)]
mod tests;
mod turn;

pub use account::CpuAccount;
pub use body::BodyCpu;
pub use request::RequestCpu;
pub use scheduler::CpuScheduler;
pub use slice::{check_slice, count_sent, expect_long_polls, spawn_blocking, yield_while_busy};

use std::time::Duration;

/// Time for which long work runs before it asks for its next turn. Another request may wait this long each
/// time that it gets data from a socket or from storage.
const SLICE: Duration = Duration::from_micros(500);

/// Time without a chance to end the slice, from which a poll is long.
const LONG_POLL: Duration = Duration::from_millis(1);

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
