//! Byte streams, as TCP provides them: bytes arrive in order, a full window blocks the writer, and a reset
//! loses what has not arrived. `sockets.rs` opens and disturbs them.

use super::{Address, Network};
use bytes::{Buf, Bytes};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Most bytes of one direction that are written and not read.
const WINDOW: usize = 128 << 10;

/// One direction of a connection.
#[derive(Debug)]
pub(super) struct Direction {
    pub(super) from: Address,
    pub(super) to: Address,
    /// Nothing arrives before this time.
    pub(super) held_until: u64,
    /// Segments that are written and have no time of arrival yet.
    unsent: VecDeque<Segment>,
    in_flight: VecDeque<(u64, Segment)>,
    arrived: VecDeque<Bytes>,
    unread: usize,
    /// The end of the stream, if it has arrived.
    end: Option<End>,
    /// Whether writes fail.
    is_closed: bool,
    has_reader: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

#[derive(Debug)]
enum Segment {
    Data(Bytes),
    End(End),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum End {
    Finished,
    Reset,
}

pub(super) type SharedDirection = Arc<Mutex<Direction>>;

impl Direction {
    pub(super) fn new(from: Address, to: Address) -> SharedDirection {
        Arc::new(Mutex::new(Direction {
            from,
            to,
            held_until: 0,
            unsent: VecDeque::new(),
            in_flight: VecDeque::new(),
            arrived: VecDeque::new(),
            unread: 0,
            end: None,
            is_closed: false,
            has_reader: true,
            reader: None,
            writer: None,
        }))
    }

    /// Whether no segment is on its way.
    pub(super) fn is_idle(&self) -> bool {
        self.unsent.is_empty() && self.in_flight.is_empty()
    }

    /// Whether nothing can arrive anymore.
    pub(super) fn has_ended(&self) -> bool {
        self.end.is_some()
    }

    /// Sends what was written since the last call. `arrival` draws its time of arrival.
    pub(super) fn send(&mut self, arrival: impl FnOnce() -> u64) {
        if !self.unsent.is_empty() {
            let due = arrival();
            self.in_flight.extend(self.unsent.drain(..).map(|segment| (due, segment)));
        }
    }

    /// Delivers the segments that are due. Returns whether there were any.
    pub(super) fn deliver(&mut self, net: &Network, now: u64) -> bool {
        let mut has_delivered = false;
        while let Some((_, segment)) = self.in_flight.pop_front_if(|(due, _)| *due <= now) {
            has_delivered = true;
            let Direction { from, to, .. } = *self;
            match segment {
                Segment::Data(data) => {
                    // With the checksum, the trace covers every byte that a server or a client has sent.
                    let checksum = crc32c::crc32c(&data);
                    net.note(format_args!("{from} -> {to} {} bytes arrive, {checksum:08x}", data.len()));
                    self.arrived.push_back(data);
                }
                Segment::End(end) => {
                    net.note(format_args!("{from} -> {to} connection ends: {end:?}"));
                    self.end = Some(end);
                }
            }
        }

        if has_delivered {
            wake(&mut self.reader);
            if !self.has_reader {
                self.close(End::Reset);
            }
        }
        has_delivered
    }

    /// Accepts no more writes. The end arrives after what is on its way.
    pub(super) fn close(&mut self, end: End) {
        if !self.is_closed {
            self.is_closed = true;
            self.unsent.push_back(Segment::End(end));
            wake(&mut self.writer);
        }
    }

    /// Loses what is on its way, and resets the stream.
    pub(super) fn reset(&mut self) {
        if self.has_ended() {
            return;
        }
        self.held_until = 0;
        self.unsent.clear();
        self.in_flight.clear();
        self.is_closed = false;
        self.close(End::Reset);
    }
}

fn wake(waker: &mut Option<Waker>) {
    if let Some(waker) = waker.take() {
        waker.wake();
    }
}

/// One end of a connection. Dropping it closes the connection.
#[derive(Debug)]
pub(crate) struct Socket {
    pub(super) incoming: SharedDirection,
    pub(super) outgoing: SharedDirection,
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let direction = &mut *self.incoming.lock();
        let Some(data) = direction.arrived.front_mut() else {
            return match direction.end {
                Some(End::Finished) => Poll::Ready(Ok(())),
                Some(End::Reset) => Poll::Ready(Err(ErrorKind::ConnectionReset.into())),
                None => {
                    direction.reader = Some(context.waker().clone());
                    Poll::Pending
                }
            };
        };

        let length = data.len().min(buffer.remaining());
        buffer.put_slice(&data[..length]);
        data.advance(length);
        if data.is_empty() {
            direction.arrived.pop_front();
        }

        direction.unread -= length;
        wake(&mut direction.writer);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        let mut direction = self.outgoing.lock();
        if direction.is_closed {
            return Poll::Ready(Err(ErrorKind::BrokenPipe.into()));
        }
        if direction.unread == WINDOW {
            direction.writer = Some(context.waker().clone());
            return Poll::Pending;
        }

        let length = data.len().min(WINDOW - direction.unread);
        if length > 0 {
            direction.unread += length;
            direction.unsent.push_back(Segment::Data(Bytes::copy_from_slice(&data[..length])));
        }
        Poll::Ready(Ok(length))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.outgoing.lock().close(End::Finished);
        Poll::Ready(Ok(()))
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.incoming.lock().has_reader = false;
        self.outgoing.lock().close(End::Finished);
    }
}
