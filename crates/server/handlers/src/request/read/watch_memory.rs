//! The memory of the events that a watch has produced, and that its client has not read yet.

use crate::request::receive::{memory_of, reserve_for_message};
use bytes::Bytes;
use http::request::Parts;
use pintle_flowcontrol::memory::RequestMemory;
use pintle_meta::Status;
use pintle_transport::websocket;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Sleep, sleep};

/// Size above which an event takes more memory than the rest of its watch, in bytes.
const LARGE_EVENT: usize = 16 * 1024;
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

    /// Returns the same event. A large one counts as unsent until it is dropped. The connection would miss it if it is
    /// shared, or is sent in parts.
    #[inline]
    pub(super) fn charged_if_large(&self, event: Bytes) -> Bytes {
        if event.len() > LARGE_EVENT { self.charged(event) } else { event }
    }

    /// Returns the same event, which counts as unsent until it is dropped.
    pub(super) fn charged(&self, event: Bytes) -> Bytes {
        match &self.request {
            Some(request) => request.unsent_event(event),
            None => event,
        }
    }

    /// Charges an event that goes to a WebSocket. An HTTP connection charges its events itself.
    ///
    /// # Errors
    /// 429 if there is no room for it.
    pub(super) fn reserve(&self, event: &[u8]) -> Result<(), Status> {
        match &self.request {
            Some(request) if self.is_websocket => reserve_for_message(request, event.len()),
            _ => Ok(()),
        }
    }
}
