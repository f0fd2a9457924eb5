//! Errors of requests to an extension server.

use crate::cluster_services::ServiceError;
use http::uri::InvalidUri;
use pintle_meta::base64::Base64Error;
use pintle_tls::TlsError;
use pintle_transport::{SendError, UnreadableBody};

/// Why a request to an extension server has no response.
#[derive(Debug, thiserror::Error)]
pub enum ExtensionError {
    /// Its Service has no address.
    #[error("{0}")]
    Service(ServiceError),
    /// The address and the path make no URL.
    #[error("invalid URL: {0}")]
    Url(InvalidUri),
    /// Its APIService makes no client.
    #[error("{0}")]
    Client(ExtensionTlsError),
    /// The user has a text that no header may have.
    #[error("the user can't be sent in headers: {0}")]
    User(http::Error),
    /// The connection has failed.
    #[error("{0}")]
    Connection(SendError),
    /// The response is not complete in time.
    #[error("context deadline exceeded")]
    Timeout,
    /// The body of the response is too large, or damaged.
    #[error("{0}")]
    Body(UnreadableBody),
}

/// Why TLS to an extension server can't be set up.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ExtensionTlsError {
    /// The `caBundle` of its APIService is not base64.
    #[error("{0}")]
    CaBundle(Base64Error),
    /// A certificate or key is unusable.
    #[error("{0}")]
    Tls(TlsError),
}
