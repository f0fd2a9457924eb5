//! Copies bytes between two connections until one ends or both are idle for too long.

use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::time::{Instant, sleep, timeout};

/// Maximum time without data in either direction; as in the kubelet.
pub(super) const IDLE_MAX: Duration = Duration::from_secs(4 * 60 * 60);
/// Maximum time to close a stream.
pub(super) const END_MAX: Duration = Duration::from_secs(10);
/// Size of the buffer of one direction, in bytes.
pub(super) const BUFFER: usize = 32 * 1024;

/// Waits for both upgrades, then connects the streams.
pub(super) async fn between(client: OnUpgrade, other: OnUpgrade) {
    match tokio::try_join!(client, other) {
        Ok((client, other)) => join(TokioIo::new(client), TokioIo::new(other)).await,
        Err(error) => tracing::debug!(%error, "stream upgrade failed; closing the connection"),
    }
}

/// Waits for an upgrade and returns the connection; `None` if the upgrade fails.
pub(super) async fn taken(client: OnUpgrade) -> Option<TokioIo<Upgraded>> {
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

async fn join<A, B>(client: A, other: B)
where
    A: AsyncRead + AsyncWrite,
    B: AsyncRead + AsyncWrite,
{
    let ((mut from_client, mut to_client), (mut from_other, mut to_other)) = (split(client), split(other));
    let clock = Clock::new();
    let transfer = async {
        let mut up = std::pin::pin!(copy(&mut from_client, &mut to_other, &clock));
        let mut down = std::pin::pin!(copy(&mut from_other, &mut to_client, &clock));
        tokio::select! {
            over = &mut up => if matches!(over, CopyEnd::Sink) {
                // The peer accepts no more data, but may still send some.
                down.await;
            },
            _ = &mut down => {}
        }
    };
    tokio::select! {
        () = transfer => {}
        () = clock.runs_out() => tracing::debug!("stream idle timeout exceeded; closing the connection"),
    }
    let end = async { tokio::join!(to_client.shutdown(), to_other.shutdown()) };
    // Errors don't matter here: the peer may be gone.
    let _ = timeout(END_MAX, end).await;
}

/// Copies data until one side ends.
async fn copy(
    from: &mut (impl AsyncRead + Unpin),
    to: &mut (impl AsyncWrite + Unpin),
    clock: &Clock,
) -> CopyEnd {
    let mut buffer = vec![0; BUFFER];
    loop {
        let read = match from.read(&mut buffer).await {
            Ok(0) | Err(_) => return CopyEnd::Source,
            Ok(read) => read,
        };
        clock.tick();
        if pass(to, &buffer[..read]).await.is_err() {
            return CopyEnd::Sink;
        }
        clock.tick();
    }
}

async fn pass(to: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    to.write_all(bytes).await?;
    to.flush().await
}

/// Idle timer of a stream.
pub(super) struct Clock {
    begun: Instant,
    last: AtomicU64,
}

impl Clock {
    pub(super) fn new() -> Clock {
        Clock { begun: Instant::now(), last: AtomicU64::new(0) }
    }

    /// Records that data was transferred.
    pub(super) fn tick(&self) {
        self.last.store(self.begun.elapsed().as_secs(), Ordering::Relaxed);
    }

    /// Waits until no data was transferred for [`IDLE_MAX`].
    pub(super) async fn runs_out(&self) {
        loop {
            let silent =
                self.begun.elapsed().saturating_sub(Duration::from_secs(self.last.load(Ordering::Relaxed)));
            let Some(left) = IDLE_MAX.checked_sub(silent).filter(|left| !left.is_zero()) else { return };
            sleep(left).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::duplex;

    #[tokio::test(start_paused = true)]
    async fn data_is_copied_in_both_directions_until_the_end() {
        let ((mut client, ours), (theirs, mut other)) = (duplex(64), duplex(64));
        let joined = join(ours, theirs);
        let transfer = async {
            client.write_all(b"ping").await.unwrap();
            let mut received = [0; 4];
            other.read_exact(&mut received).await.unwrap();
            assert_eq!(&received, b"ping");
            other.write_all(b"pong and good bye").await.unwrap();
            drop(other);
            let mut rest = String::new();
            client.read_to_string(&mut rest).await.unwrap();
            assert_eq!(rest, "pong and good bye");
        };
        tokio::join!(joined, transfer);
    }

    #[tokio::test(start_paused = true)]
    async fn idle_stream_is_closed() {
        let ((_client, ours), (theirs, _other)) = (duplex(64), duplex(64));
        let begun = Instant::now();
        join(ours, theirs).await;
        assert_eq!(begun.elapsed().as_secs(), IDLE_MAX.as_secs());
    }
}
