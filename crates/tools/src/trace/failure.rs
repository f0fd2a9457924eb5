//! Errors of the command, each with what to do next.

use super::rejection::Rejection;
use crate::api_client::ApiError;
use crate::discovery::UnknownResource;
use crate::manifests::ManifestError;
use http::StatusCode;
use pintle_command::failure::Failure;
use pintle_transport::EndpointError;

/// Why `pintle trace` ends with status 1.
#[derive(Debug, thiserror::Error)]
pub(super) enum TraceFailure {
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    #[error("{0}\nhelp: check the credentials in the kubeconfig")]
    Unauthorized(ApiError),
    #[error("{0}\nhelp: check that the API server runs, or name another one with --server or --context")]
    Request(ApiError),
    #[error(
        "{0}\nhelp: get this right, or use the kubeconfig of an administrator and act as the user with --as"
    )]
    Forbidden(ApiError),
    #[error("{problem}\nhelp: {help}")]
    Input { problem: String, help: String },
    #[error(transparent)]
    Unknown(#[from] UnknownResource),
    #[error("{0}\nhelp: give -f a file or directory with Kubernetes objects in valid YAML or JSON")]
    Manifests(#[from] ManifestError),
    #[error(
        "{0} has no trace of the request\nhelp: name one Pintle API server of this release with --server, and no load \
         balancer"
    )]
    NoTrace(String),
    #[error("the response of {path} is invalid: {reason}\nhelp: name a Pintle API server with --server")]
    InvalidResponse { path: String, reason: String },
    /// Each rejection is printed as an error of its own.
    #[error("{}", .0.iter().map(Rejection::to_string).collect::<Vec<_>>().join("\nerror: "))]
    Rejected(Vec<Rejection>),
}

impl TraceFailure {
    /// Error for an argument or an object with which no request can be sent.
    pub(super) fn input(problem: impl Into<String>, help: impl Into<String>) -> TraceFailure {
        TraceFailure::Input { problem: problem.into(), help: help.into() }
    }
}

impl From<ApiError> for TraceFailure {
    fn from(error: ApiError) -> TraceFailure {
        match error {
            ApiError::Endpoint(error) => TraceFailure::Endpoint(error),
            ApiError::Status { code: StatusCode::UNAUTHORIZED, .. } => TraceFailure::Unauthorized(error),
            ApiError::Status { code: StatusCode::FORBIDDEN, .. } => TraceFailure::Forbidden(error),
            ApiError::Status { .. } | ApiError::Request { .. } => TraceFailure::Request(error),
        }
    }
}

impl From<TraceFailure> for Failure {
    fn from(error: TraceFailure) -> Failure {
        Failure::Other(error.to_string())
    }
}
