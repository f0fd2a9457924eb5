//! Reads and writes of a connection, and the timeout for a client that does not read.

use super::exchange::Exchange;
use crate::server::UnsentChanges;
use crate::server::timeouts::{LINGER_TIMEOUT, STALL_TIMEOUT, stalled};
use futures_util::FutureExt;
use pintle_http2::ServerConnection;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, Sleep, sleep, timeout};

/// Bytes by which the output of a blocked connection may grow before nothing more is read: most frames of a
/// client cause output.
const BLOCKED_GROWTH_MAX: usize = 32 * 1024;

/// Stream to the client.
#[derive(Debug)]
pub(super) struct Socket<S> {
    stream: S,
    read_waker: Waker,
    input: Input,
    /// Exists while the stream has not taken and sent all output.
    stall_timer: Option<Pin<Box<Sleep>>>,
    /// Length of the output when the stream became blocked.
    blocked_length: usize,
    /// Bytes that the stream has taken since its last flush.
    unflushed: usize,
    /// Whether data of a long-running response may be unsent.
    may_pause: bool,
    unsent_changes: Arc<UnsentChanges>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Input {
    Readable,
    /// The read waker will fire.
    Empty,
    /// The client has closed its side.
    Closed,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Socket<S> {
    /// `unsent_changes` measures how late the changes in the output are.
    pub(super) fn new(stream: S, read_waker: Waker, unsent_changes: Arc<UnsentChanges>) -> Socket<S> {
        Socket {
            stream,
            read_waker,
            input: Input::Readable,
            stall_timer: None,
            blocked_length: 0,
            unflushed: 0,
            may_pause: false,
            unsent_changes,
        }
    }

    /// Records that the read waker has fired.
    pub(super) fn set_readable(&mut self) {
        if self.input == Input::Empty {
            self.input = Input::Readable;
        }
    }

    /// Returns whether input may have arrived, and the client reads enough of the output.
    pub(super) fn may_read(&self, protocol: &ServerConnection<Exchange>) -> bool {
        self.input == Input::Readable && protocol.output().len() < self.blocked_length + BLOCKED_GROWTH_MAX
    }

    /// Returns whether the client has closed its side.
    pub(super) fn is_at_end(&self) -> bool {
        self.input == Input::Closed
    }

    /// Returns whether earlier output waits for the client.
    pub(super) fn is_blocked(&self) -> bool {
        self.stall_timer.is_some()
    }

    /// Bytes of earlier output that TLS may still hold.
    pub(super) fn unflushed(&self) -> usize {
        self.unflushed
    }

    /// Lets the client take any time to read the current output.
    pub(super) fn allow_pause(&mut self) {
        self.may_pause = true;
    }

    /// Returns the bytes that have arrived, in `buffer`; `None` if there are none.
    pub(super) fn read<'a>(&mut self, buffer: &'a mut [u8]) -> io::Result<Option<&'a [u8]>> {
        let mut read = ReadBuf::new(buffer);
        let polled =
            Pin::new(&mut self.stream).poll_read(&mut Context::from_waker(&self.read_waker), &mut read)?;
        let length = read.filled().len();

        if length == 0 {
            self.input = if polled.is_ready() { Input::Closed } else { Input::Empty };
            return Ok(None);
        }
        Ok(Some(&buffer[..length]))
    }

    /// Sends the output of `protocol`. If the socket is blocked afterwards, it wakes the task of `cx`.
    ///
    /// # Errors
    /// Those of the stream, and `TimedOut` for a client that has stalled.
    pub(super) fn write(
        &mut self,
        protocol: &mut ServerConnection<Exchange>,
        cx: &mut Context<'_>,
    ) -> io::Result<()> {
        if protocol.output().is_empty() && !self.is_blocked() {
            return Ok(());
        }

        // Bodies may have used up the budget of the task. That must not look like a full socket.
        let sent = unconstrained(poll_fn(|cx| self.poll_send(protocol, cx))).poll_unpin(cx)?;
        if sent.is_ready() {
            self.stall_timer = None;
            self.blocked_length = 0;
            self.may_pause = false;
            self.unsent_changes.sent();
            return Ok(());
        }

        if !self.is_blocked() {
            self.blocked_length = protocol.output().len();
        }
        let timer = self.stall_timer.get_or_insert_with(|| Box::pin(sleep(STALL_TIMEOUT)));
        while timer.poll_unpin(cx).is_ready() {
            if !self.may_pause && !protocol.handlers().any(Exchange::is_long_running) {
                return Err(stalled());
            }
            timer.as_mut().reset(Instant::now() + STALL_TIMEOUT);
        }
        Ok(())
    }

    fn poll_send(
        &mut self,
        protocol: &mut ServerConnection<Exchange>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        // TLS would take more, and hide from the connection how much waits.
        if self.is_blocked() {
            ready!(self.poll_flush(cx))?;
        }

        while !protocol.output().is_empty() {
            let length = ready!(Pin::new(&mut self.stream).poll_write(cx, protocol.output()))?;
            if length == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            protocol.consume_output(length);
            self.unflushed += length;

            if let Some(timer) = &mut self.stall_timer {
                timer.as_mut().reset(Instant::now() + STALL_TIMEOUT);
            }
        }
        self.poll_flush(cx)
    }

    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
        self.unflushed = 0;
        Poll::Ready(Ok(()))
    }

    /// Sends `output` and closes this side. Then discards input until the client closes its side: unread data
    /// would make the kernel reset the connection, and the client would lose the last responses.
    pub(super) async fn close(&mut self, output: &[u8]) -> io::Result<()> {
        let sent = async {
            self.stream.write_all(output).await?;
            self.stream.shutdown().await
        };
        timeout(STALL_TIMEOUT, sent).await.map_err(|_| stalled())??;

        if !self.is_at_end() {
            // All is sent, so errors of the client do not matter.
            let _ = timeout(LINGER_TIMEOUT, tokio::io::copy(&mut self.stream, &mut tokio::io::sink())).await;
        }
        Ok(())
    }
}
