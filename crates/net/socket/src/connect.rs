//! Outgoing connections. Error texts are those of Go's net package.

use crate::enable_keepalive;
use futures_util::stream::{FuturesUnordered, StreamExt};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::sleep;

/// Idle time before TCP keepalive probes are sent.
const KEEPALIVE_TIME: Duration = Duration::from_secs(30);
/// Wait for a connection after which the next address of a host is tried, too. Upstream: net.Dialer.FallbackDelay
const FALLBACK_DELAY: Duration = Duration::from_millis(300);

/// Tries the addresses in their order, without waiting long for one that drops packets. The caller sets the timeout.
///
/// # Errors
/// The last one, if no address has accepted.
pub async fn connect(addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
    let stream = connect_to_any(addresses).await?;
    stream.set_nodelay(true)?;
    // A followed log may send nothing for days, and must end when its node fails.
    enable_keepalive(KEEPALIVE_TIME, &stream);
    Ok(stream)
}

async fn connect_to_any(addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
    let connect = |address: SocketAddr| async move {
        TcpStream::connect(address).await.map_err(|error| dial_error(address, &error))
    };
    let mut untried = addresses.into_iter();
    let mut attempts = FuturesUnordered::new();
    let mut last_error = io::Error::other("dial tcp: no address");

    loop {
        if let Some(address) = untried.next() {
            attempts.push(connect(address));
        }

        tokio::select! {
            result = attempts.next() => match result {
                Some(Ok(stream)) => return Ok(stream),
                Some(Err(error)) => last_error = error,
                None => return Err(last_error),
            },
            () = sleep(FALLBACK_DELAY), if untried.len() > 0 => {}
        }
    }
}

fn dial_error(address: SocketAddr, error: &io::Error) -> io::Error {
    let text = error.to_string();
    let reason = text.split(" (os error").next().unwrap_or_default().to_lowercase();
    io::Error::new(error.kind(), format!("dial tcp {address}: connect: {reason}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;
    use tokio::time::timeout;

    #[tokio::test]
    async fn address_that_drops_packets_does_not_hide_the_next() {
        // A listener drops packets while its queue is full.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let full = socket.listen(1).unwrap();
        let silent = full.local_addr().unwrap();
        let mut queued = Vec::new();
        while let Ok(Ok(stream)) = timeout(FALLBACK_DELAY, TcpStream::connect(silent)).await {
            queued.push(stream);
        }

        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let connected = timeout(Duration::from_secs(30), connect_to_any(vec![silent, address])).await;
        assert_eq!(connected.unwrap().unwrap().peer_addr().unwrap(), address);
    }
}
