//! Fair sharing of CPU time between flows. docs/operations/flow-control.md describes the behaviour.
//!
//! ```text
//! poll > server has room, or flow has had little? -- yes ----------------------> run a slice > charge
//!                                                 +- no > queue > dispatcher --^
//! ```
//! A turn is one poll. Nothing is held between polls, so work that is never polled again delays nobody.
//! Short requests that go on after a wait skip the queue, together for one slice after each batch.
//!
//! New code cooperates as follows:
//!
//! - A loop over many objects calls [`check_slice`], then tokio's `consume_budget().await`, for each.
//! - Code that computes for milliseconds without an `await` first awaits [`expect_long_polls`].
//! - CEL on objects runs in `pintle_admission::run_expressions`, which does that if it is expensive.
//! - A write awaits [`yield_to_cohort`] between its stages.
//! - Work for another thread goes through [`spawn_blocking`], so that the request pays for it.
//!
//! Long polls run as blocking work: writes of 64 KiB or more, and the requests of a flow that spends most of
//! its time in such polls. Blocking work has no slices, so it keeps its thread until it ends or waits. The
//! first long polls of a flow still run on the threads of the runtime, before the scheduler expects them.
//!
//! A request is received and authenticated before its flow is known, so a burst delays others by that time.

mod account;
mod body;
mod queue;
mod request;
mod scheduler;
mod slice;
#[cfg(test)]
mod tests;

pub use account::CpuAccount;
pub use body::BodyCpu;
pub use request::RequestCpu;
pub use scheduler::{CpuScheduler, yield_to_cohort};
pub use slice::{
    are_long_polls_expected, check_slice, count_sent, expect_long_polls, spawn_blocking, yield_while_busy,
};

use std::time::Duration;

/// Time for which long work runs before it asks for its next turn. Another request may wait this long each
/// time that it gets data from a socket or from storage.
const SLICE: Duration = Duration::from_micros(500);

/// Time without a chance to end the slice, from which a poll is long. An ordinary write on a slow processor
/// must stay below it: as blocking work, it costs twice as much and can't use all cores.
const LONG_POLL: Duration = Duration::from_millis(2);

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
