//! What the tests of several crates and those in `tests/` share.
//!
//! It uses no crate of the server, so the unit tests of each can use it, and no shipped program contains it. What
//! needs the program `pintle` is in `tests/harness`.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

pub mod generated_page;
pub mod grpc;
pub mod json;
pub mod kms_plugin;
pub mod late_frames;
pub mod polling;
pub mod process;
pub mod published_metrics;
pub mod random;

pub use pintle_launcher::pki;

/// The entries of a directory that `ls` shows.
pub fn visible_entries(directory: &std::path::Path) -> Vec<std::path::PathBuf> {
    let entries = directory.read_dir().unwrap().map(Result::unwrap);
    let visible = entries.filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
    visible.map(|entry| entry.path()).collect()
}
