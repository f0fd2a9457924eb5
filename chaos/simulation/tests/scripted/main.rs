//! Scripted clusters on virtual time. Each test has a `World` of its own, and needs no process, socket or real clock.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod alarms;
mod bootstrap;
mod copied_flags;
mod data_loss;
mod disk_stalls;
mod earlier_commits;
mod failover;
mod founders;
mod late_responses;
mod leases;
mod membership;
mod partitions;
mod reconfigure;
mod repairs;
mod replication;
mod snapshots;
mod steps;
mod transfers;
mod unfit_members;
