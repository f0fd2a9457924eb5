//! Spans and logs of API servers and storage members.

mod logs;
mod spans;
