//! Timeouts of a connection: for request headers, between requests, for a client that does not read its
//! response, and for closing. None applies while a request is processed; requests have their own timeout.
//! Clients of long-running requests (watch, log, proxy) may stop reading for any time: only a buffer of bounded
//! size waits for them.

use std::io;
use std::time::Duration;

/// Maximum time to read the headers of an HTTP/1.1 request, or the preface of HTTP/2: ReadHeaderTimeout of
/// kube-apiserver.
pub(super) const HEAD_TIMEOUT: Duration = Duration::from_secs(32);
/// Maximum time that a connection stays open without a request: IdleTimeout of kube-apiserver.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(90);
/// Maximum time that a client may stop reading a response that is not long-running. A list response keeps the
/// objects of its revision in memory.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum time after GOAWAY in which new requests are accepted, if the client does not acknowledge it.
pub(super) const GOAWAY_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum time for the client to close its side: rstAvoidanceDelay of net/http.
pub(super) const LINGER_TIMEOUT: Duration = Duration::from_millis(500);

/// Error after [`STALL_TIMEOUT`].
pub(super) fn stalled() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "the client does not read its response")
}
