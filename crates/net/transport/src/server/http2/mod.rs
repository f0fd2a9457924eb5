//! An HTTP/2 connection. One task owns the state of all streams, and writes the frames of all that are ready
//! at once. docs/decisions/own-http2.md has the reasons.
//!
//! ```text
//! socket > protocol > requests > task of the handler > reply -+-> whole body --------------------+
//!                                                             +-> read_ahead (a task per list) --+
//!                                                             +-> long-running body -------------+
//! socket < protocol < exchange (one per stream, in the turns of run_queue) <---------------------+
//! ```
//! Each stream, the socket and the signals have their own wakers, so a poll touches only what has woken it.

mod date;
mod exchange;
mod read_ahead;
mod reply;
mod request_pipe;
mod requests;
mod run_queue;
mod signals;
mod socket;
#[cfg(test)]
mod tests;
mod wakeups;

pub(super) use request_pipe::PipeReader;

use super::connection::{HEAD_LIST_MAX, STREAM_WINDOW};
use super::connection_drain::ConnectionDrain;
use super::request_target::HEAD_MAX;
use super::socket_memory::BufferCharge;
use super::{ClientConnection, Handler, ServeOptions};
use exchange::Exchange;
use pintle_flowcontrol::memory::{Buffers, ConnectionMemory, NoMemory};
use pintle_http2::{ConnectionError, ServerConnection, Settings};
use requests::Requests;
use run_queue::RunQueue;
use signals::Signals;
use socket::Socket;
use std::cell::Cell;
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite};
use wakeups::{Source, Wakeups};

/// Number of full stream windows that fit in the connection window. This bounds the unread data of a
/// connection: 25 MiB, as in kube-apiserver.
const UNREAD_WINDOWS_MAX: u32 = 100;
/// Maximum size of request headers that still get a 431 response, in bytes. Larger ones close the connection.
const HEADER_BLOCK_MAX: usize = 4 * HEAD_MAX;
/// Response headers that have the same few values on a connection.
const INDEXED_HEADERS: &[&str] = &[
    "cache-control",
    "content-encoding",
    "content-type",
    "strict-transport-security",
    "vary",
    "x-kubernetes-pf-flowschema-uid",
    "x-kubernetes-pf-prioritylevel-uid",
];
/// Bytes of one read from the socket.
const READ_MAX: usize = 32 * 1024;
/// Reads in one poll.
const READS_MAX: usize = 2;
/// Maximum capacity of the output buffer that a thread keeps, in bytes.
const SPARE_OUTPUT_MAX: usize = 512 * 1024;

thread_local! {
    // Connections borrow these during a poll: idle ones need no buffers, and these are in the CPU's cache.
    static INPUT: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
    static OUTPUT: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// Reason why a connection has ended early.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Protocol(#[from] ConnectionError),
    #[error(transparent)]
    NoMemory(#[from] NoMemory),
    #[error("no request has arrived in time")]
    Idle,
}

struct Connection<S, H> {
    socket: Socket<S>,
    protocol: ServerConnection<Exchange>,
    wakeups: Wakeups,
    streams: RunQueue,
    requests: Requests<H>,
    signals: Signals,
    buffers: BufferCharge,
    /// Whether the last poll only let other tasks run first.
    has_yielded: bool,
}

/// Serves a connection until it ends. Its open requests are dropped then.
pub(super) async fn serve(
    options: &ServeOptions,
    handler: impl Handler,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    client: ClientConnection,
    memory: &Arc<ConnectionMemory>,
    drain: ConnectionDrain,
) -> Result<(), Error> {
    let wakeups = Wakeups::new(options.cpu.clone());
    let mut connection = Connection {
        socket: Socket::new(stream, wakeups.waker(Source::Socket), Arc::clone(&client.unsent_changes)),
        protocol: ServerConnection::new(Settings {
            streams_max: options.connections.streams_max,
            stream_window: STREAM_WINDOW,
            connection_window: UNREAD_WINDOWS_MAX * STREAM_WINDOW,
            header_list_max: HEAD_LIST_MAX as u32,
            header_block_max: HEADER_BLOCK_MAX,
            indexed_headers: INDEXED_HEADERS,
        }),
        streams: RunQueue::new(),
        signals: Signals::new(options, memory, &drain, &client.last_request, wakeups.waker(Source::Signals)),
        requests: Requests::new(options, handler, client, memory, drain),
        buffers: BufferCharge::new(Arc::clone(memory)),
        wakeups,
        has_yielded: false,
    };

    let ended = poll_fn(|cx| connection.poll(cx)).await;
    let sends_last_output = matches!(ended, Ok(()) | Err(Error::Protocol(_)));
    if !sends_last_output {
        return ended;
    }

    // Boxed, so that open connections don't have its memory.
    let closing = Box::pin(connection.socket.close(connection.protocol.output()));
    tokio::select! {
        biased;
        () = connection.signals.out_of_memory() => ended,
        // The error of the protocol is the better reason.
        closed = closing => ended.and(closed.map_err(Error::Io)),
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin, H: Handler> Connection<S, H> {
    /// Reads, runs the streams that are ready, and writes once.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Error>> {
        self.take_wakeups();

        // tokio runs this task right after the handler that has woken it. Other handlers that are ready run
        // first, so that their responses share a TLS record and a system call.
        if !self.has_yielded && self.streams.has_ready() && self.requests.has_handlers() {
            self.has_yielded = true;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        self.has_yielded = false;

        if self.socket.is_blocked() {
            let waiting = self.protocol.output().len();
            self.socket.write(&mut self.protocol, cx)?;
            if self.protocol.output().len() < waiting && self.protocol.send_window() > 0 {
                self.streams.record_read();
            }
        }

        // A blocked connection can't write its output, and would keep the buffer of the thread.
        if self.socket.is_blocked() {
            self.exchange_frames(cx)?;
        } else {
            self.with_output_buffer(|connection| connection.exchange_frames(cx))?;
        }

        let is_drained = self.protocol.is_drained() && !self.socket.is_blocked();
        if is_drained || self.socket.is_at_end() {
            return Poll::Ready(Ok(()));
        }

        self.wakeups.register(cx.waker());
        if self.has_work() {
            // Unlike a wake-up, this lets the runtime look at its sockets first.
            let _pending = pin!(tokio::task::yield_now()).poll(cx);
        }
        Poll::Pending
    }

    fn exchange_frames(&mut self, cx: &mut Context<'_>) -> Result<(), Error> {
        if self.socket.may_read(&self.protocol) {
            self.read()?;
            self.take_wakeups();
        }

        self.signals.handle(&mut self.protocol)?;
        let outcome = self.streams.run(&mut self.protocol, self.socket.is_blocked());

        if outcome.has_long_running {
            self.socket.allow_pause();
        }
        self.socket.write(&mut self.protocol, cx)?;

        // The end of the last response may still wait for a client that is slow or paused.
        if !self.socket.is_blocked() {
            self.signals.start_idle_time(&self.protocol);
        }

        let unsent = self.socket.unflushed() + self.protocol.output().len();
        Ok(self.buffers.set(Buffers { bounded: unsent, incomplete: self.protocol.buffered() })?)
    }

    fn take_wakeups(&mut self) {
        self.wakeups.take(|source| match source {
            Source::Stream(id) => self.streams.push(id),
            Source::Socket => self.socket.set_readable(),
            Source::Signals => self.signals.set_woken(),
            Source::EventTurn => {}
        });
    }

    fn has_work(&self) -> bool {
        self.socket.may_read(&self.protocol)
            || self.streams.has_work(&self.protocol, self.socket.is_blocked())
    }

    fn read(&mut self) -> Result<(), Error> {
        let mut input = INPUT.take();
        input.resize(READ_MAX, 0);
        let received = self.receive(&mut input);
        INPUT.set(input);
        received
    }

    fn receive(&mut self, input: &mut [u8]) -> Result<(), Error> {
        for _ in 0..READS_MAX {
            let Some(bytes) = self.socket.read(input)? else {
                self.protocol.end_burst();
                break;
            };

            self.protocol.receive(bytes, |id, head| {
                self.signals.end_idle_time();
                self.requests.open(head, self.wakeups.stream_waker(id))
            })?;
        }
        Ok(())
    }

    /// Runs `work` with the output buffer of this thread. The connection keeps it if output is left.
    fn with_output_buffer<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let mut spare = OUTPUT.take();
        self.protocol.swap_output_buffer(&mut spare);
        let result = work(self);

        let mut used = Vec::new();
        self.protocol.swap_output_buffer(&mut used);
        let is_better = (spare.capacity()..=SPARE_OUTPUT_MAX).contains(&used.capacity());
        OUTPUT.set(if is_better { used } else { spare });
        result
    }
}
