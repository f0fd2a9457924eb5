//! Configuration and connection errors, and their text in logs.

use pintle_tls::TlsError;
use std::error::Error;
use std::io;

/// Invalid configuration. Retrying does not help.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// No endpoint is configured.
    #[error("no etcd endpoint is configured")]
    NoEndpoint,
    /// Invalid endpoint.
    #[error("invalid endpoint {endpoint:?}: {reason}")]
    Endpoint {
        /// Configured value.
        endpoint: String,
        /// What is wrong with it.
        reason: &'static str,
    },
    /// Invalid certificates or keys.
    #[error("{0}")]
    Tls(#[from] TlsError),
}

/// Why a connection could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    /// Socket error or failed TLS handshake.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The endpoint is `https://`, but no TLS files are configured.
    #[error("the endpoint uses TLS, but no CA bundle or client certificate is configured")]
    NoTls,
    /// HTTP/2 handshake failed.
    #[error("{0}")]
    Http(#[from] hyper::Error),
}

/// Formats an error and all its sources in one line.
pub fn error_chain(error: &dyn Error) -> String {
    let mut message = error.to_string();

    let mut cause = error.source();
    while let Some(error) = cause {
        let cause_message = error.to_string();
        // Many errors already print their source.
        if !message.ends_with(&cause_message) {
            message.push_str(": ");
            message.push_str(&cause_message);
        }
        cause = error.source();
    }

    message
}
