//! One request and its response, as the task of the connection sees them. Dropping it cancels the request.

use super::date;
use super::reply::Reply;
use super::request_pipe::PipeWriter;
use super::wakeups::StreamWaker;
use crate::server::timeouts::{LINGER_TIMEOUT, STALL_TIMEOUT};
use crate::server::{Body, BodyError};
use bytes::{Buf, Bytes};
use futures_util::FutureExt;
use http::HeaderMap;
use http_body::{Body as _, Frame};
use pintle_flowcontrol::memory::RequestMemory;
use pintle_http2::{ResponseHead, Sender, StreamHandler};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::time::{Instant, Sleep, sleep};
use tokio_util::task::AbortOnDropHandle;
use tokio_util::task::task_tracker::TaskTrackerToken;

/// State of one stream.
pub(super) struct Exchange {
    /// Before `request_body`, so that a cancelled handler does not respond to the error of its body.
    phase: Phase,
    request_body: Option<PipeWriter>,
    waker: StreamWaker,
    /// `None` for a request that was rejected at once.
    memory: Option<Arc<RequestMemory>>,
    /// Delays the shutdown of the server. `None` once the request is known to be long-running.
    delays_shutdown: Option<TaskTrackerToken>,
    /// Whether the stream is among the parked ones of its `RunQueue`.
    pub(super) is_parked: bool,
}

enum Phase {
    Handling(AbortOnDropHandle<Reply>),
    /// The response exists without a handler. `None` once it is taken.
    Rejected(Option<Box<Reply>>),
    /// The head of the response is sent.
    Sending(Content),
    /// The response is complete, and the client has time to end its upload. curl 7.88 drops a response that
    /// arrives together with the reset of its stream.
    Lingering(Pin<Box<Sleep>>),
}

/// Unsent part of a response body.
struct Content {
    piece: Bytes,
    /// Whether `piece` counts against the memory budget.
    is_charged: bool,
    /// What follows `piece`.
    rest: Option<Body>,
    is_long_running: bool,
    /// Runs while `piece` waits, unless the response is long-running.
    stall_timer: Option<Pin<Box<Sleep>>>,
}

/// How a turn has ended.
#[derive(Debug)]
pub(super) enum Turn {
    /// The waker of the stream will fire.
    Waiting,
    /// The stream has more data than its turn allowed.
    HasMore,
    /// The response is complete, or has failed.
    Ended,
}

impl Exchange {
    /// Starts the exchange of a request whose handler runs as `task`.
    pub(super) fn handled(
        task: AbortOnDropHandle<Reply>,
        request_body: Option<PipeWriter>,
        memory: Arc<RequestMemory>,
        waker: StreamWaker,
        delays_shutdown: TaskTrackerToken,
    ) -> Exchange {
        Exchange {
            request_body,
            memory: Some(memory),
            ..Exchange::new(Phase::Handling(task), waker, delays_shutdown)
        }
    }

    /// Starts the exchange of a request that no handler gets.
    pub(super) fn rejected(reply: Reply, waker: StreamWaker, delays_shutdown: TaskTrackerToken) -> Exchange {
        Exchange::new(Phase::Rejected(Some(Box::new(reply))), waker, delays_shutdown)
    }

    fn new(phase: Phase, waker: StreamWaker, delays_shutdown: TaskTrackerToken) -> Exchange {
        waker.waker().wake_by_ref();
        Exchange {
            phase,
            request_body: None,
            waker,
            memory: None,
            delays_shutdown: Some(delays_shutdown),
            is_parked: false,
        }
    }

    pub(super) fn is_long_running(&self) -> bool {
        self.delays_shutdown.is_none()
    }

    /// Claims the next turn. Returns false if a wake-up has done so.
    pub(super) fn schedule(&self) -> bool {
        self.waker.schedule()
    }

    /// Takes a turn, in which at most `data_max` bytes of the response body are sent.
    pub(super) fn run(&mut self, sender: &mut Sender<'_>, data_max: usize) -> Turn {
        self.waker.begin_turn();
        let turn = self.advance(sender, data_max);

        if sender.has_responded_early() && !matches!(self.phase, Phase::Lingering(_)) {
            self.phase = Phase::Lingering(Box::pin(sleep(LINGER_TIMEOUT)));
            return self.advance(sender, 0);
        }
        turn
    }

    fn advance(&mut self, sender: &mut Sender<'_>, data_max: usize) -> Turn {
        let mut cx = Context::from_waker(self.waker.waker());

        if let Some(request_body) = &self.request_body {
            let progress = request_body.take_progress();
            sender.release(progress.read);
            if progress.needs_continue && matches!(self.phase, Phase::Handling(_)) {
                sender.send_continue();
            }
        }

        let reply = match &mut self.phase {
            Phase::Sending(content) => return content.send(sender, data_max, self.memory.as_ref(), &mut cx),
            Phase::Lingering(timer) => {
                return if timer.poll_unpin(&mut cx).is_ready() { Turn::Ended } else { Turn::Waiting };
            }
            Phase::Rejected(reply) => reply.take().map(|reply| *reply),
            Phase::Handling(task) => match Pin::new(task).poll(&mut cx) {
                // The panic hook has logged the error.
                Poll::Ready(reply) => reply.ok(),
                Poll::Pending => return Turn::Waiting,
            },
        };
        match reply {
            Some(reply) => self.begin_response(reply, sender, data_max),
            None => Turn::Ended,
        }
    }

    /// Returns whether the client has left the response unread for too long. If not, the stream gets a turn
    /// when that time has passed.
    ///
    /// `last_read` is the time at which the client last made room for the streams that wait for the connection.
    pub(super) fn has_stalled(&mut self, sender: &Sender<'_>, last_read: Instant) -> bool {
        let Phase::Sending(content) = &mut self.phase else { return false };
        if content.is_long_running || content.piece.is_empty() {
            return false;
        }

        let mut cx = Context::from_waker(self.waker.waker());
        let timer = content.stall_timer.get_or_insert_with(|| Box::pin(sleep(STALL_TIMEOUT)));
        while timer.poll_unpin(&mut cx).is_ready() {
            // With an open window, it may only be queued behind other data on a slow connection.
            let deadline = last_read + STALL_TIMEOUT;
            if sender.stream_window() == 0 || deadline <= timer.deadline() {
                return true;
            }
            timer.as_mut().reset(deadline);
        }
        false
    }

    /// Sends the head, and at most `data_max` bytes of the body.
    fn begin_response(&mut self, reply: Reply, sender: &mut Sender<'_>, data_max: usize) -> Turn {
        let Reply { status, headers, content_length, first, rest, is_long_running } = reply;
        // HTTP/2 has no upgrades.
        if status.is_informational() {
            return Turn::Ended;
        }
        if is_long_running {
            self.delays_shutdown = None;
            self.waker.set_long_running();
        }

        let head = ResponseHead { status, headers: &headers, date: &date::now(), content_length };
        let is_empty = first.is_empty() && rest.is_none();
        sender.send_head(&head, is_empty);
        if is_empty {
            return Turn::Ended;
        }

        let mut cx = Context::from_waker(self.waker.waker());
        let mut content =
            Content { piece: first, is_charged: false, rest, is_long_running, stall_timer: None };
        let turn = content.send(sender, data_max, self.memory.as_ref(), &mut cx);
        self.phase = Phase::Sending(content);
        turn
    }
}

impl Content {
    /// Sends at most `data_max` bytes. The body is polled also without a window: its end needs none.
    fn send(
        &mut self,
        sender: &mut Sender<'_>,
        mut data_max: usize,
        memory: Option<&Arc<RequestMemory>>,
        cx: &mut Context<'_>,
    ) -> Turn {
        loop {
            let length = self.piece.len().min(data_max).min(sender.window());
            if length > 0 {
                self.stall_timer = None;
            }

            if length < self.piece.len() {
                sender.send_data(&self.piece[..length], false);
                self.keep_piece(length, memory);
                return if sender.stream_window() == 0 { Turn::Waiting } else { Turn::HasMore };
            }

            sender.send_data(&self.piece, self.rest.is_none());
            self.piece = Bytes::new();
            data_max -= length;
            let Some(body) = &mut self.rest else { return Turn::Ended };

            match poll_frame(body, cx) {
                Poll::Pending => return Turn::Waiting,
                Poll::Ready(None) => self.rest = None,
                Poll::Ready(Some(Ok(frame))) => match frame.into_data() {
                    Ok(data) => {
                        self.piece = data;
                        // `read_ahead` has charged the pieces of other bodies.
                        self.is_charged = !self.is_long_running;
                    }
                    Err(frame) => {
                        sender.send_trailers(&frame.into_trailers().unwrap_or_default());
                        return Turn::Ended;
                    }
                },
                Poll::Ready(Some(Err(error))) => {
                    tracing::debug!(%error, "response body failed; resetting its stream");
                    return Turn::Ended;
                }
            }
        }
    }

    /// Keeps the piece without its first `sent` bytes. Only pieces that have to wait are charged.
    fn keep_piece(&mut self, sent: usize, memory: Option<&Arc<RequestMemory>>) {
        if !self.is_charged
            && let Some(memory) = memory
        {
            let is_shared = !self.piece.is_unique();
            self.piece = memory.unsent(std::mem::take(&mut self.piece), is_shared);
            self.is_charged = true;
        }
        self.piece.advance(sent);
    }
}

/// Polls a body. Its panic must not end the other streams of the connection.
fn poll_frame(body: &mut Body, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
    let polled = catch_unwind(AssertUnwindSafe(|| Pin::new(body).poll_frame(cx)));
    polled.unwrap_or_else(|_| Poll::Ready(Some(Err(BodyError::panicked()))))
}

impl StreamHandler for Exchange {
    fn data(&mut self, data: &[u8]) {
        if let Some(request_body) = &self.request_body {
            request_body.write(data);
        }
    }

    fn end(&mut self, trailers: Option<HeaderMap>) {
        if let Some(request_body) = &self.request_body {
            request_body.end(trailers);
        }
    }

    fn window_opened(&mut self) {
        self.waker.waker().wake_by_ref();
    }
}
