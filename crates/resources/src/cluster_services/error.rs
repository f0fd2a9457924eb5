//! Errors on the way to a Service or a webhook, in the words of kube-apiserver.

use super::ServicePort;
use http::uri::InvalidUri;
use pintle_meta::{Status, Str};
use pintle_transport::KubeconfigError;

/// Why a Service has no address to connect to.
#[derive(Debug, thiserror::Error)]
pub enum ServiceError {
    /// The Service or its EndpointSlices can't be read.
    #[error("{0}")]
    Read(Status),
    /// No Service has this name.
    #[error("service {0:?} not found")]
    NotFound(Str),
    /// The Service lacks the port.
    #[error("no service port {} found for service {:?}", .0.port, .0.name)]
    NoPort(ServicePort),
    /// No endpoint of the Service with this name is ready.
    #[error("no endpoints available for service {0:?}")]
    NoEndpoints(Str),
}

/// Why the `clientConfig` of a webhook makes no client.
#[derive(Debug, thiserror::Error)]
pub enum ClientConfigError {
    /// Its `url` can't be parsed, for this reason.
    #[error("{0}")]
    Url(String),
    /// No request can go to this URL.
    #[error("invalid URL {0:?}: {1}")]
    Uri(String, InvalidUri),
    /// Its `caBundle` is not base64.
    #[error("{0}")]
    CaBundle(base64::DecodeError),
    /// The credentials for the webhook are invalid, for this reason.
    #[error("{0}")]
    Credentials(String),
    /// A certificate or key is unusable.
    #[error("{0}")]
    Client(KubeconfigError),
}
