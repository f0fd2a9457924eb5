//! Scripted clusters on virtual time. Each test has a `World` of its own, and needs no process, socket or real clock.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod copied_flags;
mod disk_stalls;
mod earlier_commits;
mod failover;
mod late_responses;
mod membership;
