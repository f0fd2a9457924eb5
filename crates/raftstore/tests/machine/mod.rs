//! Tests of the store against a model that keeps every revision: reads, watches, snapshots and restarts.
#![allow(clippy::unwrap_used, reason = "test helpers panic on errors")]

mod compression;
mod damage;
mod defragmentation;
mod model;
mod pressure;
mod reads;
mod restarts;
mod rng;
mod shared_values;
mod snapshots;
mod watches;
mod world;
