//! Programs of earlier releases: from the directory in `PINTLE_RELEASES`, or from `target/releases`.

use crate::binary;
use crate::directory::Directory;
use crate::program;
use pintle_skip::releases::{RELEASES, find, is_compressed, unpack};
use pintle_skip::{path_in_variable, skip, skip_optional};
use std::path::{Path, PathBuf};

/// Puts the program of a release, which is named by its commit, into `directory`. `None`, with a notice, if it is not
/// available; the test is skipped then.
pub fn released(release: &str, directory: &Directory) -> Option<PathBuf> {
    let found = match path_in_variable(RELEASES) {
        Some(releases) => provided(&releases, release)?,
        None => built(release)?,
    };

    if is_compressed(&found) && !program::exists("xz") {
        skip(format_args!("install xz, or unpack {}", found.display()));
        return None;
    }

    let program = directory.path().join(format!("pintle-{release}"));
    unpack(&found, &program).unwrap();
    Some(program)
}

fn provided(releases: &Path, release: &str) -> Option<PathBuf> {
    let found = find(releases, release);
    if found.is_none() {
        skip(format_args!("{RELEASES} is {}, which lacks {release}/pintle[.xz]", releases.display()));
    }
    found
}

fn built(release: &str) -> Option<PathBuf> {
    let found = find(&binary::target().join("releases"), release);
    if found.is_none() {
        skip_optional(format_args!("set {RELEASES}, or run `cargo xtask build-release {release}`"));
    }
    found
}
