//! The memory budget of requests and connections. docs/operations/memory.md has the rules.
//!
//! ```text
//! system > monitor --sets its size--> budget <-- charge <-- connection <-- request
//!             '--> reclaim: closes connections
//! ```
//! Charges are estimates. The monitor corrects the size of the budget by what the process really uses.

mod budget;
mod charge;
mod connection;
mod monitor;
mod reclaim;
mod request;
mod system;
#[cfg(test)]
mod tests;

pub use budget::{MemoryAccount, MemoryBudget, NoMemory};
pub use connection::{ConnectionMemory, OpenConnection};
pub use monitor::MemoryMonitor;
pub use request::{Part, RequestMemory};
