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

/// Advice after any failed connection. A client without TLS sees only a closed connection or an invalid HTTP/2 frame, so
/// the error does not tell whether TLS is the cause.
pub const CONNECTION_HELP: &str = "check --endpoints (scheme and client port of a running member) and --cacert (its CA); \
    if the member uses TLS, use an https:// endpoint and --cacert; if it requires client certificates, also --cert and --key";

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
