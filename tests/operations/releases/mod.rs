//! What earlier releases promised: their commands, flags and data directories still work. `data/README.md` describes
//! the files.

mod commands;
mod data_directories;
mod formats;

use std::path::{Path, PathBuf};

/// File that a release has left.
pub(crate) fn fixture(release: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("operations/releases/data").join(release).join(name)
}

/// Commits of all releases.
fn releases() -> Vec<String> {
    let entries = std::fs::read_dir(fixture("", "")).unwrap().map(Result::unwrap);
    let directories = entries.filter(|entry| entry.path().is_dir());
    let mut releases: Vec<_> = directories.map(|entry| entry.file_name().into_string().unwrap()).collect();

    assert!(releases.len() >= 3, "only {releases:?}");
    releases.sort();
    releases
}
