//! TCP keepalive, which detects connections whose peer is gone without closing them, such as a node that lost power.

use socket2::{SockRef, TcpKeepalive};
use std::time::Duration;
use tokio::net::TcpStream;

/// Interval between keepalive probes.
const PROBE_INTERVAL: Duration = Duration::from_secs(15);
/// Unacknowledged probes after which the connection is closed, whatever the default of the system.
const PROBES: u32 = 9;

/// Enables keepalive probes after `idle_time` without data.
pub fn enable_keepalive(idle_time: Duration, stream: &TcpStream) {
    let keepalive =
        TcpKeepalive::new().with_time(idle_time).with_interval(PROBE_INTERVAL).with_retries(PROBES);
    if let Err(error) = SockRef::from(stream).set_tcp_keepalive(&keepalive) {
        tracing::debug!(%error, "setting TCP keepalive failed; a dead connection stays open");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn keepalive_is_enabled() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();

        enable_keepalive(Duration::from_secs(30), &stream);
        assert!(SockRef::from(&stream).keepalive().unwrap());
    }
}
