//! Errors of the load generator.

use http::{Method, StatusCode};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Error of a request, or one that ends the load test.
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
    /// The connection has failed before a response. The server may have received the request.
    #[error("no response from {server}: {why}")]
    NoResponse { server: String, why: String },
    /// The connection has failed during the body of a response.
    #[error("connection failed: {0}")]
    Call(#[from] hyper::Error),
    /// No complete response has arrived within this time.
    #[error("no response within {0:?}")]
    Timeout(Duration),
    /// The status of a response is no success.
    #[error("{method} {path}: {status}: {message}")]
    Rejected { method: Method, path: String, status: StatusCode, message: String },
    /// An invalid request.
    #[error("{0}")]
    Request(#[from] http::Error),
    /// Unexpected response.
    #[error("{0}")]
    Server(String),
    /// Ctrl-C or SIGTERM.
    #[error("interrupted")]
    Interrupted,
    /// Requests have failed.
    #[error("{0}")]
    Wrong(String),
}

impl Failure {
    pub(crate) fn file(path: &Path, why: impl ToString) -> Failure {
        Failure::File { path: path.to_owned(), why: why.to_string() }
    }

    /// Whether the same request may succeed a moment later.
    pub(crate) fn is_transient(&self) -> bool {
        match self {
            Failure::Rejected { status, .. } => {
                status.is_server_error() || *status == StatusCode::TOO_MANY_REQUESTS
            }
            Failure::Unreachable { .. } => true,
            _ => self.is_lost_connection(),
        }
    }

    /// Whether a connection was lost during a request.
    pub(crate) fn is_lost_connection(&self) -> bool {
        matches!(self, Failure::NoResponse { .. } | Failure::Call(_))
    }
}
