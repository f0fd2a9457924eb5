//! Errors that end `verify` without a verdict.

use pintle_transport::EndpointError;
use std::io;
use std::path::PathBuf;

/// Error of `verify`. Violated guarantees are not errors; they are part of the report.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(transparent)]
    System(#[from] io::Error),
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    #[error(
        "{url}: {reason}\nhelp: check the server and the credentials with kubectl, and start faults after the load"
    )]
    Unusable { url: String, reason: String },
    #[error("{first} and {other} belong to different clusters\nhelp: check --server")]
    DifferentClusters { first: String, other: String },
    #[error("cannot write {}: {source}", path.display())]
    Output { path: PathBuf, source: io::Error },
    #[error("the checks failed: {0}")]
    Check(#[from] tokio::task::JoinError),
    #[error("interrupted; nothing was checked")]
    Interrupted,
}
