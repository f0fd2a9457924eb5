//! Sharing of one server between its clients: seats, CPU time and memory.
//!
//! This crate knows nothing of HTTP, objects or storage.

mod call_time;
mod flow;
mod usage;

pub mod accounts;
pub mod cpu;
pub mod heartbeats;
pub mod memory;
mod operation;
pub mod priority;
pub mod slowest_webhook;

pub use call_time::{CallTime, OpenCall};
pub use flow::Flow;
pub use usage::{Rejection, RequestUsage, Wait, Waiting, WebhookWait, wait_for_client, wait_for_webhook};
