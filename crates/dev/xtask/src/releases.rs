//! The programs of earlier releases, which the tests of upgrades run.

use crate::Outcome;
use crate::failure::Failure;
use crate::file::entries;
use crate::program::{self, cargo};
use pintle_skip::path_in_variable;
use pintle_skip::releases::{RELEASES, find, unpack};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Has a directory for each release, with the name of its commit.
const RELEASE_DATA: &str = "tests/operations/releases/data";

/// Where the tests look without `PINTLE_RELEASES`.
fn built_releases() -> Result<PathBuf, Failure> {
    program::built("../releases")
}

/// Builds a commit, and keeps only its program.
///
/// # Errors
/// If git lacks the commit, or the build fails.
pub(crate) fn build(commit: &str) -> Outcome {
    // The name becomes a directory.
    if commit.len() < 7 || !commit.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(Failure::Found(format!(
            "{commit:?} is no commit\nhelp: {RELEASE_DATA} lists the releases"
        )));
    }
    program::stdout(Command::new("git").args(["cat-file", "-e", &format!("{commit}^{{commit}}")]))?;

    let directory = built_releases()?.join(commit);
    fs::create_dir_all(&directory).map_err(|error| Failure::file(&directory, error))?;
    let source = tempfile::tempdir_in(&directory).map_err(|error| Failure::file(&directory, error))?;
    let source = source.path();

    program::run(
        Command::new("git").args(["clone", "--quiet", "--shared", "--no-checkout", "."]).arg(source),
    )?;
    program::run(Command::new("git").args(["checkout", "--quiet", "--detach", commit]).current_dir(source))?;
    let mut cargo =
        cargo(&["build", "--release", "--locked", "--package", "pintle", "--target-dir", "target"]);
    program::run(cargo.current_dir(source))?;

    let built = directory.join("pintle");
    fs::rename(source.join("target/release/pintle"), &built).map_err(|error| Failure::file(&built, error))?;
    program::run(Command::new(&built).arg("version"))
}

/// Builds each release that is not built yet, unless `PINTLE_RELEASES` provides them.
///
/// # Errors
/// Same as [`build`].
pub(crate) fn build_missing() -> Outcome {
    if path_in_variable(RELEASES).is_some() {
        return Ok(());
    }

    for data in entries(Path::new(RELEASE_DATA))?.iter().filter(|entry| entry.is_dir()) {
        let release = data.file_name().expect("an entry has a name").to_string_lossy();
        if find(&built_releases()?, &release).is_none() {
            build(&release)?;
        }
    }
    Ok(())
}

/// The program of a release, from where the tests take it.
///
/// # Errors
/// If `PINTLE_RELEASES` lacks it, or it can't be built.
pub(crate) fn program(release: &str) -> Result<PathBuf, Failure> {
    let releases = match path_in_variable(RELEASES) {
        Some(provided) => provided,
        None if find(&built_releases()?, release).is_some() => built_releases()?,
        None => build(release).and_then(|()| built_releases())?,
    };
    let Some(found) = find(&releases, release) else {
        return Err(Failure::Missing(format!("{release}/pintle in {}", releases.display())));
    };

    let unpacked = program::built(&format!("pintle-{release}"))?;
    unpack(&found, &unpacked).map_err(|error| Failure::file(&found, error))?;
    Ok(unpacked)
}
