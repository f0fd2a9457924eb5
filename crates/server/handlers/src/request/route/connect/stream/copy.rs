//! Copies bytes between two connections until one ends or both are idle for too long. If they speak WebSocket, and
//! the backend does not close it, the proxy does.

use super::frames::{FramePosition, close_frame};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use pintle_transport::websocket::Takeover;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::time::{Instant, sleep, timeout};
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;

/// Maximum time without data in either direction; as in the kubelet.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(4 * 60 * 60);
/// Maximum time to close a stream.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum time for a backend to answer the Close frame of a client.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Size of the buffer of one direction, in bytes.
pub(super) const BUFFER: usize = 32 * 1024;

/// Waits for both upgrades, then connects the streams until `end` completes or the server stops.
pub(super) async fn between(
    client: Takeover,
    backend: OnUpgrade,
    is_websocket: bool,
    end: impl Future<Output = ()>,
) {
    let Takeover { upgrade, stop } = client;
    let interrupt = async {
        tokio::select! {
            () = end => CloseCode::Normal,
            () = stop.cancelled() => CloseCode::Away,
        }
    };

    match tokio::try_join!(upgrade, backend) {
        Ok((client, backend)) => {
            join(TokioIo::new(client), TokioIo::new(backend), is_websocket, interrupt).await
        }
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

async fn join<A, B>(client: A, backend: B, is_websocket: bool, interrupt: impl Future<Output = CloseCode>)
where
    A: AsyncRead + AsyncWrite,
    B: AsyncRead + AsyncWrite,
{
    let (from_client, to_client) = split(client);
    let (from_backend, to_backend) = split(backend);
    let idle = IdleTimer::new();
    let mut up = Direction::new(from_client, to_backend, is_websocket, &idle);
    let mut down = Direction::new(from_backend, to_client, is_websocket, &idle);

    let transfer = async {
        let end_of_client = tokio::select! {
            end = up.copy() => end,
            _ = down.copy() => return CloseCode::Error,
        };
        match end_of_client {
            Err(Broken::Source) => CloseCode::Error,
            Err(Broken::Sink) => {
                // The peer accepts no more data, but may still send some. That ends either way.
                let _ = down.copy().await;
                CloseCode::Error
            }
            Ok(()) => {
                // Without the backend's answer, the client gets that of the proxy.
                let _ = timeout(ANSWER_TIMEOUT, down.copy()).await;
                CloseCode::Normal
            }
        }
    };
    let code = tokio::select! {
        biased;
        code = interrupt => code,
        code = transfer => code,
        () = idle.expired() => {
            tracing::debug!("stream idle timeout exceeded; closing the connection");
            CloseCode::Away
        }
    };

    // Errors don't matter here: the peer may be gone.
    let end = async {
        if is_websocket && down.close(code).await.is_ok() {
            up.pass_close().await;
        }
        tokio::join!(down.to.shutdown(), up.to.shutdown())
    };
    let _ = timeout(CLOSE_TIMEOUT, end).await;
}

/// Reason why one direction can't go on.
enum Broken {
    /// The source has no more data.
    Source,
    /// The destination accepts no more data.
    Sink,
}

/// One direction of a stream. Its steps are safe to cancel, so that a frame can be completed afterwards.
struct Direction<'a, R, W> {
    from: R,
    to: W,
    buffer: Vec<u8>,
    /// The part of the buffer that is not written yet.
    unsent: Range<usize>,
    /// Position after the last byte that was read; `None` unless the stream is a WebSocket.
    frames: Option<FramePosition>,
    idle: &'a IdleTimer,
}

impl<'a, R: AsyncRead + Unpin, W: AsyncWrite + Unpin> Direction<'a, R, W> {
    fn new(from: R, to: W, is_websocket: bool, idle: &'a IdleTimer) -> Direction<'a, R, W> {
        let frames = is_websocket.then(FramePosition::default);
        Direction { from, to, buffer: vec![0; BUFFER], unsent: 0..0, frames, idle }
    }

    /// Copies data until one side ends, or a Close frame has passed.
    async fn copy(&mut self) -> Result<(), Broken> {
        loop {
            self.write().await?;
            if self.is_closed() {
                return Ok(());
            }
            self.read(BUFFER).await?;
        }
    }

    /// Completes the current frame, and adds a Close frame unless one has passed.
    async fn close(&mut self, code: CloseCode) -> Result<(), Broken> {
        self.write().await?;
        while let Some(rest @ 1..) = self.frames.as_ref().map(FramePosition::rest_of_frame) {
            self.read(rest.min(BUFFER)).await?;
            self.write().await?;
        }

        if self.is_closed() {
            return Ok(());
        }
        write_and_flush(&mut self.to, &close_frame(code)).await.map_err(|_| Broken::Sink)
    }

    /// Copies data until a Close frame has passed. If the destination is gone, it still waits for that frame.
    async fn pass_close(&mut self) {
        while matches!(self.copy().await, Err(Broken::Sink)) && !self.is_closed() {
            if self.read(BUFFER).await.is_err() {
                return;
            }
        }
    }

    fn is_closed(&self) -> bool {
        self.frames.as_ref().is_some_and(FramePosition::is_closed)
    }

    /// Replaces the content of the buffer by up to `length` new bytes.
    async fn read(&mut self, length: usize) -> Result<(), Broken> {
        let Ok(read @ 1..) = self.from.read(&mut self.buffer[..length]).await else {
            return Err(Broken::Source);
        };
        self.idle.reset();

        self.unsent = 0..read;
        if let Some(frames) = &mut self.frames {
            frames.advance(&self.buffer[..read]);
        }
        Ok(())
    }

    async fn write(&mut self) -> Result<(), Broken> {
        while !self.unsent.is_empty() {
            let Ok(written @ 1..) = self.to.write(&self.buffer[self.unsent.clone()]).await else {
                return Err(Broken::Sink);
            };
            self.unsent.start += written;
            self.idle.reset();
        }
        self.to.flush().await.map_err(|_| Broken::Sink)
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
    use std::future::pending;
    use tokio::io::duplex;

    const DATA: &[u8] = b"\x82\x03abc";
    const CLOSE_OF_CLIENT: &[u8] = b"\x88\x82\0\0\0\0\x03\xe8";
    const SECOND: Duration = Duration::from_secs(1);

    async fn rest_of(mut stream: impl AsyncRead + Unpin) -> Vec<u8> {
        let mut rest = Vec::new();
        stream.read_to_end(&mut rest).await.unwrap();
        rest
    }

    #[tokio::test(start_paused = true)]
    async fn data_is_copied_in_both_directions_until_the_end() {
        let (mut client, ours) = duplex(64);
        let (theirs, mut backend) = duplex(64);
        let joined = join(ours, theirs, false, pending());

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
        join(ours, theirs, false, pending()).await;
        assert_eq!(started.elapsed().as_secs(), IDLE_TIMEOUT.as_secs());
    }

    #[tokio::test(start_paused = true)]
    async fn interrupted_websocket_is_closed_after_the_current_frame() {
        let (mut client, ours) = duplex(64);
        let (theirs, mut backend) = duplex(64);
        let interrupt = async {
            sleep(SECOND).await;
            CloseCode::Away
        };

        let transfer = async {
            backend.write_all(&DATA[..3]).await.unwrap();
            sleep(2 * SECOND).await;
            backend.write_all(&[&DATA[3..], DATA].concat()).await.unwrap();

            let mut received = [0; 9];
            client.read_exact(&mut received).await.unwrap();
            assert_eq!(received.as_slice(), [DATA, &close_frame(CloseCode::Away)[..]].concat());
            client.write_all(CLOSE_OF_CLIENT).await.unwrap();
            assert_eq!(rest_of(backend).await, CLOSE_OF_CLIENT);
            assert!(rest_of(client).await.is_empty());
        };
        tokio::join!(join(ours, theirs, true, interrupt), transfer);
    }

    #[tokio::test(start_paused = true)]
    async fn client_of_a_backend_that_ends_gets_one_close_frame() {
        let closed = [DATA, &close_frame(CloseCode::Normal)[..]].concat();
        let failed = [DATA, &close_frame(CloseCode::Error)[..]].concat();
        // Within a frame, a Close frame would be taken for data.
        for (sent, want) in [(&closed[..], &closed[..]), (DATA, &failed[..]), (&DATA[..3], &DATA[..3])] {
            let (client, ours) = duplex(64);
            let (theirs, mut backend) = duplex(64);
            backend.write_all(sent).await.unwrap();
            drop(backend);

            let started = Instant::now();
            join(ours, theirs, true, pending()).await;
            assert!(started.elapsed().as_secs() <= CLOSE_TIMEOUT.as_secs(), "the client never answers");
            assert_eq!(rest_of(client).await, want);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn close_frame_of_a_client_is_answered_for_a_silent_backend() {
        let (mut client, ours) = duplex(64);
        let (theirs, backend) = duplex(64);
        client.write_all(CLOSE_OF_CLIENT).await.unwrap();

        let started = Instant::now();
        join(ours, theirs, true, pending()).await;
        assert_eq!(started.elapsed().as_secs(), ANSWER_TIMEOUT.as_secs());
        assert_eq!(rest_of(backend).await, CLOSE_OF_CLIENT);
        assert_eq!(rest_of(client).await, close_frame(CloseCode::Normal));
    }
}
