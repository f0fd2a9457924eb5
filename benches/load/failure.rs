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
    /// The kubeconfig, the flags or the credentials can't be used.
    #[error(transparent)]
    Endpoint(#[from] pintle_transport::EndpointError),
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
