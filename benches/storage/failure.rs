//! Errors of the storage benchmark.

use std::io;
use std::path::PathBuf;

/// Error that ends the benchmark.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// A system call failed.
    #[error("{0}")]
    System(#[from] io::Error),
    /// A program does not exist.
    #[error("{} does not exist\nhelp: {help}", program.display())]
    NoProgram {
        /// Its path.
        program: PathBuf,
        /// How to get it.
        help: &'static str,
    },
    /// A request failed.
    #[error("{0}")]
    Call(#[from] tonic::Status),
    /// A connection failed.
    #[error("{0}")]
    Connection(#[from] tonic::transport::Error),
    /// Unexpected response.
    #[error("{0}")]
    Server(String),
}
