//! The error that ends a command, usually with a hint (`help:`) on how to fix it.
//!
//! It knows no command. One with an error type of its own implements `From` beside that type.

use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};

/// Error that is printed before the process exits.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// Malformed flags, or flags with conflicting or unsupported values.
    #[error("{0}")]
    Usage(String),
    /// A command-line argument or path that is not valid UTF-8.
    #[error("{0:?} is not UTF-8")]
    NotText(std::ffi::OsString),
    /// A start that fails again until the flags, the data directory or the program change.
    #[error("{0}")]
    Permanent(String),
    /// A file or directory that can't be read, created or written.
    #[error("{path}: {reason}\nhelp: {help}")]
    File {
        /// Path of the file or directory.
        path: PathBuf,
        /// Error text of the system.
        reason: String,
        /// How to fix it.
        help: String,
    },
    /// A failed system call.
    #[error("{what}: {source}")]
    System {
        /// The attempted operation.
        what: &'static str,
        /// Error of the system.
        source: io::Error,
    },
    /// Any other error. Another attempt may succeed.
    #[error("{0}")]
    Other(String),
}

impl Failure {
    /// Whether a restart with the same flags would fail in the same way. Missing files don't count: another program may
    /// be about to write them.
    pub fn is_permanent(&self) -> bool {
        matches!(self, Failure::Usage(_) | Failure::NotText(_) | Failure::Permanent(_))
    }

    /// Error for a file or directory.
    pub fn file(path: &Path, error: &io::Error, help: impl Into<String>) -> Failure {
        Failure::File { path: path.to_owned(), reason: io_reason(error), help: help.into() }
    }

    /// Error of the system when it is asked for a thread or a runtime.
    pub fn no_threads(source: io::Error) -> Failure {
        Failure::System { what: "can't start threads", source }
    }

    /// Error of the system when signal handlers are installed.
    pub fn no_signals(source: io::Error) -> Failure {
        Failure::System { what: "can't wait for signals", source }
    }

    /// [`Failure::Other`] with a hint.
    pub fn with_help(problem: impl Display, help: &str) -> Failure {
        Failure::Other(format!("{problem}\nhelp: {help}"))
    }
}

/// [`Failure::Other`] with the text of an error.
pub fn failed(error: impl Display) -> Failure {
    Failure::Other(error.to_string())
}

/// Text of an I/O error, without the error number.
pub fn io_reason(error: &io::Error) -> String {
    let text = error.to_string();
    text.split(" (os error").next().unwrap_or_default().to_owned()
}
