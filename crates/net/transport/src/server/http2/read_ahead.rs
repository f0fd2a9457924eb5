//! Produces a streamed body in a task of its own, a little ahead of the connection. Encoding and compression
//! of lists then delay no other stream, and the lists of one connection can use several cores.

use crate::server::{Body, BodyError};
use bytes::Bytes;
use http_body::Frame;
use http_body_util::BodyExt;
use parking_lot::Mutex;
use pintle_flowcontrol::memory::RequestMemory;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use tokio_util::task::AbortOnDropHandle;

/// Queued bytes from which the body is not polled: about one write of the connection.
const QUEUED_MAX: usize = 120 * 1024;
/// Bytes that a frame takes in the queue, besides its data.
const FRAME_BYTES: usize = 128;

type NextFrame = Result<Frame<Bytes>, BodyError>;

/// Body with the frames of another one. Dropping it drops that one.
pub(super) struct ReadAhead {
    queue: Arc<Mutex<Queue>>,
    _producer: AbortOnDropHandle<()>,
}

#[derive(Default)]
struct Queue {
    frames: VecDeque<NextFrame>,
    bytes: usize,
    is_complete: bool,
    producer: Option<Waker>,
    consumer: Option<Waker>,
}

/// Writing side of the queue.
struct Producer {
    queue: Arc<Mutex<Queue>>,
    memory: Option<Arc<RequestMemory>>,
}

impl ReadAhead {
    /// Starts to poll `body`, whose `first` frame may be taken already. Frames count against `memory`.
    pub(super) fn start(
        first: Option<NextFrame>,
        body: Body,
        memory: Option<Arc<RequestMemory>>,
    ) -> ReadAhead {
        let queue = Arc::default();
        let producer = Producer { queue: Arc::clone(&queue), memory };

        #[expect(clippy::disallowed_methods, reason = "the handle stops the task")]
        let task = tokio::spawn(producer.run(first, body));
        ReadAhead { queue, _producer: AbortOnDropHandle::new(task) }
    }
}

impl http_body::Body for ReadAhead {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<NextFrame>> {
        let mut queue = self.queue.lock();
        let Some(frame) = queue.frames.pop_front() else {
            if queue.is_complete {
                return Poll::Ready(None);
            }
            queue.consumer = Some(cx.waker().clone());
            return Poll::Pending;
        };

        queue.bytes -= queued_size(&frame);
        let producer = if queue.bytes < QUEUED_MAX / 2 { queue.producer.take() } else { None };
        drop(queue);

        if let Some(producer) = producer {
            producer.wake();
        }
        Poll::Ready(Some(frame))
    }
}

impl Producer {
    async fn run(self, first: Option<NextFrame>, mut body: Body) {
        let mut next = match first {
            Some(frame) => Some(frame),
            None => body.frame().await,
        };

        let last = loop {
            match next {
                Some(Ok(frame)) if frame.is_data() && !http_body::Body::is_end_stream(&body) => {
                    self.push(Some(Ok(frame)), false);
                }
                // The last data, trailers, an error, or nothing.
                last => break last,
            }
            poll_fn(|cx| self.poll_room(cx)).await;
            next = body.frame().await;
        };

        // The request is audited and counted before the client sees its end.
        drop(body);
        self.push(last, true);
    }

    fn push(&self, frame: Option<NextFrame>, is_last: bool) {
        let frame = frame.map(|frame| self.charged(frame));

        let mut queue = self.queue.lock();
        if let Some(frame) = frame {
            queue.bytes += queued_size(&frame);
            queue.frames.push_back(frame);
        }
        queue.is_complete = is_last;
        let consumer = queue.consumer.take();
        drop(queue);

        if let Some(consumer) = consumer {
            consumer.wake();
        }
    }

    fn charged(&self, frame: NextFrame) -> NextFrame {
        let Some(memory) = &self.memory else { return frame };
        let charge = |data: Bytes| {
            let is_shared = !data.is_unique();
            memory.unsent(data, is_shared)
        };
        Ok(frame?.map_data(charge))
    }

    fn poll_room(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut queue = self.queue.lock();
        if queue.bytes < QUEUED_MAX {
            return Poll::Ready(());
        }
        queue.producer = Some(cx.waker().clone());
        Poll::Pending
    }
}

impl Drop for Producer {
    fn drop(&mut self) {
        let is_complete = self.queue.lock().is_complete;
        if !is_complete {
            self.push(Some(Err(BodyError::panicked())), true);
        }
    }
}

fn queued_size(frame: &NextFrame) -> usize {
    let data = frame.as_ref().ok().and_then(Frame::data_ref);
    FRAME_BYTES + data.map_or(0, Bytes::len)
}
