//! Carries a request body from the connection to the handler. The window of the stream bounds it. Frames
//! that wait are joined, so that tiny ones take no more memory than their data.

use crate::server::BodyError;
use bytes::Bytes;
use http::HeaderMap;
use http_body::{Body, Frame, SizeHint};
use parking_lot::{Mutex, MutexGuard};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

/// Read bytes of a complete body from which the connection is woken to release them. Fewer wait for the
/// response.
const RELEASE_MIN: usize = 16 * 1024;

/// Side of the connection. Dropping it before the end fails the body.
#[derive(Debug)]
pub(super) struct PipeWriter(Arc<Pipe>);

/// Request body of an HTTP/2 stream.
#[derive(Debug)]
pub(in crate::server) struct PipeReader {
    pipe: Arc<Pipe>,
    /// Unread bytes, if the client has announced the length.
    remaining: Option<u64>,
    /// Whether the client waits for 100 Continue, which the first read sends.
    expects_continue: bool,
    is_at_end: bool,
}

/// What the reader has done since the connection last asked.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// Bytes that have left the pipe.
    pub(super) read: usize,
    pub(super) needs_continue: bool,
}

#[derive(Debug)]
struct Pipe {
    state: Mutex<State>,
    /// Waker of the stream.
    writer: Waker,
}

#[derive(Debug, Default)]
struct State {
    data: Vec<u8>,
    trailers: Option<Box<HeaderMap>>,
    end: Option<End>,
    progress: Progress,
    reader: Option<Waker>,
    is_abandoned: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum End {
    Complete,
    Reset,
}

/// Creates the pipe of a body of `length` bytes. `stream` is woken when there is [`Progress`].
pub(super) fn pipe(length: Option<u64>, expects_continue: bool, stream: Waker) -> (PipeWriter, PipeReader) {
    let pipe = Arc::new(Pipe { state: Mutex::default(), writer: stream });
    let writer = PipeWriter(Arc::clone(&pipe));
    (writer, PipeReader { pipe, remaining: length, expects_continue, is_at_end: false })
}

impl PipeWriter {
    pub(super) fn write(&self, data: &[u8]) {
        let mut state = self.0.state.lock();
        if state.is_abandoned {
            self.0.record_read(state, data.len());
            return;
        }

        state.data.extend_from_slice(data);
        wake_reader(state);
    }

    pub(super) fn end(&self, trailers: Option<HeaderMap>) {
        let mut state = self.0.state.lock();
        state.trailers = trailers.map(Box::new);
        state.end = Some(End::Complete);
        wake_reader(state);
    }

    pub(super) fn take_progress(&self) -> Progress {
        std::mem::take(&mut self.0.state.lock().progress)
    }
}

impl Drop for PipeWriter {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        if state.end.is_none() {
            state.end = Some(End::Reset);
            state.data = Vec::new();
            wake_reader(state);
        }
    }
}

fn wake_reader(mut state: MutexGuard<'_, State>) {
    let reader = state.reader.take();
    drop(state);

    if let Some(reader) = reader {
        reader.wake();
    }
}

impl Pipe {
    /// Counts bytes that have left the pipe, and tells the connection if the client may be waiting for that.
    fn record_read(&self, mut state: MutexGuard<'_, State>, length: usize) {
        state.progress.read += length;
        let is_due = state.end.is_none() || state.progress.read >= RELEASE_MIN;
        drop(state);

        if is_due {
            self.writer.wake_by_ref();
        }
    }
}

impl Body for PipeReader {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let this = self.get_mut();
        if this.is_at_end {
            return Poll::Ready(None);
        }

        let needs_continue = std::mem::take(&mut this.expects_continue);
        let mut state = this.pipe.state.lock();
        if !state.data.is_empty() {
            let data = std::mem::take(&mut state.data);
            this.is_at_end = state.end == Some(End::Complete) && state.trailers.is_none();
            this.pipe.record_read(state, data.len());

            if let Some(remaining) = &mut this.remaining {
                *remaining -= data.len() as u64;
            }
            return Poll::Ready(Some(Ok(Frame::data(data.into()))));
        }

        match state.end {
            Some(End::Complete) => {
                this.is_at_end = true;
                Poll::Ready(state.trailers.take().map(|trailers| Ok(Frame::trailers(*trailers))))
            }
            Some(End::Reset) => Poll::Ready(Some(Err(BodyError("the stream was reset".to_owned())))),
            None => {
                state.reader = Some(cx.waker().clone());
                if needs_continue {
                    state.progress.needs_continue = true;
                    drop(state);
                    this.pipe.writer.wake_by_ref();
                }
                Poll::Pending
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        self.is_at_end
    }

    fn size_hint(&self) -> SizeHint {
        self.remaining.map_or_else(SizeHint::default, SizeHint::with_exact)
    }
}

impl Drop for PipeReader {
    fn drop(&mut self) {
        if self.is_at_end {
            return;
        }

        let mut state = self.pipe.state.lock();
        state.is_abandoned = true;
        let unread = std::mem::take(&mut state.data);
        self.pipe.record_read(state, unread.len());
    }
}
