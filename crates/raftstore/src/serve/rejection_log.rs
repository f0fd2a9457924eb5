//! Logs failed TLS handshakes, so that operators notice missing certificates. Clients retry forever, so each address is
//! logged at most once per interval.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// Interval between log messages about the same address.
const SILENCE: Duration = Duration::from_secs(10 * 60);
/// Maximum number of stored addresses.
const ADDRESSES_MAX: usize = 256;

/// Addresses of rejected clients and the time when each was logged.
#[derive(Debug, Default)]
pub(super) struct Rejections(Mutex<HashMap<IpAddr, Instant>>);

impl Rejections {
    /// Logs that the listener at `url` rejected a client.
    pub(super) fn log(&self, client: IpAddr, url: &str, error: &io::Error) {
        let reason = pintle_tls::tls_error_text(error).unwrap_or_else(|| error.to_string());
        // Load balancers check ports by connecting and disconnecting.
        let is_probe = matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset);

        if !is_probe && self.is_due(client, Instant::now()) {
            tracing::warn!(%client, url, reason, "connection rejected: TLS handshake failed");
        } else {
            tracing::debug!(%client, url, reason, "connection rejected: TLS handshake failed");
        }
    }

    fn is_due(&self, client: IpAddr, now: Instant) -> bool {
        let mut logged = self.0.lock();
        if logged.get(&client).is_some_and(|at| now < *at + SILENCE) {
            return false;
        }

        if logged.len() >= ADDRESSES_MAX {
            logged.retain(|_, at| now < *at + SILENCE);
        }
        if logged.len() >= ADDRESSES_MAX {
            return false;
        }

        logged.insert(client, now);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_an_address_once_per_interval() {
        let rejections = Rejections::default();
        let now = Instant::now();
        let address = |number: usize| IpAddr::from([10, 0, (number / 256) as u8, (number % 256) as u8]);

        assert!(rejections.is_due(address(0), now));
        assert!(!rejections.is_due(address(0), now + SILENCE / 2));
        assert!(rejections.is_due(address(0), now + SILENCE));

        let logged = (1..1000).filter(|number| rejections.is_due(address(*number), now + SILENCE));
        assert_eq!(logged.count(), ADDRESSES_MAX - 1);
        assert!(rejections.is_due(address(999), now + 2 * SILENCE), "the other addresses have expired");
    }
}
