//! CPU and heap profiles of this process, in the format of pprof, and the pages at `/debug/pprof` that serve them.
//!
//! ```text
//! cpu  (timer signal) --+                            +-- encode: profile.proto
//!                       +--> Profile --> symbols ----+
//! heap (jemalloc) ------+                            +-- text
//! ```
//! This crate knows nothing of users: its callers decide who may read the pages.

mod cpu;
mod encode;
mod error;
mod heap;
mod pages;
mod profile;
mod temp_file;
mod unsampled;

pub use error::ProfileError;
pub use heap::start_heap_sampling;
pub use pages::{PPROF_PATH, respond};
