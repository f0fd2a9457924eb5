//! Moves a watch between its connection and the request threads. It leaves the connection when an event needs a permit,
//! and returns with the events that it has encoded there.

use super::watch_events::WatchEvents;
use super::watch_memory::WatchMemory;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use pintle_flowcontrol::cpu::{NeedsThread, ThreadsOfRequest, check_slice};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::{Context, Poll, ready};
use tokio::task::coop::has_budget_remaining;

/// Bytes of events after which a watch returns to its connection.
const BATCH_BYTES: usize = 64 * 1024;

/// The encoded events of a watch, wherever they are made.
pub(super) struct WatchSource {
    /// `None` while the watch is on the request threads.
    producer: Option<Producer>,
    trip: Option<Box<Trip>>,
    threads: ThreadsOfRequest,
}

/// The part of a watch that moves.
struct Producer {
    events: WatchEvents,
    memory: WatchMemory,
}

/// One stay on the request threads, until its last event is sent.
struct Trip {
    was_listing: bool,
    progress: Progress,
}

enum Progress {
    Away(BoxFuture<'static, (Producer, VecDeque<Bytes>)>),
    Returned(VecDeque<Bytes>),
}

impl WatchSource {
    pub(super) fn new(events: WatchEvents, memory: WatchMemory, threads: ThreadsOfRequest) -> WatchSource {
        WatchSource { producer: Some(Producer { events, memory }), trip: None, threads }
    }

    /// See [`WatchEvents::is_listing`].
    pub(super) fn is_listing(&self) -> bool {
        self.trip.as_ref().is_some_and(|trip| trip.was_listing)
            || self.producer.as_ref().is_some_and(|producer| producer.events.is_listing())
    }

    /// See [`WatchEvents::poll_shared`].
    #[inline]
    pub(super) fn poll_shared(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        let (Some(Producer { events, memory }), None) = (&mut self.producer, &self.trip) else {
            return Poll::Ready(None);
        };
        events.poll_shared(cx).map(|event| Some(memory.charged_if_large(event?)))
    }

    /// Polls for the next event; `None` at the end.
    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        loop {
            if let Some(event) = ready!(self.poll_trip(cx)) {
                return Poll::Ready(Some(event));
            }

            let producer = self.producer.as_mut().expect("the trip has ended");
            match ready!(self.threads.poll_in_place(|| producer.poll_next(cx))) {
                Ok(event) => return Poll::Ready(event.map(|event| producer.memory.charged_if_large(event))),
                Err(needs_thread) => self.begin_trip(needs_thread),
            }
        }
    }

    /// Returns the event that was just polled. If a WebSocket has no room for it, an error ends the watch instead.
    #[inline]
    pub(super) fn reserved_for_websocket(&mut self, event: Bytes) -> Bytes {
        let producer = self.producer.as_mut().expect("the watch has returned before its events");
        let Err(status) = producer.memory.reserve(&event) else { return event };
        self.trip = None;
        producer.events.error(&status)
    }

    fn begin_trip(&mut self, needs_thread: NeedsThread) {
        let mut producer = self.producer.take().expect("a watch makes one trip at a time");
        let was_listing = producer.events.is_listing();
        let away = needs_thread.spawn(async move {
            let batch = poll_fn(|cx| producer.poll_batch(cx)).await;
            (producer, batch)
        });
        self.trip = Some(Box::new(Trip { was_listing, progress: Progress::Away(Box::pin(away)) }));
    }

    /// The next event of the trip; `None` if there is no trip, or it has ended without one.
    fn poll_trip(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        let Some(trip) = &mut self.trip else { return Poll::Ready(None) };
        loop {
            match &mut trip.progress {
                Progress::Away(away) => {
                    let (producer, batch) = ready!(away.as_mut().poll(cx));
                    self.producer = Some(producer);
                    trip.progress = Progress::Returned(batch);
                }
                Progress::Returned(batch) => {
                    let event = batch.pop_front();
                    if batch.is_empty() {
                        self.trip = None;
                    }
                    return Poll::Ready(event);
                }
            }
        }
    }
}

impl Producer {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        ready!(self.memory.poll_room(cx));
        self.events.poll_next(cx)
    }

    /// Waits for an event, and adds those that are ready within one slice. The batch is empty at the end of the watch.
    fn poll_batch(&mut self, cx: &mut Context<'_>) -> Poll<VecDeque<Bytes>> {
        let mut batch = VecDeque::new();
        let mut bytes = 0;
        while bytes < BATCH_BYTES && has_budget_remaining() {
            let event = match self.poll_next(cx) {
                Poll::Ready(Some(event)) => event,
                Poll::Pending if batch.is_empty() => return Poll::Pending,
                Poll::Ready(None) | Poll::Pending => break,
            };

            // The connection may be stalled by now, and would then never see these events.
            bytes += event.len();
            batch.push_back(self.memory.charged(event));
            check_slice();
        }
        Poll::Ready(batch)
    }
}
