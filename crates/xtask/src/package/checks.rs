//! What `cargo xtask release` checks: that the packages come from one commit, and tell which.

use super::release::{LICENSES_HELP, Release, TOOLS};
use crate::failure::Failure;
use crate::program::printed;
use crate::{Outcome, version};
use std::path::{Path, absolute};
use std::process::Command;

/// Checks the work tree, and returns its commit.
///
/// # Errors
/// If versions differ, the changelog or a commit is missing, or the version was released from another commit.
pub(super) fn sources() -> Result<String, Failure> {
    let commit = git(&["rev-parse", "HEAD"])?;
    version::check(Path::new(""))?;
    version::check_changelog()?;

    // The archive would also contain untracked files.
    let changes = git(&["status", "--porcelain", "--untracked-files=normal"])?;
    if !changes.is_empty() {
        let reason = format!("the work tree has changes:\n{changes}\nhelp: commit or remove them");
        return Err(Failure::Found(reason));
    }

    let tag = tag();
    if git(&["tag", "--list", &tag])? != git(&["tag", "--list", &tag, "--points-at", "HEAD"])? {
        return Err(Failure::Found(format!(
            "{tag} is the tag of another commit\nhelp: set a new version with `cargo xtask version VERSION`"
        )));
    }
    Ok(commit)
}

/// Checks that no program and no licence is missing, and that the server was built from this commit without changes.
///
/// # Errors
/// If not.
pub(super) fn programs(release: &Release, commit: &str) -> Outcome {
    if release.programs.len() <= TOOLS.len() {
        return Err(Failure::Found("a release needs all programs\nhelp: set --tools".to_owned()));
    }

    if !release.has_all_licenses {
        return Err(Failure::Found(format!("a release needs all licences\n{LICENSES_HELP}")));
    }

    let server = &release.server().path;
    let server = absolute(server).map_err(|error| Failure::file(server, error))?;
    let version = printed(Command::new(&server).arg("version"))?;
    if !version.ends_with(&format!(" commit {commit}")) {
        let reason = format!("is {version:?}, not a build of the commit {commit}\nhelp: build it again");
        return Err(Failure::file(&server, reason));
    }
    Ok(())
}

/// Git tag of this version.
pub(super) fn tag() -> String {
    format!("v{}", version::CURRENT)
}

fn git(words: &[&str]) -> Result<String, Failure> {
    printed(Command::new("git").args(words))
}
