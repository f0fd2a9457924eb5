//! The commit of a git work tree or of a source archive.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// What the program is built from. Changes of other files leave the tree state `clean`.
const SOURCES: [&str; 4] = [".cargo", "Cargo.lock", "Cargo.toml", "crates"];

/// File into which `git archive` writes the commit and its time.
const ARCHIVED_COMMIT: &str = "crates/cli/origin/archived-commit";

/// All fields are empty if the commit is unknown.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Origin {
    pub(crate) commit: String,
    pub(crate) tree_state: &'static str,
    pub(crate) seconds: String,
    /// Existing files of which one changes when another commit is checked out.
    pub(crate) watched: Vec<PathBuf>,
}

impl Origin {
    /// Origin of the sources whose top directory is `top`.
    pub(crate) fn of(top: &Path) -> Origin {
        // Sources without a repository of their own can lie in that of another project.
        let origin = if top.join(".git").exists() { of_work_tree(top) } else { of_archive(top) };
        origin.unwrap_or_default()
    }
}

fn of_work_tree(top: &Path) -> Option<Origin> {
    let head = git(top, &["log", "-1", "--no-show-signature", "--format=%H %ct"])?;
    let status = [&["status", "--porcelain", "--untracked-files=no", "--"][..], &SOURCES].concat();
    let tree_state = if git(top, &status)?.is_empty() { "clean" } else { "dirty" };

    parse(&head, tree_state, watched_files(top))
}

/// Nobody can tell whether the files of an archive were changed after they were unpacked.
fn of_archive(top: &Path) -> Option<Origin> {
    let file = top.join(ARCHIVED_COMMIT);
    let text = fs::read_to_string(&file).ok()?;

    parse(&text, "archive", vec![file])
}

/// Parses `COMMIT SECONDS`.
fn parse(text: &str, tree_state: &'static str, watched: Vec<PathBuf>) -> Option<Origin> {
    let (commit, seconds) = text.trim_end().split_once(' ')?;
    if !commit.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    Some(Origin { commit: commit.to_owned(), tree_state, seconds: seconds.to_owned(), watched })
}

fn watched_files(top: &Path) -> Vec<PathBuf> {
    let file = |name: &str| {
        let path = top.join(git(top, &["rev-parse", "--git-path", name])?);
        if path.is_file() { Some(path) } else { None }
    };

    let branch = git(top, &["symbolic-ref", "--quiet", "HEAD"]).and_then(|branch| file(&branch));
    // A packed branch has no file. The index is only the second choice, because `git status` writes it too.
    let history = file("logs/HEAD").or_else(|| file("index"));

    [file("HEAD"), branch, history].into_iter().flatten().collect()
}

/// Output of a git command, without the last newline. `None` without git, or if it fails.
fn git(top: &Path, words: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    // In a hook, these name the repository that runs it.
    git.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");

    let output = git.current_dir(top).arg("--no-optional-locks").args(words).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    if output.status.success() { Some(text.trim_end().to_owned()) } else { None }
}

#[cfg(test)]
mod tests;
