//! Errors of requests to an extension server.

use crate::cluster_services::ServiceError;
use http::uri::InvalidUri;
use pintle_meta::base64::Base64Error;
use pintle_tls::TlsError;
use pintle_transport::UnreadableBody;
use std::fmt;

/// Why a request to an extension server has no response.
#[derive(Debug)]
pub enum ExtensionError {
    /// Its Service has no address.
    Service(ServiceError),
    /// The address and the path make no URL.
    Url(InvalidUri),
    /// Its APIService makes no client.
    Client(ExtensionTlsError),
    /// The user has a text that no header may have.
    User(http::Error),
    /// The connection has failed, for this reason.
    Connection(String),
    /// The response is not complete in time.
    Timeout,
    /// The body of the response is too large, or damaged.
    Body(UnreadableBody),
}

impl fmt::Display for ExtensionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ExtensionError::Service(error) => write!(f, "{error}"),
            ExtensionError::Url(error) => write!(f, "invalid URL: {error}"),
            ExtensionError::Client(error) => write!(f, "{error}"),
            ExtensionError::User(error) => write!(f, "the user can't be sent in headers: {error}"),
            ExtensionError::Connection(reason) => f.write_str(reason),
            ExtensionError::Timeout => f.write_str("context deadline exceeded"),
            ExtensionError::Body(error) => write!(f, "{error}"),
        }
    }
}

impl std::error::Error for ExtensionError {}

/// Why TLS to an extension server can't be set up.
#[derive(Clone, Debug)]
pub enum ExtensionTlsError {
    /// The `caBundle` of its APIService is not base64.
    CaBundle(Base64Error),
    /// A certificate or key is unusable.
    Tls(TlsError),
}

impl fmt::Display for ExtensionTlsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ExtensionTlsError::CaBundle(error) => write!(f, "{error}"),
            ExtensionTlsError::Tls(error) => write!(f, "{error}"),
        }
    }
}

impl std::error::Error for ExtensionTlsError {}
