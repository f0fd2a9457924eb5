//! Why a request has no response, from the chain of errors of hyper, h2, rustls and the socket.

use hyper_util::client::legacy;
use std::error::Error;
use std::io;

/// Why a request has no response. The texts are Go's where it has some.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// The connection was reset, or an HTTP/2 ping on it has timed out.
    ///
    /// Upstream: net.IsConnectionReset, net.IsHTTP2ConnectionLost
    #[error("{0}")]
    ConnectionLost(String),
    /// Go quotes the header, but its password or query may be a secret, such as the signature of a download.
    #[error("failed to parse Location header as an HTTP or HTTPS URL")]
    InvalidLocation,
    /// The redirects don't end after this many requests.
    #[error("stopped after {0} redirects")]
    TooManyRedirects(usize),
    /// Any other failure, such as a refused connection or an untrusted certificate.
    #[error("{0}")]
    Other(String),
}

impl From<legacy::Error> for SendError {
    fn from(error: legacy::Error) -> SendError {
        let text = innermost_error(&error);
        // The ping is the only timeout of hyper's client.
        let is_silent = cause::<hyper::Error>(&error).is_some_and(hyper::Error::is_timeout);
        let is_reset = io_kind(&error) == io::ErrorKind::ConnectionReset;

        if is_reset || is_silent { SendError::ConnectionLost(text) } else { SendError::Other(text) }
    }
}

/// Text of the innermost error of a request, in Go's words where it has some. The outer errors say only that
/// the request failed.
pub fn innermost_error(error: &(dyn Error + 'static)) -> String {
    if let Some(tls) = pintle_tls::tls_error_text(error) {
        return tls;
    }

    match cause::<hyper::Error>(error) {
        Some(error) if error.is_incomplete_message() => "EOF".to_owned(),
        Some(error) if error.is_timeout() => "http2: client connection lost".to_owned(),
        _ => causes(error).last().unwrap_or(error).to_string(),
    }
}

/// Kind of the I/O error behind `error`. Code that rewords an error must keep it, or a reset is not retried.
pub(super) fn io_kind(error: &(dyn Error + 'static)) -> io::ErrorKind {
    // hyper takes I/O errors out of h2's, so they are in the chain with HTTP/2, too.
    cause::<io::Error>(error).map_or(io::ErrorKind::Other, io::Error::kind)
}

pub(super) fn cause<'a, E: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a E> {
    causes(error).find_map(|error| error.downcast_ref())
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}
