//! Sharing of one server between its clients: seats, CPU time and memory.
//!
//! This crate knows nothing of HTTP, objects or storage.

mod flow;
mod usage;

pub mod cpu;

pub mod memory;

pub use flow::Flow;
pub use usage::{Rejection, RequestUsage, Wait, Waiting};
