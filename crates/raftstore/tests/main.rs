//! Integration tests of the Raft storage.

mod embedded;
mod log;
mod lost_state;
mod machine;
mod partitions;
mod served;

use pintle_raftstore::raft::RaftTimeouts;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// Seeds of a randomized test: `count` in the long form, and the first fifth of them otherwise.
fn seeds(count: u64) -> std::ops::RangeInclusive<u64> {
    if pintle_skip::is_long_run() { 1..=count } else { 1..=count.div_ceil(5) }
}

/// Timeouts for a cluster of this size whose members are connected without a network.
fn in_process_timeouts(members: usize) -> RaftTimeouts {
    if members == 1 {
        return RaftTimeouts { heartbeat: Duration::from_millis(50), election: Duration::from_millis(500) };
    }

    // A leader stays on a busy machine, where the heartbeat interval is also the timeout of each heartbeat. A
    // new one is elected within the seven seconds after which a write times out.
    RaftTimeouts { heartbeat: Duration::from_millis(300), election: Duration::from_millis(1500) }
}

/// Not with `cp`: until a child process has started, it holds the sockets and file locks of all running tests.
#[expect(clippy::unwrap_used, reason = "a failed step is a failed test")]
fn copy_directory(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_directory(&entry.path(), &to);
        } else {
            fs::copy(entry.path(), to).unwrap();
        }
    }
}
