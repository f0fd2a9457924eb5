//! Errors of the load generator.

use std::io;
use std::path::PathBuf;

/// Error that ends the load test.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// A system call failed.
    #[error("{0}")]
    System(#[from] io::Error),
    /// A file can't be read or written.
    #[error("{}: {why}", .path.display())]
    File {
        /// Path of the file.
        path: PathBuf,
        /// The error.
        why: String,
    },
    /// No API server is configured.
    #[error(
        "no API server is configured\nhelp: set --kubeconfig (`pintle dev` prints the path of its own), or --server with --ca-file \
         and a client certificate or token"
    )]
    NoServer,
    /// The API server can't be reached.
    #[error("cannot connect to {server}: {why}\nhelp: check that the server is running at this address")]
    Unreachable {
        /// Its address.
        server: String,
        /// The error.
        why: String,
    },
    /// The connection was closed during a request.
    #[error("connection failed: {0}")]
    Call(#[from] hyper::Error),
    /// The TLS configuration is invalid.
    #[error("{0}\nhelp: check --ca-file")]
    Tls(#[from] rustls::Error),
    /// A key or certificate can't be parsed. The parser's error is dropped, as it may quote a private key.
    #[error(
        "a certificate or key is not valid PEM\nhelp: check the kubeconfig, or --ca-file, --client-certificate and --client-key"
    )]
    Pki,
    /// An invalid request.
    #[error("{0}")]
    Request(#[from] http::Error),
    /// Unexpected response.
    #[error("{0}")]
    Server(String),
    /// Requests have failed.
    #[error("{0}")]
    Wrong(String),
}

impl From<rustls::pki_types::pem::Error> for Failure {
    fn from(_: rustls::pki_types::pem::Error) -> Failure {
        Failure::Pki
    }
}
