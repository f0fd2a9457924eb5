//! The commit in the program's version. This test needs git, so it is not among the quick tests of `command.rs`.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use std::process::Command;

fn printed_by(word: &str) -> String {
    String::from_utf8(Command::new(env!("CARGO_BIN_EXE_pintle")).arg(word).output().unwrap().stdout).unwrap()
}

#[test]
fn version_has_the_commit_of_the_work_tree() {
    let top = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
    let head = Command::new("git").args(["-C", top, "--git-dir=.git", "rev-parse", "HEAD"]).output();
    let Some(head) = head.ok().filter(|head| head.status.success()) else {
        return pintle_skip::skip("build in a clone, with git");
    };
    let commit = String::from_utf8(head.stdout).unwrap();

    let printed = printed_by("version");
    let expected = format!("{} commit {}", printed_by("--version").trim_end(), commit.trim_end());
    assert!(printed.starts_with(&expected), "{printed}");
}
