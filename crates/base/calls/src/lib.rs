//! What every call to another process has: a span, the trace context, and metrics also if it is cancelled.
//!
//! ```text
//! caller: measure(..), with the labels that only it knows > client: http_span or grpc_span > connection
//! ```
//! The crate knows no metric by name, and opens no connection.

pub mod trace;

mod client_span;
mod measure;

pub use client_span::{grpc_span, http_span};
pub use measure::measure;
