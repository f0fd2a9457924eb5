//! Objects for tests, recorded and random, and what must hold for them. The tests of `catalog`, those in `tests/`
//! and the fuzzers use it; no shipped program does.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

pub mod documents;
pub mod expressions;
pub mod object;
pub mod ownership;
pub mod recordings;
pub mod resources;
pub mod schemas;
