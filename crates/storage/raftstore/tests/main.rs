//! Integration tests of the Raft storage.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod accept_loss;
mod embedded;
mod fixtures;
mod log;
mod lost_state;
#[cfg(target_os = "linux")]
mod page_cache;
mod repairs;
mod served;
mod stopping;
mod store;

use std::fs;
use std::path::{Path, PathBuf};

/// Seeds of a randomized test: `count` in the long form, and the first fifth of them otherwise.
fn seeds(count: u64) -> std::ops::RangeInclusive<u64> {
    if pintle_skip::is_long_run() { 1..=count } else { 1..=count.div_ceil(5) }
}

/// Paths of all files below a directory, sorted.
fn files_below(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_below(&path));
        } else {
            files.push(path);
        }
    }

    files.sort();
    files
}

/// All files below a directory, with their contents.
fn contents_below(directory: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    files_below(directory).into_iter().map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

/// Not with `cp`: until a child process has started, it holds the sockets and file locks of all running tests.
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
