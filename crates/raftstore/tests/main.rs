//! Integration tests of the Raft storage.

mod embedded;
mod log;
mod lost_state;
mod machine;
mod partitions;
mod served;

/// Seeds of a randomized test: `count` in the long form, and the first fifth of them otherwise.
fn seeds(count: u64) -> std::ops::RangeInclusive<u64> {
    if pintle_skip::is_long_run() { 1..=count } else { 1..=count.div_ceil(5) }
}
