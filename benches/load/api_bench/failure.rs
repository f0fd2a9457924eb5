//! Errors of the API benchmark.

use std::io;
use std::path::PathBuf;

/// Error that ends the benchmark.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// A system call failed.
    #[error("{0}")]
    System(#[from] io::Error),
    /// The program does not exist.
    #[error("{} does not exist\nhelp: build it with `cargo build --release -p pintle`, or set --pintle", .0.display())]
    NoProgram(PathBuf),
    /// A request failed.
    #[error("{0}")]
    Call(#[from] hyper::Error),
    /// The TLS configuration is invalid.
    #[error("{0}")]
    Tls(#[from] rustls::Error),
    /// A key or certificate can't be parsed.
    #[error("{0}")]
    Pki(#[from] rustls::pki_types::pem::Error),
    /// An invalid request.
    #[error("{0}")]
    Request(#[from] http::Error),
    /// Unexpected response.
    #[error("{0}")]
    Server(String),
}
