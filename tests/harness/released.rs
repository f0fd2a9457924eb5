//! Programs of earlier releases: from the directory in `PINTLE_RELEASES`, or built from their commits.

use crate::binary;
use crate::directory::Directory;
use crate::program;
use pintle_skip::releases::{RELEASES, find, is_compressed, unpack};
use pintle_skip::{is_long_run, path_in_variable, repository, skip, skip_optional};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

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

/// The program in `target/releases`. Only long runs build it, because that takes many minutes.
fn built(release: &str) -> Option<PathBuf> {
    let directory = binary::target().join("releases").join(release);
    let program = directory.join("pintle");
    if program.exists() {
        return Some(program);
    }
    if !is_long_run() {
        skip_optional(format_args!(
            "set {RELEASES}, or let `cargo xtask long tests` build release {release}"
        ));
        return None;
    }
    if !has_commit(release) {
        skip(format_args!("install git and fetch commit {release}, or set {RELEASES}"));
        return None;
    }

    fs::create_dir_all(&directory).unwrap();
    let lock = File::create(directory.join("lock")).unwrap();
    lock.lock().unwrap();
    // Another test may have built it in the meantime.
    if !program.exists() {
        build(release, &directory.join("source"), &program);
    }
    Some(program)
}

fn has_commit(commit: &str) -> bool {
    let mut git = Command::new("git");
    git.args(["cat-file", "-e", &format!("{commit}^{{commit}}")]).current_dir(repository());
    git.output().is_ok_and(|output| output.status.success())
}

/// Builds a commit in the directory `source`, and keeps only the program.
fn build(commit: &str, source: &Path, program: &Path) {
    // An interrupted build has left it.
    if source.exists() {
        fs::remove_dir_all(source).unwrap();
    }

    let clone = ["clone", "--quiet", "--shared", "--no-checkout"];
    run(Command::new("git").args(clone).args([repository(), source]));
    run(Command::new("git").args(["checkout", "--quiet", "--detach", commit]).current_dir(source));

    let mut cargo = binary::cargo();
    cargo.args(["build", "--release", "--locked", "--package", "pintle", "--target-dir", "target"]);
    // Today's clippy may reject earlier code.
    cargo.env_remove("RUSTC_WORKSPACE_WRAPPER");
    run(cargo.current_dir(source));

    fs::rename(source.join("target/release/pintle"), program).unwrap();
    fs::remove_dir_all(source).unwrap();
}

/// Runs a command that has to succeed. Its messages and progress go to the terminal.
fn run(command: &mut Command) {
    let status = command.stdin(Stdio::null()).status();
    assert!(status.as_ref().is_ok_and(|status| status.success()), "{command:?}: {status:?}");
}
