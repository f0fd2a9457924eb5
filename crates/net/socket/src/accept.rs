//! Accepts connections, but never with the last file descriptors. Those are for files and for outgoing connections.
//!
//! A new descriptor always has the lowest free number. So its number shows how many are in use.

use pintle_retry::LogLimit;
use rustix::process::{Resource, getrlimit};
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncRead;
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::time::sleep;
use tokio_util::io::InspectReader;

/// Pause after a failure, in which other connections can close.
const RETRY_AFTER: Duration = Duration::from_millis(100);

static FAILURES: LogLimit = LogLimit::new(Duration::from_secs(60));

/// Who connects to a listener.
#[derive(Debug)]
pub enum Callers {
    /// They leave an eighth of the descriptors free, but at least 128 and at most 4,096.
    Clients,
    /// They may use half of what clients leave. But one listener gets only an eighth of all descriptors, so that a leak there
    /// does not lock the clients out.
    MembersOrProbes(OpenConnections),
}

/// Counts the connections of one listener.
#[derive(Debug, Default)]
pub struct OpenConnections(Arc<()>);

/// A connection that counts until it is dropped.
pub type Counted<S> = InspectReader<S, Box<dyn FnMut(&[u8]) + Send>>;

impl Callers {
    /// Counts an accepted connection. Those of clients need not be counted.
    pub fn count<S: AsyncRead>(&self, stream: S) -> Counted<S> {
        let place = match self {
            Callers::Clients => None,
            Callers::MembersOrProbes(open) => Some(Arc::clone(&open.0)),
        };
        let keep_place = move |_: &[u8]| {
            let _kept = &place;
        };
        InspectReader::new(stream, Box::new(keep_place))
    }

    fn may_have(&self, descriptor: u64, limit: u64) -> bool {
        let reserve = (limit / 8).clamp(128, 4096).min(limit / 2);
        match self {
            Callers::Clients => descriptor < limit - reserve,
            Callers::MembersOrProbes(open) => {
                descriptor < limit - reserve / 2 && Arc::strong_count(&open.0) as u64 <= limit / 8
            }
        }
    }
}

/// The next connection, and the address of its other end. Cancelling the call loses no connection.
pub async fn accept(listener: &TcpListener, callers: &Callers) -> (TcpStream, SocketAddr) {
    let (stream, mut address) = accept_with(|| listener.accept(), callers).await;
    // A socket for both IP families reports IPv4 addresses as `::ffff:192.0.2.1`.
    address.set_ip(address.ip().to_canonical());

    if let Err(error) = stream.set_nodelay(true) {
        tracing::debug!(%address, %error, "setting TCP_NODELAY failed; responses may be delayed");
    }
    (stream, address)
}

/// Like [`accept`], for a Unix socket.
pub async fn accept_unix(listener: &UnixListener, callers: &Callers) -> UnixStream {
    let (stream, _) = accept_with(|| listener.accept(), callers).await;
    stream
}

async fn accept_with<S: AsRawFd, A, F>(next: impl Fn() -> F, callers: &Callers) -> (S, A)
where
    F: Future<Output = io::Result<(S, A)>>,
{
    loop {
        match next().await {
            Ok((stream, address)) if may_keep(&stream, callers) => return (stream, address),
            // Closing it lets the client try another server at once.
            Ok(_) => {}
            Err(error) => {
                if FAILURES.is_due(error.kind()) {
                    tracing::warn!(%error, "accepting a connection failed; trying again");
                }
                sleep(RETRY_AFTER).await;
            }
        }
    }
}

fn may_keep(stream: &impl AsRawFd, callers: &Callers) -> bool {
    let Some(limit) = getrlimit(Resource::Nofile).current else { return true };
    if callers.may_have(stream.as_raw_fd().unsigned_abs().into(), limit) {
        return true;
    }

    if FAILURES.is_due(limit) {
        tracing::warn!(
            limit,
            "file descriptors are running out; closing new connections. Look for a client that leaks connections, or raise \
             the limit of open files"
        );
    }
    false
}
