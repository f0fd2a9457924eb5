//! The memory budget of requests and connections. docs/operations/flow-control.md describes the behaviour.
//!
//! ```text
//! system > monitor --sets its size--> budget <-- Charge <-- connection <-- request
//!             '--> closes connections
//! ```
//! Charges are estimates. The monitor corrects the size of the budget by what the process really uses.
//!
//! A request of an API server that finds no room waits in the queue of its flow. A call of a storage member does not.
//!
//! Connections are closed, the largest and oldest first, in these cases:
//!
//! - Little of the budget is free, or a flow that holds little was rejected: those of the heaviest flows that
//!   were idle, or left a response unread, for a second. Also those without an admitted request, in any
//!   state, if they hold half of the margin.
//! - A watch waits for room: the same. If it would go on waiting for the unread responses of light flows,
//!   also their connections.
//! - The budget is exceeded by more than the margin: those of the heaviest flows, in any state.
//! - The process uses more than seven eighths of the limit: all that left 64 KiB unread for a second.

mod budget;
mod connection;
mod monitor;
mod queue;
#[cfg(test)]
mod queue_tests;
mod request;
mod shared;
mod system;
#[cfg(test)]
mod tests;
mod work;

pub use budget::{MemoryAccount, MemoryBudget, NoMemory};
pub use connection::{Buffers, ConnectionMemory, OpenConnection};
pub use monitor::MemoryMonitor;
pub use request::{HandlerTask, MemoryWait, Part, RequestMemory};
pub(crate) use work::WorkMemory;
