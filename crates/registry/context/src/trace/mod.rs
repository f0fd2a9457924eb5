//! Traces of requests, for `pintle trace` and the Requests page: what each step of a request did and decided.
//! They have nothing to do with the spans of OpenTelemetry.
//!
//! ```text
//! Tracer > Step (one plugin, webhook, ...) > Trace (one request) > Traces (of the server) > /debug/trace
//! ```
//! Secret values are dropped when a step is recorded. What else a viewer may see is decided when the trace is
//! read.

mod change;
mod failures;
mod open_watches;
mod outline;
mod record;
mod step;
mod store;
#[cfg(test)]
mod tests;

pub use change::{Change, changed_parts, mask_secret};
pub use open_watches::{ListedWatch, OpenWatches, WatchClient};
pub(crate) use outline::Outline;
pub use record::{Note, ObjectRef, RecordedStep, Sensitivity, Trace, Verdict};
pub use step::{Step, Tracer};
pub use store::{FinishedTrace, Purpose, Traces};
