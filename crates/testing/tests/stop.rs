//! A dropped server has stopped. This test is alone in its program, because it looks at the whole process.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use pintle_testing::Server;
use std::fs;
use std::path::PathBuf;

fn open_files() -> Vec<PathBuf> {
    let descriptors = fs::read_dir("/proc/self/fd").unwrap();
    descriptors.map(|descriptor| fs::read_link(descriptor.unwrap().path()).unwrap()).collect()
}

/// Each thread and task that outlives a server keeps the files of its runtime open. The test has a runtime too, because
/// the first one of a process opens files that stay.
#[tokio::test]
async fn dropped_server_leaves_no_file_open() {
    let before = open_files();
    drop(Server::start().unwrap());

    assert_eq!(open_files(), before);
}
