//! Peer URLs in `member add`, `member update` and `--initial-cluster`, with etcd's rules (client/pkg/types/urls.go).

use pintle_storage::dial::{ConfigError, Endpoint, EndpointTarget};

/// Error of an invalid peer URL.
#[derive(Debug, thiserror::Error)]
pub enum PeerUrlError {
    /// The address is invalid.
    #[error(transparent)]
    Endpoint(#[from] ConfigError),
    /// The URL has a path.
    #[error("{0}: a peer URL must not contain a path")]
    Path(String),
}

/// Parses a peer URL: scheme, host and port without a path.
///
/// # Errors
/// [`PeerUrlError`].
pub fn parse_peer_url(url: &str) -> Result<Endpoint, PeerUrlError> {
    let address = Endpoint::parse(url)?;

    if matches!(address.target, EndpointTarget::Tcp { .. }) && url.ends_with('/') {
        return Err(PeerUrlError::Path(url.to_owned()));
    }
    Ok(address)
}

/// Whether two peer URLs have the same host and port, or the same socket.
pub(super) fn is_same_peer_url(one: &str, other: &str) -> bool {
    match (parse_peer_url(one), parse_peer_url(other)) {
        (Ok(one), Ok(other)) => match (&one.target, &other.target) {
            (
                EndpointTarget::Tcp { host, port, .. },
                EndpointTarget::Tcp { host: other_host, port: other_port, .. },
            ) => port == other_port && host.eq_ignore_ascii_case(other_host),
            (one, other) => one == other,
        },
        // Members created by older versions may have URLs that are invalid today.
        _ => one == other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requires_a_port_and_no_path() {
        for valid in
            ["http://10.0.0.1:2380", "https://[::1]:2380", "https://etcd-0.etcd:2380", "unix:///run/peer"]
        {
            assert!(parse_peer_url(valid).is_ok(), "{valid}");
        }

        for invalid in [
            "",
            "10.0.0.1:2380",
            "http://10.0.0.1",
            "http://a:2380/",
            "http://a:2380/x",
            "ftp://a:2380",
            "http://:1",
        ] {
            assert!(parse_peer_url(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn compares_host_and_port() {
        assert!(is_same_peer_url("http://Host-A:2380", "https://host-a:2380"));
        assert!(!is_same_peer_url("http://host-a:2380", "http://host-a:2381"));
        assert!(is_same_peer_url("http://no-port", "http://no-port"));
    }
}
