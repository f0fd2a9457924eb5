//! Spans and logs of API servers and storage members.

mod collector;
mod logs;
mod spans;
