//! Concurrent clients that record their observations.
//!
//! ```text
//! client    one request after the other: reads, writes, compactions, and the leases of `leases`
//! watcher   a watch that is restarted whenever it ends, on the streams of `updates`
//! members   how both reach a cluster, which is real or simulated
//! ```

mod client;
mod leases;
mod members;
mod updates;
mod watcher;

pub use client::{Client, Operation};
pub use members::{Members, Method};
pub use updates::{Transport, Update, Updates, WatchOptions};
pub use watcher::{Pace, Watcher};
