//! Combines the writes of one poll of a connection. HTTP/2 writes one frame at a time, and thousands of watches produce
//! many small frames at once: each alone would need a TLS record and a system call.
//!
//! Written data is buffered, up to a bound, until the task that polls the connection has polled it and sends the
//! buffer.

use parking_lot::Mutex;
use pintle_config::UnsentChanges;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Maximum size of the buffer, in bytes: one TLS record of maximum size.
const BUFFER_MAX: usize = 16 * 1024;
/// Minimum size of a write that is sent at once and not copied, in bytes.
const DIRECT_WRITE_MIN: usize = 8 * 1024;
/// Maximum capacity of the buffer of an idle connection, in bytes.
const IDLE_CAPACITY_MAX: usize = 4 * 1024;

/// Stream for hyper. Reads are direct; writes are buffered.
#[derive(Debug)]
pub(super) struct CoalescedStream<S>(Arc<Mutex<Stream<S>>>);

/// Handle that sends the buffered data.
#[derive(Debug)]
pub(super) struct PendingWrites<S> {
    stream: Arc<Mutex<Stream<S>>>,
    unsent_changes: Arc<UnsentChanges>,
}

#[derive(Debug)]
struct Stream<S> {
    stream: S,
    buffered: Vec<u8>,
    /// Number of bytes of `buffered` that are sent.
    sent: usize,
    /// Whether the inner stream has to be flushed.
    unflushed: bool,
    /// Whether the other handle exists. Without it, every flush sends.
    has_sender: bool,
}

/// Splits a stream into the buffered stream and the handle that sends its data. `unsent_changes` measures how late the
/// changes in that data are.
pub(super) fn batched<S>(
    stream: S,
    unsent_changes: Arc<UnsentChanges>,
) -> (CoalescedStream<S>, PendingWrites<S>) {
    let stream = Stream { stream, buffered: Vec::new(), sent: 0, unflushed: false, has_sender: true };
    let stream = Arc::new(Mutex::new(stream));
    (CoalescedStream(Arc::clone(&stream)), PendingWrites { stream, unsent_changes })
}

impl<S: AsyncWrite + Unpin> PendingWrites<S> {
    /// Sends the buffered data. Pending until the stream has accepted all of it.
    ///
    /// # Errors
    /// Errors of the stream, which can no longer be used.
    pub(super) fn poll_send(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.stream.lock().poll_send(cx))?;
        self.unsent_changes.sent();
        Poll::Ready(Ok(()))
    }
}

impl<S> Drop for PendingWrites<S> {
    fn drop(&mut self) {
        self.stream.lock().has_sender = false;
    }
}

impl<S: AsyncWrite + Unpin> Stream<S> {
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_write_buffer(cx))?;
        if self.unflushed {
            ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
            self.unflushed = false;
        }
        Poll::Ready(Ok(()))
    }

    /// Writes the buffered data to the inner stream.
    fn poll_write_buffer(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.sent < self.buffered.len() {
            let sent = ready!(Pin::new(&mut self.stream).poll_write(cx, &self.buffered[self.sent..]))?;
            if sent == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.sent += sent;
            self.unflushed = true;
        }

        self.sent = 0;
        self.buffered.clear();
        if self.buffered.capacity() > IDLE_CAPACITY_MAX {
            self.buffered.shrink_to(IDLE_CAPACITY_MAX);
        }
        Poll::Ready(Ok(()))
    }

    fn poll_write(&mut self, cx: &mut Context<'_>, slices: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        let length = slices.iter().map(|slice| slice.len()).sum::<usize>();
        if length >= DIRECT_WRITE_MIN {
            ready!(self.poll_write_buffer(cx))?;
            let sent = ready!(Pin::new(&mut self.stream).poll_write_vectored(cx, slices))?;
            self.unflushed = true;
            return Poll::Ready(Ok(sent));
        }

        if self.buffered.len() + length > BUFFER_MAX {
            ready!(self.poll_write_buffer(cx))?;
        }
        for slice in slices {
            self.buffered.extend_from_slice(slice);
        }
        Poll::Ready(Ok(length))
    }
}

impl<S> CoalescedStream<S> {
    /// Returns another handle of the stream, for reading.
    pub(super) fn reader(&self) -> CoalescedStream<S> {
        CoalescedStream(Arc::clone(&self.0))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for CoalescedStream<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for CoalescedStream<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.0.lock().poll_write(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.0.lock().poll_write(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut stream = self.0.lock();
        // The task that polls the connection flushes after all writes of this poll.
        if stream.has_sender { Poll::Ready(Ok(())) } else { stream.poll_send(cx) }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut stream = self.0.lock();
        ready!(stream.poll_send(cx))?;
        Pin::new(&mut stream.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

    /// Returns how many bytes the client can read without waiting.
    async fn arrived(client: &mut DuplexStream) -> usize {
        let mut buffer = vec![0; 1 << 20];
        tokio::select! {
            biased;
            read = client.read(&mut buffer) => read.unwrap(),
            () = std::future::ready(()) => 0,
        }
    }

    #[tokio::test]
    async fn small_writes_are_buffered_until_poll_send() {
        let (mut client, server) = duplex(1 << 20);
        let (mut stream, batch) = batched(server, Arc::default());

        for _ in 0..100 {
            stream.write_all(b"a frame").await.unwrap();
            stream.flush().await.unwrap();
        }
        assert_eq!(arrived(&mut client).await, 0);

        poll_fn(|cx| batch.poll_send(cx)).await.unwrap();
        assert_eq!(arrived(&mut client).await, 700);
    }

    #[tokio::test]
    async fn large_writes_are_sent_at_once_after_buffered_data() {
        let (mut client, server) = duplex(1 << 20);
        let (mut stream, _batch) = batched(server, Arc::default());
        stream.write_all(b"first").await.unwrap();
        stream.write_all(&[b'x'; DIRECT_WRITE_MIN]).await.unwrap();

        let mut read = vec![0; DIRECT_WRITE_MIN + 5];
        client.read_exact(&mut read).await.unwrap();
        assert!(read.starts_with(b"firstx"));
    }

    #[tokio::test]
    async fn buffer_is_bounded() {
        let (mut client, server) = duplex(100);
        let (mut stream, batch) = batched(server, Arc::default());
        let taken = std::cell::Cell::new(0);

        let writing = async {
            loop {
                stream.write_all(&[0; 1000]).await.unwrap();
                taken.set(taken.get() + 1000);
            }
        };
        tokio::select! {
            biased;
            () = writing => {}
            () = tokio::task::yield_now() => {}
        }
        assert!((BUFFER_MAX - 1000..=BUFFER_MAX).contains(&taken.get()), "{}", taken.get());

        let sending = async {
            poll_fn(|cx| batch.poll_send(cx)).await.unwrap();
            drop(batch);
            drop(stream);
        };
        let mut all = Vec::new();
        let (_, read) = tokio::join!(sending, client.read_to_end(&mut all));
        assert_eq!(read.unwrap(), taken.get());
    }

    #[tokio::test]
    async fn flush_sends_after_the_batch_is_dropped() {
        let (mut client, server) = duplex(1 << 20);
        let (mut stream, batch) = batched(server, Arc::default());
        stream.write_all(b"before").await.unwrap();
        drop(batch);

        stream.write_all(b" and after").await.unwrap();
        stream.flush().await.unwrap();
        assert_eq!(arrived(&mut client).await, 16);
    }

    #[tokio::test]
    async fn shutdown_sends_buffered_data_first() {
        let (mut client, server) = duplex(1 << 20);
        let (mut stream, _batch) = batched(server, Arc::default());
        stream.write_all(b"last words").await.unwrap();
        stream.shutdown().await.unwrap();

        let mut all = String::new();
        client.read_to_string(&mut all).await.unwrap();
        assert_eq!(all, "last words");
    }
}
