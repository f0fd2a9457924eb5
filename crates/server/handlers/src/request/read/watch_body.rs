//! Response body of a watch. One change wakes thousands of watches, and most of them find its event encoded.
//! They send it without reading a clock, and need a CPU turn only when they are behind. All other work is
//! scheduled and measured.

use super::watch_events::WatchEvents;
use crate::request::receive::{memory_of, reserve_for_message};
use bytes::Bytes;
use http::request::Parts;
use http_body::{Body, Frame};
use pintle_flowcontrol::cpu::BodyCpu;
use pintle_flowcontrol::memory::RequestMemory;
use pintle_meta::Status;
use pintle_transport::{BodyError, websocket};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Sleep, sleep};

/// Response body with one frame for each event.
pub(super) struct WatchBody {
    pub(super) events: WatchEvents,
    pub(super) cpu: BodyCpu,
    pub(super) memory: WatchMemory,
}

impl WatchBody {
    /// Polls for the next event; `None` at the end.
    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        let WatchBody { events, cpu, memory } = self;
        if cpu.may_send_shared() {
            match events.poll_shared(cx) {
                Poll::Ready(Some(event)) => {
                    cpu.sent_shared(event.len());
                    return Poll::Ready(Some(event));
                }
                Poll::Ready(None) => {}
                Poll::Pending => {
                    cpu.set_idle();
                    return Poll::Pending;
                }
            }
        }

        let encode = |cx: &mut Context<'_>| {
            ready!(memory.poll_room(cx));
            events.poll_next(cx)
        };
        cpu.poll_frame(cx, encode, |event| event.as_ref().map_or(0, Bytes::len))
    }
}

impl Body for WatchBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let Some(mut event) = ready!(self.poll_next(cx)) else { return Poll::Ready(None) };
        if let Err(status) = self.memory.reserve(&event) {
            event = self.events.error(&status);
        }
        Poll::Ready(Some(Ok(Frame::data(event))))
    }
}

/// Interval at which a watch asks for room again.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Keeps the events of one watch within the memory budget. A watch reserves nothing when it starts: most are idle, and
/// the size of an event is known only when it is encoded. It waits for room before each encoding.
pub(super) struct WatchMemory {
    /// `None` for requests of the server itself.
    request: Option<Arc<RequestMemory>>,
    is_websocket: bool,
    retry: Option<Pin<Box<Sleep>>>,
}

impl WatchMemory {
    pub(super) fn new(head: &Parts) -> WatchMemory {
        WatchMemory {
            request: memory_of(head),
            is_websocket: websocket::is_wanted(&head.headers),
            retry: None,
        }
    }

    /// Waits until the next event may be encoded.
    pub(super) fn poll_room(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(request) = &self.request else { return Poll::Ready(()) };
        while !request.may_produce() {
            let retry = self.retry.get_or_insert_with(|| Box::pin(sleep(RETRY_INTERVAL)));
            ready!(retry.as_mut().poll(cx));
            self.retry = None;
        }
        Poll::Ready(())
    }

    /// Returns the same event. If it has more than `length` bytes, it counts as unsent until it is dropped. For a body
    /// that sends such an event in parts, of which the connection charges only one at a time.
    pub(super) fn charged_if_larger(&self, event: Bytes, length: usize) -> Bytes {
        match &self.request {
            Some(request) if event.len() > length => {
                let is_shared = !event.is_unique();
                request.unsent(event, is_shared)
            }
            _ => event,
        }
    }

    /// Charges an event that goes to a WebSocket. An HTTP connection charges its events itself.
    ///
    /// # Errors
    /// 429 if there is no room for it.
    fn reserve(&self, event: &[u8]) -> Result<(), Status> {
        match &self.request {
            Some(request) if self.is_websocket => reserve_for_message(request, event.len()),
            _ => Ok(()),
        }
    }
}
