//! Errors of developer commands.

use std::path::{Path, PathBuf};

/// Error that is printed before the process exits.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// A file that can't be read or written.
    #[error("{path}: {reason}")]
    File {
        /// Path of the file.
        path: PathBuf,
        /// Error text of the system.
        reason: String,
    },
    /// A program that can't be started or has failed.
    #[error("`{program}` {reason}")]
    Program {
        /// Command line.
        program: String,
        /// Exit status or error.
        reason: String,
    },
    /// A failed stage of `cargo verify`.
    #[error("stage {stage} failed: {source}\nhelp: {advice}")]
    Stage {
        /// Name of the stage.
        stage: String,
        /// How to fix it.
        advice: String,
        /// The error.
        source: Box<Failure>,
    },
    /// A check that is skipped, with the input that it lacks. See [`Failure::is_skip`].
    #[error("missing: {0}")]
    Missing(String),
    /// A failed check.
    #[error("{0}")]
    Found(String),
}

impl Failure {
    /// Whether this is a skipped check that does not fail the command. CI sets `PINTLE_FAIL_ON_SKIP`.
    pub(crate) fn is_skip(&self) -> bool {
        matches!(self, Failure::Missing(_)) && std::env::var_os("PINTLE_FAIL_ON_SKIP").is_none()
    }

    /// Error for a line of a file.
    pub(crate) fn line(path: &Path, line: u32, reason: impl std::fmt::Display) -> Failure {
        Failure::Found(format!("{}:{line}: {reason}", path.display()))
    }

    /// One error with a line for each of `problems`, if there are any.
    pub(crate) fn all(problems: Vec<Failure>) -> Result<(), Failure> {
        let lines: Vec<String> = problems.iter().map(Failure::to_string).collect();
        if lines.is_empty() { Ok(()) } else { Err(Failure::Found(lines.join("\n"))) }
    }

    /// Error for a file.
    pub(crate) fn file(path: &Path, reason: impl ToString) -> Failure {
        Failure::File { path: path.to_owned(), reason: reason.to_string() }
    }
}
