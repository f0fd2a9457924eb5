//! Clients of etcd's API, and the checks of what they observe. The chaos test with real processes and the simulation
//! run the same ones.
//!
//! ```text
//! clients   write, read, watch and hold leases  --> records: the history of single keys, and other observations
//! checks    compare the records with each other, with a model, and with the final state
//! bounds    times within which a cluster must recover
//! ```
//!
//! This library does not know how a request reaches a member, or which faults were injected. Its times come from
//! [`clients::Members`] and its random numbers from a seed, so that a simulation repeats.

pub mod bounds;
pub mod checks;
pub mod clients;
pub mod history;
pub mod keys;
mod model;
pub mod observations;
pub mod random;
pub mod records;
