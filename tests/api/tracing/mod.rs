//! Spans and logs of API servers and storage members.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod collector;
mod logs;
mod spans;
