//! Logs the failed handshakes of a server, so that operators notice a missing or untrusted certificate.

use crate::tls_error_text;
use pintle_retry::LogLimit;
use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::time::Duration;

/// Clients retry for ever.
static LINES: LogLimit = LogLimit::new(Duration::from_secs(10 * 60));

/// Logs that the listener at `url` has rejected a client, or was rejected by it.
pub fn log_failed_handshake(client: IpAddr, url: &str, error: &io::Error) {
    let reason = tls_error_text(error).unwrap_or_else(|| error.to_string());
    // Load balancers check ports by connecting and disconnecting.
    let is_probe =
        matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe);

    if !is_probe && LINES.is_due((client, url, error.kind())) {
        tracing::warn!(%client, url, reason, "connection rejected: TLS handshake failed");
    } else {
        tracing::debug!(%client, url, reason, "connection rejected: TLS handshake failed");
    }
}
