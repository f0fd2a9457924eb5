//! Copies bytes between two connections until one ends or both are idle for too long.

use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::time::{Instant, sleep, timeout};

/// Maximum time without data in either direction; as in the kubelet.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(4 * 60 * 60);
/// Maximum time to close a stream.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Size of the buffer of one direction, in bytes.
pub(super) const BUFFER: usize = 32 * 1024;

/// Waits for both upgrades, then connects the streams.
pub(super) async fn between(client: OnUpgrade, backend: OnUpgrade) {
    match tokio::try_join!(client, backend) {
        Ok((client, backend)) => join(TokioIo::new(client), TokioIo::new(backend)).await,
        Err(error) => tracing::debug!(%error, "stream upgrade failed; closing the connection"),
    }
}

/// Waits for an upgrade and returns the connection; `None` if the upgrade fails.
pub(super) async fn upgraded(client: OnUpgrade) -> Option<TokioIo<Upgraded>> {
    match client.await {
        Ok(upgraded) => Some(TokioIo::new(upgraded)),
        Err(error) => {
            tracing::debug!(%error, "stream upgrade failed; closing the connection");
            None
        }
    }
}

/// Reason why copying in one direction ended.
enum CopyEnd {
    /// The source has no more data.
    Source,
    /// The destination accepts no more data.
    Sink,
}

async fn join<A, B>(client: A, backend: B)
where
    A: AsyncRead + AsyncWrite,
    B: AsyncRead + AsyncWrite,
{
    let (mut from_client, mut to_client) = split(client);
    let (mut from_backend, mut to_backend) = split(backend);
    let idle = IdleTimer::new();

    let transfer = async {
        let mut up = std::pin::pin!(copy(&mut from_client, &mut to_backend, &idle));
        let mut down = std::pin::pin!(copy(&mut from_backend, &mut to_client, &idle));
        tokio::select! {
            end = &mut up => if matches!(end, CopyEnd::Sink) {
                // The peer accepts no more data, but may still send some.
                down.await;
            },
            _ = &mut down => {}
        }
    };
    tokio::select! {
        () = transfer => {}
        () = idle.expired() => tracing::debug!("stream idle timeout exceeded; closing the connection"),
    }

    let end = async { tokio::join!(to_client.shutdown(), to_backend.shutdown()) };
    // Errors don't matter here: the peer may be gone.
    let _ = timeout(CLOSE_TIMEOUT, end).await;
}

/// Copies data until one side ends.
async fn copy(
    from: &mut (impl AsyncRead + Unpin),
    to: &mut (impl AsyncWrite + Unpin),
    idle: &IdleTimer,
) -> CopyEnd {
    let mut buffer = vec![0; BUFFER];
    loop {
        let read = match from.read(&mut buffer).await {
            Ok(0) | Err(_) => return CopyEnd::Source,
            Ok(read) => read,
        };
        idle.reset();

        if write_and_flush(to, &buffer[..read]).await.is_err() {
            return CopyEnd::Sink;
        }
        idle.reset();
    }
}

pub(super) async fn write_and_flush(to: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    to.write_all(bytes).await?;
    to.flush().await
}

/// Time since data was last transferred. Both directions of a stream share it.
pub(super) struct IdleTimer {
    started: Instant,
    /// Seconds from `started` to the last transfer.
    last: AtomicU64,
}

impl IdleTimer {
    pub(super) fn new() -> IdleTimer {
        IdleTimer { started: Instant::now(), last: AtomicU64::new(0) }
    }

    /// Records that data was transferred.
    pub(super) fn reset(&self) {
        self.last.store(self.started.elapsed().as_secs(), Ordering::Relaxed);
    }

    /// Waits until no data was transferred for [`IDLE_TIMEOUT`].
    pub(super) async fn expired(&self) {
        loop {
            let last_transfer = Duration::from_secs(self.last.load(Ordering::Relaxed));
            let silent = self.started.elapsed().saturating_sub(last_transfer);
            if silent >= IDLE_TIMEOUT {
                return;
            }
            sleep(IDLE_TIMEOUT - silent).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::duplex;

    #[tokio::test(start_paused = true)]
    async fn data_is_copied_in_both_directions_until_the_end() {
        let (mut client, ours) = duplex(64);
        let (theirs, mut backend) = duplex(64);
        let joined = join(ours, theirs);

        let transfer = async {
            client.write_all(b"ping").await.unwrap();
            let mut received = [0; 4];
            backend.read_exact(&mut received).await.unwrap();
            assert_eq!(&received, b"ping");

            backend.write_all(b"pong and good bye").await.unwrap();
            drop(backend);
            let mut rest = String::new();
            client.read_to_string(&mut rest).await.unwrap();
            assert_eq!(rest, "pong and good bye");
        };
        tokio::join!(joined, transfer);
    }

    #[tokio::test(start_paused = true)]
    async fn idle_stream_is_closed() {
        let (_client, ours) = duplex(64);
        let (theirs, _other) = duplex(64);

        let started = Instant::now();
        join(ours, theirs).await;
        assert_eq!(started.elapsed().as_secs(), IDLE_TIMEOUT.as_secs());
    }
}
