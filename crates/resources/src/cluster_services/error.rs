//! Errors on the way to a Service or a webhook, in the words of kube-apiserver.

use super::ServicePort;
use http::uri::InvalidUri;
use pintle_meta::{Status, Str};
use pintle_transport::KubeconfigError;
use std::fmt;

/// Why a Service has no address to connect to.
#[derive(Debug)]
pub enum ServiceError {
    /// The Service or its EndpointSlices can't be read.
    Read(Status),
    /// No Service has this name.
    NotFound(Str),
    /// Connections go to endpoints, which this type of Service does not have.
    ExternalName,
    /// Connections go to the ClusterIP, which a headless Service does not have.
    Headless,
    /// The Service lacks the port.
    NoPort(ServicePort),
    /// No endpoint of the Service with this name is ready.
    NoEndpoints(Str),
}

impl fmt::Display for ServiceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ServiceError::Read(status) => write!(f, "{status}"),
            ServiceError::NotFound(name) => write!(f, "service {name:?} not found"),
            ServiceError::ExternalName => f.write_str(r#"unsupported service type "ExternalName""#),
            ServiceError::Headless => f.write_str(r#"cannot route to service with ClusterIP "None""#),
            ServiceError::NoPort(ServicePort { name, port, .. }) => {
                write!(f, "no service port {port} found for service {name:?}")
            }
            ServiceError::NoEndpoints(name) => write!(f, "no endpoints available for service {name:?}"),
        }
    }
}

impl std::error::Error for ServiceError {}

/// Why the `clientConfig` of a webhook makes no client.
#[derive(Debug)]
pub enum ClientConfigError {
    /// Its `url` can't be parsed, for this reason.
    Url(String),
    /// No request can go to this URL.
    Uri(String, InvalidUri),
    /// Its `caBundle` is not base64.
    CaBundle(base64::DecodeError),
    /// The credentials for the webhook are invalid, for this reason.
    Credentials(String),
    /// A certificate or key is unusable.
    Client(KubeconfigError),
}

impl fmt::Display for ClientConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClientConfigError::Url(reason) | ClientConfigError::Credentials(reason) => f.write_str(reason),
            ClientConfigError::Uri(url, error) => write!(f, "invalid URL {url:?}: {error}"),
            ClientConfigError::CaBundle(error) => write!(f, "{error}"),
            ClientConfigError::Client(error) => write!(f, "{error}"),
        }
    }
}

impl std::error::Error for ClientConfigError {}
