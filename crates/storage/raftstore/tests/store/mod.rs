//! Tests of the store against a model that keeps every revision: reads, watches, snapshots and restarts.

mod compression;
mod damage;
mod defragmentation;
mod model;
mod pressure;
mod reads;
mod restarts;
mod snapshots;
mod watches;
mod world;
