//! Verification and handshakes with certificates that are generated for each case.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod generate;
mod handshakes;
mod names;
mod rules;
