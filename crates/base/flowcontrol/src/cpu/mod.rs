//! Fair sharing of CPU time between flows. docs/operations/flow-control.md describes the behaviour.
//!
//! The handlers of requests run on [`RequestThreads`]. The [`CpuScheduler`] shares the workers of tokio, which run what
//! remains: TLS handshakes, authentication, and the reads and response bodies that only copy stored bytes.
//!
//! ```text
//! poll > server has room, or flow has had little? -- yes ----------------------> run a slice > charge
//!                                                 +- no > queue > dispatcher --^
//! ```
//! A turn is one poll. Nothing is held between polls, so work that is never polled again delays nobody.
//! Short requests that go on after a wait skip the queue, together for one slice after each batch.
//!
//! A handler may compute for as long as it needs, and announces nothing. It is cheaper and fairer if it cooperates:
//!
//! - A loop over many objects calls [`check_slice`], then tokio's `consume_budget().await`, for each. A response
//!   body must do that, because it runs on a worker.
//! - A read or a body takes a [`WorkPermit`] before it decodes an object. That moves it to the request threads.
//!
//! A request is received and authenticated before its flow is known, so a burst delays others by that time.

mod account;
mod body;
mod events;
mod queue;
mod request;
mod scheduler;
mod slice;
#[cfg(test)]
mod tests;
mod threads;

pub use account::CpuAccount;
pub use body::BodyCpu;
pub use events::EventTurn;
pub use request::RequestCpu;
pub use scheduler::CpuScheduler;
pub use slice::{check_slice, count_sent, yield_while_busy};
pub use threads::{
    EvaluationPlace, EvaluationPlaces, NeedsThread, RequestThreads, ThreadsOfRequest, WorkPermit,
};

use std::time::Duration;

/// Time for which long work runs before it asks for its next turn. Another request may wait this long each
/// time that it gets data from a socket or from storage.
const SLICE: Duration = Duration::from_micros(500);

/// Time from which a poll is long: if other requests wait, a spare thread takes the place of the one that runs it.
const LONG_POLL: Duration = Duration::from_millis(5);

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
