//! CPU and heap profiles of this process, in the format of pprof, and the pages at `/debug/pprof` that serve them.
//!
//! ```text
//! cpu  (timer signal) --+                            +-- encode: profile.proto
//!                       +--> Profile --> symbols ----+
//! heap (jemalloc) ------+                            +-- text
//! ```
//! This crate knows nothing of users: its callers decide who may read the pages.
//!
//! It is the only shipped crate with `unsafe` code, for three purposes. The symbol `_rjem_malloc_conf` configures
//! jemalloc before the first allocation, also after `cargo install --git`. `mallctl` controls sampling, because
//! `jemalloc_pprof` would turn off prost's recursion limit for the whole program. `raise(SIGPROF)` takes the first sample
//! at a safe place, because `pprof` allocates in the signal handler then.
//!
//! Function names come from the symbol table, because the debug information has only short names such as `poll`.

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
