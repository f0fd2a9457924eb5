//! What earlier releases promised: their commands, flags, data directories and expressions still work.
//! `data/README.md` describes the files.

mod commands;
mod data_directories;
mod expressions;
pub(crate) mod formats;
mod tenants;

use flate2::read::GzDecoder;
use pintle_tests::Directory;
use std::fs::File;
use std::path::{Path, PathBuf};

/// File that a release has left.
pub(crate) fn fixture(release: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("operations/releases/data").join(release).join(name)
}

/// Unpacks a `.tar.gz` file.
fn extract(tarball: &Path, directory: &Directory) {
    let compressed = File::open(tarball).unwrap();
    tar::Archive::new(GzDecoder::new(compressed)).unpack(directory.path()).unwrap();
}

/// Commits of all releases.
fn releases() -> Vec<String> {
    let entries = std::fs::read_dir(fixture("", "")).unwrap().map(Result::unwrap);
    let directories = entries.filter(|entry| entry.path().is_dir());
    let mut releases: Vec<_> = directories.map(|entry| entry.file_name().into_string().unwrap()).collect();

    assert!(releases.len() >= 7, "only {releases:?}");
    releases.sort();
    releases
}
