//! Integration tests of the Raft storage.

mod embedded;
mod log;
mod lost_state;
mod machine;
mod partitions;
mod served;
