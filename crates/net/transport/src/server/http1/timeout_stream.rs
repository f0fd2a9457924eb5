//! Applies the timeouts of a connection to HTTP/1.1.
//!
//! The header read timeout of hyper is not used: it keeps running while a response is sent to a slow client, and cuts
//! the response off.
//! The socket is not closed as soon as hyper is done with it: if unread data remains (such as a body that the handler
//! ignored), the kernel resets the connection, and the client loses the part of the response that it has not read.

use super::in_flight::InFlightRequests;
use crate::server::UnsentChanges;
use crate::server::timeouts::{HEAD_TIMEOUT, IDLE_TIMEOUT, LINGER_TIMEOUT, STALL_TIMEOUT, stalled};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep};

/// Stream that fails with `TimedOut` when the client exceeds a timeout.
#[derive(Debug)]
pub(super) struct TimeoutStream<S> {
    stream: S,
    requests: InFlightRequests,
    reading: Reading,
    /// Whether written data may be unsent.
    unsent: bool,
    /// Measures how late the changes in that data are.
    unsent_changes: Arc<UnsentChanges>,
    /// Timeout of the pending read.
    read_timer: Timer,
    /// Timeout of the pending write.
    write_timer: Timer,
}

/// What the connection reads next.
#[derive(Clone, Copy, Debug)]
enum Reading {
    /// Nothing that has a timeout: a request is being processed.
    Nothing,
    /// First byte of the next request.
    Idle,
    /// Request line and headers.
    Head,
    /// Data to discard until the client closes its side.
    Lingering,
    /// Nothing: the client has closed its side.
    Closed,
}

impl<S> TimeoutStream<S> {
    /// Wraps a stream before its first byte is read.
    pub(super) fn new(
        stream: S,
        requests: InFlightRequests,
        unsent_changes: Arc<UnsentChanges>,
    ) -> TimeoutStream<S> {
        let mut read_timer = Timer::default();
        read_timer.start(HEAD_TIMEOUT);
        TimeoutStream {
            stream,
            requests,
            reading: Reading::Head,
            unsent: false,
            unsent_changes,
            read_timer,
            write_timer: Timer::default(),
        }
    }

    fn record_read(&mut self, bytes: usize) {
        if bytes == 0 {
            self.reading = Reading::Closed;
            return;
        }

        match self.reading {
            Reading::Nothing | Reading::Idle if !self.requests.any() => {
                self.reading = Reading::Head;
                self.read_timer.start(HEAD_TIMEOUT);
            }
            Reading::Nothing | Reading::Idle | Reading::Head => {}
            Reading::Lingering | Reading::Closed => {}
        }
    }

    /// Returns whether the pending read has timed out.
    fn is_overdue(&mut self, cx: &mut Context<'_>) -> bool {
        match self.reading {
            Reading::Closed => return false,
            Reading::Lingering => {}
            _ if self.requests.any() || self.unsent => {
                self.reading = Reading::Nothing;
                return false;
            }
            Reading::Nothing => {
                self.reading = Reading::Idle;
                self.read_timer.start(IDLE_TIMEOUT);
            }
            Reading::Idle | Reading::Head => {}
        }
        self.read_timer.poll_expired(cx)
    }

    fn record_write(&mut self) {
        self.unsent = true;
        if matches!(self.reading, Reading::Idle | Reading::Head) {
            self.reading = Reading::Nothing;
        }
    }

    /// Returns the result of a write, or `TimedOut` if it has been pending for too long.
    fn check_write<T>(&mut self, cx: &mut Context<'_>, outcome: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if outcome.is_ready() || self.requests.may_pause() {
            self.write_timer.stop();
            return outcome;
        }

        if !self.write_timer.running {
            self.write_timer.start(STALL_TIMEOUT);
        }
        if self.write_timer.poll_expired(cx) { Poll::Ready(Err(stalled())) } else { outcome }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for TimeoutStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let outcome = Pin::new(&mut self.stream).poll_read(cx, buffer);
        if outcome.is_ready() {
            self.record_read(buffer.filled().len() - before);
        } else if self.is_overdue(cx) {
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "the client sends no request")));
        }
        outcome
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for TimeoutStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.record_write();
        let outcome = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.check_write(cx, outcome)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.record_write();
        let outcome = Pin::new(&mut self.stream).poll_write_vectored(cx, slices);
        self.check_write(cx, outcome)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let outcome = Pin::new(&mut self.stream).poll_flush(cx);
        if self.unsent && matches!(outcome, Poll::Ready(Ok(()))) {
            self.unsent = false;
            self.requests.sent();
            self.unsent_changes.sent();
            // This read was polled while the response was being sent, without a timer. Polling the timer registers its
            // waker.
            let _ = self.is_overdue(cx);
        }

        self.check_write(cx, outcome)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !matches!(self.reading, Reading::Lingering) {
            let outcome = Pin::new(&mut self.stream).poll_shutdown(cx);
            if !matches!(outcome, Poll::Ready(Ok(()))) || matches!(self.reading, Reading::Closed) {
                return self.check_write(cx, outcome);
            }
            self.reading = Reading::Lingering;
            self.read_timer.start(LINGER_TIMEOUT);
        }
        self.poll_linger(cx)
    }
}

impl<S: AsyncRead + Unpin> TimeoutStream<S> {
    /// Discards data until the client closes its side, or until the timeout.
    fn poll_linger(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut scratch = [0; 4096];
        loop {
            let mut buffer = ReadBuf::new(&mut scratch);
            let outcome = Pin::new(&mut self.stream).poll_read(cx, &mut buffer);
            let has_expired = self.read_timer.poll_expired(cx);

            match outcome {
                Poll::Ready(Ok(())) if !buffer.filled().is_empty() && !has_expired => {}
                Poll::Pending if !has_expired => return Poll::Pending,
                // The response is sent, so errors of the client do not matter.
                Poll::Ready(_) | Poll::Pending => return Poll::Ready(Ok(())),
            }
        }
    }
}

/// Timer that can be restarted.
#[derive(Debug, Default)]
struct Timer {
    sleep: Option<Pin<Box<Sleep>>>,
    running: bool,
}

impl Timer {
    fn start(&mut self, time: Duration) {
        let deadline = Instant::now() + time;
        match &mut self.sleep {
            Some(sleep) => sleep.as_mut().reset(deadline),
            None => self.sleep = Some(Box::pin(tokio::time::sleep_until(deadline))),
        }
        self.running = true;
    }

    fn stop(&mut self) {
        self.running = false;
    }

    fn poll_expired(&mut self, cx: &mut Context<'_>) -> bool {
        self.running && self.sleep.as_mut().is_some_and(|sleep| sleep.as_mut().poll(cx).is_ready())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::response::whole;
    use crate::server::{LongRunning, Response};
    use http::StatusCode;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

    const SECOND: Duration = Duration::from_secs(1);

    fn connection() -> (DuplexStream, TimeoutStream<DuplexStream>, InFlightRequests) {
        let (client, server) = duplex(64);
        let requests = InFlightRequests::new();
        (client, TimeoutStream::new(server, requests.clone(), Arc::default()), requests)
    }

    /// Reads until the timeout. Returns the elapsed time in whole seconds.
    async fn time_to_timeout(stream: &mut TimeoutStream<DuplexStream>) -> u64 {
        let begun = Instant::now();
        loop {
            match stream.read(&mut [0; 64]).await {
                Ok(0) => panic!("unexpected end of the stream"),
                Ok(_) => {}
                Err(error) => {
                    assert_eq!(error.kind(), io::ErrorKind::TimedOut);
                    return begun.elapsed().as_secs();
                }
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn upgraded_connection_has_no_timeout() {
        let (mut client, mut stream, requests) = connection();
        client.write_all(b"GET /exec").await.unwrap();
        let request = requests.begin(false, None);
        stream.read_exact(&mut [0; 9]).await.unwrap();

        let mut response = Response::new(whole(""));
        *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
        drop(request.track_response(response));

        let write = async { stream.write_all(&[0; 1000]).await.unwrap() };
        tokio::time::timeout(STALL_TIMEOUT * 100, write).await.expect_err("no write timeout");
        tokio::time::timeout(IDLE_TIMEOUT * 100, stream.read(&mut [0; 64]))
            .await
            .expect_err("no read timeout");
    }

    #[tokio::test(start_paused = true)]
    async fn header_timeout_starts_at_the_first_byte() {
        let (mut client, mut stream, _requests) = connection();
        let drip = async {
            loop {
                client.write_all(b"x").await.unwrap();
                tokio::time::sleep(5 * SECOND).await;
            }
        };
        tokio::select! {
            waited = time_to_timeout(&mut stream) => assert_eq!(waited, 32),
            () = drip => {}
        }
    }

    #[tokio::test(start_paused = true)]
    async fn idle_timeout_applies_only_between_requests() {
        let (mut client, mut stream, requests) = connection();
        client.write_all(b"head").await.unwrap();
        stream.read_exact(&mut [0; 4]).await.unwrap();

        let request = requests.begin(false, None);
        let waited = tokio::time::timeout(1000 * SECOND, stream.read(&mut [0; 4])).await;
        assert!(waited.is_err(), "{waited:?}");

        stream.write_all(b"output").await.unwrap();
        stream.flush().await.unwrap();
        drop(request);
        assert_eq!(time_to_timeout(&mut stream).await, 90);
    }

    #[tokio::test(start_paused = true)]
    async fn slow_client_receives_the_whole_response() {
        let (mut client, mut stream, requests) = connection();
        client.write_all(b"head").await.unwrap();
        stream.read_exact(&mut [0; 4]).await.unwrap();
        drop(requests.begin(false, None));

        let slow = async {
            let mut taken = 0;
            while taken < 1000 {
                tokio::time::sleep(20 * SECOND).await;
                taken += client.read(&mut [0; 64]).await.unwrap();
            }
        };

        let (mut read, mut write) = tokio::io::split(stream);
        let respond = async {
            write.write_all(&[0; 1000]).await.unwrap();
            write.flush().await.unwrap();
        };
        let both = async { tokio::join!(slow, respond) };
        // hyper also waits for the next request while it sends the response.
        tokio::select! {
            ended = read.read_u8() => panic!("read timed out while the response was being sent: {ended:?}"),
            _ = both => {}
        }
    }

    #[tokio::test(start_paused = true)]
    async fn write_times_out_when_the_client_does_not_read() {
        let (_client, mut stream, requests) = connection();
        let _request = requests.begin(false, None);
        let begun = Instant::now();
        let error = stream.write_all(&[0; 1000]).await.unwrap_err();
        assert_eq!((error.kind(), begun.elapsed().as_secs()), (io::ErrorKind::TimedOut, 60));
    }

    #[tokio::test(start_paused = true)]
    async fn long_running_response_has_no_write_timeout() {
        let (mut client, mut stream, requests) = connection();
        let mut log = Response::new(whole(""));
        log.extensions_mut().insert(LongRunning);
        // hyper has read the whole body, but nothing is written yet.
        drop(requests.begin(false, None).track_response(log));

        let read = async {
            tokio::time::sleep(100 * STALL_TIMEOUT).await;
            client.read_exact(&mut [0; 1000]).await.unwrap();
        };
        let write = async {
            stream.write_all(&[0; 1000]).await.unwrap();
            stream.flush().await.unwrap();
        };
        tokio::join!(read, write);
        assert!(!requests.may_pause(), "the response is complete");
    }

    #[tokio::test(start_paused = true)]
    async fn shutdown_discards_data_until_the_client_closes() {
        let (mut client, mut stream, _requests) = connection();
        client.write_all(b"unread data").await.unwrap();
        let ends = async {
            assert_eq!(client.read(&mut [0; 4]).await.unwrap(), 0, "the server's side is closed");
            client.write_all(&[0; 500]).await.unwrap();
            drop(client);
        };

        let begun = Instant::now();
        let (closed, ()) = tokio::join!(stream.shutdown(), ends);
        closed.unwrap();
        assert!(begun.elapsed() < LINGER_TIMEOUT);
    }

    #[tokio::test(start_paused = true)]
    async fn shutdown_times_out_when_the_client_does_not_close() {
        let (_client, mut stream, _requests) = connection();
        let begun = Instant::now();
        stream.shutdown().await.unwrap();
        assert_eq!(begun.elapsed().as_millis(), 500);
    }
}
