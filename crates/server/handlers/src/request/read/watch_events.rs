//! Events of a watch: those of the watch cache, bookmarks, and the end by timeout, shutdown, handover or the loss
//! of access.

use super::list_options::ListOptions;
use super::watch_conversion::WatchConversion;
use super::watch_metrics::WatchMetrics;
use crate::request::faults::RequestFaults;
use crate::request::respond::ResponseEncoder;
use crate::server::OpenWatch;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use pintle_auth::WatchAccess;
use pintle_faults::{Chosen, Fault};
use pintle_flowcontrol::cpu::{WorkPermit, yield_while_busy};
use pintle_meta::Status;
use pintle_sources::Sources;
use pintle_transport::ClientConnection;
use pintle_watchcache::{Delivery, EndReason, EventFormat, WatchEvent, Watcher};
use std::future::ready;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Instant, Sleep, sleep_until};
use tokio_util::sync::WaitForCancellationFutureOwned;

/// Events that a busy watch sends before it yields to other tasks and checks its timer.
const STREAK_MAX: u8 = 32;
/// Minimum time from the handover of a connection to the end of a watch. GOAWAY has to arrive first, or the client
/// would resume on the same connection.
const HANDOVER_DELAY: Duration = Duration::from_secs(1);
/// The watches of that connection end within this further time. client-go dials once for each request that finds
/// no connection, so they must not end together.
const HANDOVER_SPREAD: Duration = Duration::from_secs(4);

/// Encoded events of one watch. What a shared event does not need is boxed, so that it touches little memory.
pub(super) struct WatchEvents {
    watcher: Watcher,
    /// Format of the next event.
    format: EventFormat,
    encoder: Box<ResponseEncoder>,
    metrics: WatchMetrics,
    /// Its entry in the list of open watches.
    _listed: Option<pintle_context::ListedWatch>,
    /// Only a resource with a conversion webhook has it.
    conversion: Option<Box<WatchConversion>>,
    /// Only a test server has these.
    faults: Option<Arc<RequestFaults>>,
    /// Whether each step but that of a shared event needs a permit, because it may decode, convert or compute columns.
    always_needs_permit: bool,
    /// Event that waits for a permit, or for the end of an injected lag.
    unfinished: Option<BoxFuture<'static, Result<WatchEvent, Status>>>,
    /// What can happen between events.
    interrupts: Box<Interrupts>,
    /// Whether the bookmark after the initial events is still to be sent. The client has to request both.
    is_listing: bool,
    bookmarks: bool,
    /// Events since the watch last waited or yielded.
    streak: u8,
    /// Whether nothing has been sent yet. Only the first event of a table has its columns.
    is_first: bool,
    is_over: bool,
}

/// Timer of a watch, and the signals that end it earlier.
struct Interrupts {
    timer: WatchTimer,
    access: Option<WatchAccess>,
    /// Completes when the server shuts down or drains the connection.
    draining: Pin<Box<WaitForCancellationFutureOwned>>,
    open: OpenWatch,
    /// Whether `draining` has completed, and the timer has the end of this watch.
    is_draining: bool,
    /// Completes when the connection is handed over. `None` if that does not end the watch, or has set its end.
    handover: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
    is_handed_over: bool,
}

impl WatchEvents {
    /// Sends the events of `watcher` until `timeout`. Once the connection is drained, `open` knows the end.
    pub(super) fn new(
        watcher: Watcher,
        encoder: ResponseEncoder,
        options: &ListOptions,
        timeout: Duration,
        client: &ClientConnection,
        open: OpenWatch,
        metrics: WatchMetrics,
    ) -> WatchEvents {
        // A handover ends only watches with bookmarks. Other clients might resume from a revision that is too old, or
        // not at all, like `kubectl get --watch`.
        let handover = options.bookmarks.then(|| Box::pin(client.handover.begun().cancelled_owned()));
        let interrupts = Interrupts {
            timer: WatchTimer::start(timeout, options.bookmarks, client.opened),
            access: None,
            draining: Box::pin(client.draining.clone().cancelled_owned()),
            open,
            is_draining: false,
            handover,
            is_handed_over: false,
        };

        WatchEvents {
            watcher,
            format: encoder.event_format(true),
            always_needs_permit: encoder.has_webhook() || encoder.is_table(),
            encoder: Box::new(encoder),
            metrics,
            _listed: None,
            conversion: None,
            faults: None,
            unfinished: None,
            interrupts: Box::new(interrupts),
            is_listing: options.bookmarks && options.initial_events == Some(true),
            bookmarks: options.bookmarks,
            streak: 0,
            is_first: true,
            is_over: false,
        }
    }

    /// Keeps the entry in the list of open watches until this one ends.
    pub(super) fn listed_as(self, listed: pintle_context::ListedWatch) -> WatchEvents {
        WatchEvents { _listed: Some(listed), ..self }
    }

    /// Ends the watch when its credential or its right has ended.
    pub(super) fn ending_with(mut self, access: Option<WatchAccess>) -> WatchEvents {
        self.interrupts.access = access;
        self
    }

    /// Compares each change with the rules for faults, so that a new rule also reaches the open watches.
    pub(super) fn with_faults(self, faults: Option<Arc<RequestFaults>>) -> WatchEvents {
        WatchEvents { faults, ..self }
    }

    /// Sends the events that `conversion` makes. `may_decode` is about the filter of the watcher.
    pub(super) fn converted_by(self, conversion: Option<WatchConversion>, may_decode: bool) -> WatchEvents {
        let always_needs_permit = self.always_needs_permit || may_decode;
        WatchEvents { conversion: conversion.map(Box::new), always_needs_permit, ..self }
    }

    /// Whether the watcher has delivered events that wait for their conversion.
    fn is_converting(&self) -> bool {
        self.conversion.as_ref().is_some_and(|conversion| conversion.holds_events())
    }

    /// Unlike the other interrupts, this is tested before each event. A client could stop reading, and fetch the changes
    /// later that were made after its access had ended. The flag of the watcher keeps the test out of the boxes.
    fn has_lost_access(&self) -> bool {
        self.watcher.has_interrupt() && self.interrupts.access.as_ref().is_some_and(WatchAccess::has_ended)
    }

    /// Whether this is a streaming list whose initial events have not ended.
    ///
    /// See upstream: handlers.isListWatchRequest
    pub(super) fn is_listing(&self) -> bool {
        self.is_listing
    }

    /// Polls for an event that another watch has encoded. `None` means that there is work for
    /// [`poll_next`](Self::poll_next).
    pub(super) fn poll_shared(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        // The watcher knows neither what later selectors leave out, nor that its last events are not sent yet.
        let selects_later = self.conversion.as_ref().is_some_and(|conversion| conversion.selects());
        let is_unknown_to_watcher = selects_later || self.is_converting() || self.unfinished.is_some();
        if is_unknown_to_watcher || self.faults.is_some() || self.is_over || self.streak >= STREAK_MAX {
            return Poll::Ready(None);
        }
        if self.has_lost_access() {
            return Poll::Ready(None);
        }

        match self.watcher.poll_encoded(&self.format, cx) {
            Poll::Ready(Some(event)) => {
                // The connection and the CPU turns limit shared events. They count only to reach an interrupt.
                if self.watcher.has_interrupt() {
                    self.streak += 1;
                }
                self.note_sent();
                self.metrics.event(event.revision, Some(event.received), event.bytes.len());
                Poll::Ready(Some(event.bytes))
            }
            Poll::Pending if !self.watcher.has_interrupt() => {
                self.streak = 0;
                Poll::Pending
            }
            Poll::Ready(None) | Poll::Pending => Poll::Ready(None),
        }
    }

    /// Encodes the next event; `None` at the end.
    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        while !self.is_over {
            // Events that the watcher has delivered are older than the end. The client may resume with another credential,
            // so it must also get a whole revision.
            let holds_events = self.unfinished.is_some() || self.is_converting();
            if self.has_lost_access() && !holds_events && !self.watcher.is_within_revision() {
                self.is_over = true;
                break;
            }

            if self.always_needs_permit {
                ready!(WorkPermit::poll_acquire());
            }
            if self.streak >= STREAK_MAX && !holds_events {
                self.streak = 0;
                // A busy watch gets its bookmarks and its timeout, too.
                if !self.watcher.is_within_revision()
                    && let Poll::Ready(Some(bytes)) = self.poll_interrupts(cx)
                {
                    return Poll::Ready(Some(bytes));
                }
                return yield_while_busy(cx);
            }

            if let Some(unfinished) = &mut self.unfinished {
                // Nothing else is sent meanwhile: a bookmark would be newer than this event.
                let mut permit = ready!(WorkPermit::poll_acquire());
                let finished = ready!(unfinished.as_mut().poll(cx));
                self.unfinished = None;

                let bytes = match finished {
                    Ok(event) => self.event(&mut permit, &event),
                    Err(status) => self.error(&status),
                };
                self.note_sent();
                return Poll::Ready(Some(bytes));
            }

            let polled = match &mut self.conversion {
                Some(conversion) => conversion.poll_next(&mut self.watcher, cx),
                None => self.watcher.poll_next(cx).map(|delivery| Ok(Some(delivery))),
            };
            self.streak = self.streak.saturating_add(u8::from(polled.is_ready()));

            let bytes = match polled {
                Poll::Ready(Ok(Some(Delivery::Event(event)))) if self.faults.is_some() => {
                    self.inject_fault(event);
                    None
                }
                Poll::Ready(Ok(Some(delivery))) => self.deliver(delivery),
                Poll::Ready(Ok(None)) => None,
                Poll::Ready(Err(status)) => Some(self.error(&status)),
                Poll::Pending if self.is_converting() => return Poll::Pending,
                Poll::Pending => {
                    self.streak = 0;
                    ready!(self.poll_interrupts(cx))
                }
            };

            if let Some(bytes) = bytes {
                self.note_sent();
                return Poll::Ready(Some(bytes));
            }
        }
        Poll::Ready(None)
    }

    fn note_sent(&mut self) {
        if self.is_first {
            self.is_first = false;
            self.format = self.encoder.event_format(false);
        }
    }

    /// Makes the event the unfinished one, unless a fault ends the watch. Initial events get no fault, or a long list
    /// would never be complete.
    fn inject_fault(&mut self, event: WatchEvent) {
        let (Some(faults), Some(received)) = (&self.faults, event.received) else {
            self.unfinished = Some(Box::pin(ready(Ok(event))));
            return;
        };

        match faults.choose_for_event(event.entry.namespace()) {
            None => self.unfinished = Some(Box::pin(ready(Ok(event)))),
            Some(Chosen { fault: Fault::WatchEnd, .. }) => self.is_over = true,
            Some(Chosen { fault: Fault::WatchExpiry, .. }) => {
                let expired = Status::expired("too old resource version (injected fault)");
                self.unfinished = Some(Box::pin(ready(Err(expired))));
            }
            Some(Chosen { duration, .. }) => {
                // The lag counts from the change, so the lags of several events don't add up.
                self.unfinished = Some(Box::pin(async move {
                    sleep_until(received + duration).await;
                    Ok(event)
                }));
            }
        }
    }

    /// Waits for the timer or a signal, and handles it.
    fn poll_interrupts(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        let due =
            ready!(self.watcher.poll_interrupts(cx, |cx| self.interrupts.poll_next(cx, self.is_listing)));
        self.is_over = due != Some(Due::Bookmark);

        Poll::Ready(match due {
            Some(Due::Bookmark) => self.bookmark(),
            Some(Due::End) => None,
            // Clients reconnect by themselves, to another server or to this one after its restart, and resume
            // from the last revision that they received.
            None if self.bookmarks => self.bookmark(),
            None => None,
        })
    }

    fn deliver(&mut self, delivery: Delivery) -> Option<Bytes> {
        let encoded = match delivery {
            Delivery::Event(event) => return self.copy_or_put_off(event),
            Delivery::InitialEventsEnd(revision) if self.is_listing => {
                self.is_listing = false;
                self.metrics.listed();
                self.encoder.bookmark(revision, true, self.is_first)
            }
            Delivery::InitialEventsEnd(_) => return None,
            Delivery::Ended(EndReason::Expired) => {
                self.metrics.expired();
                Err(Status::expired("The resourceVersion for the provided watch is too old."))
            }
            Delivery::Ended(EndReason::Damaged) => Err(Status::unclassified(
                "cannot apply the selector, because a stored object is damaged or of an unknown version; \
                 a list with this selector names that object",
            )),
            Delivery::Ended(EndReason::Stopped | EndReason::StorageLost) => {
                self.is_over = true;
                return None;
            }
        };
        Some(encoded.unwrap_or_else(|status| self.error(&status)))
    }

    /// Returns the event if it needs no permit. Otherwise it becomes the unfinished one.
    fn copy_or_put_off(&mut self, event: WatchEvent) -> Option<Bytes> {
        let copy = || self.encoder.copied_event(&event).ok_or(());
        let Ok(bytes) = self.watcher.encode_once(&event, &self.format, copy) else {
            self.unfinished = Some(Box::pin(ready(Ok(event))));
            return None;
        };

        self.metrics.event(event.revision, event.received, bytes.len());
        Some(bytes)
    }

    fn event(&mut self, permit: &mut WorkPermit, event: &WatchEvent) -> Bytes {
        let encode = || self.encoder.event(permit, event, self.is_first);
        match self.watcher.encode_once(event, &self.format, encode) {
            Ok(bytes) => {
                self.metrics.event(event.revision, event.received, bytes.len());
                bytes
            }
            Err(status) => self.error(&status),
        }
    }

    /// Encodes an error event, and ends the watch.
    pub(super) fn error(&mut self, status: &Status) -> Bytes {
        self.is_over = true;
        self.encoder.error_event(status)
    }

    fn bookmark(&mut self) -> Option<Bytes> {
        let revision = self.watcher.bookmark_revision()?;
        let encoded = self.encoder.bookmark(revision, false, self.is_first);
        Some(encoded.unwrap_or_else(|status| self.error(&status)))
    }
}

impl Interrupts {
    /// Waits for the timer; `None` at the end that a signal has set.
    fn poll_next(&mut self, cx: &mut Context<'_>, is_listing: bool) -> Poll<Option<Due>> {
        if self.access.as_mut().is_some_and(|access| access.poll_ended(cx).is_ready()) {
            return Poll::Ready(Some(Due::End));
        }

        if !self.is_draining && self.draining.as_mut().poll(cx).is_ready() {
            self.is_draining = true;
            self.timer.end_at(self.open.end());
        }

        // The client of a streaming list would have to start again. The timer of its next bookmark leads here.
        let has_begun = self.handover.as_mut().is_some_and(|handover| handover.as_mut().poll(cx).is_ready());
        if has_begun && !is_listing {
            self.handover = None;
            self.is_handed_over = true;
            self.timer.end_at(Instant::now() + HANDOVER_DELAY + Sources.part_of(HANDOVER_SPREAD));
        }

        let due = ready!(self.timer.poll_next(cx));
        let ends_early = self.is_draining || self.is_handed_over;
        Poll::Ready(if ends_early && due == Due::End { None } else { Some(due) })
    }
}

/// Time between two bookmarks. It is half of a common idle timeout of proxies, and the watch history has to outlast it.
const BOOKMARK_INTERVAL: Duration = Duration::from_secs(25);
/// Time between the last bookmark and the end of the watch.
const LAST_BOOKMARK_BEFORE: Duration = Duration::from_secs(2);

/// Bookmark and timeout timer of one watch. One timer serves both, because there are thousands of watches.
///
/// The first bookmark comes after a whole interval. The later ones are due at the same times for all watches of a
/// connection, so they share a wake-up, a TLS record and a system call. That matters because an idle kubelet with seven
/// watches gets almost three times as many bookmarks as it sends heartbeats.
#[derive(Debug)]
struct WatchTimer {
    next: Pin<Box<Sleep>>,
    end: Instant,
    bookmarks: bool,
    connection_opened: Instant,
}

/// Why the timer fired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Due {
    Bookmark,
    /// The watch has timed out, or has lost its access. Every later poll returns this, too.
    End,
}

impl WatchTimer {
    /// Starts the timer of a watch that ends after `timeout`.
    fn start(timeout: Duration, bookmarks: bool, connection_opened: Instant) -> WatchTimer {
        let now = Instant::now();
        let end = now + timeout;
        let mut timer = WatchTimer { next: Box::pin(sleep_until(end)), end, bookmarks, connection_opened };
        timer.schedule_next(now, now + BOOKMARK_INTERVAL);
        timer
    }

    /// Sets an earlier end.
    fn end_at(&mut self, end: Instant) {
        self.end = self.end.min(end);
        let now = Instant::now();
        self.schedule_next(now, now + BOOKMARK_INTERVAL);
    }

    /// Waits for the next bookmark or the end.
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Due> {
        ready!(self.next.as_mut().poll(cx));

        let now = Instant::now();
        if now >= self.end {
            return Poll::Ready(Due::End);
        }

        self.schedule_next(now, self.next_shared_bookmark(now));
        Poll::Ready(Due::Bookmark)
    }

    /// The first time after `now` at which the age of the connection is a multiple of the interval.
    fn next_shared_bookmark(&self, now: Instant) -> Instant {
        let intervals = (now - self.connection_opened).as_secs() / BOOKMARK_INTERVAL.as_secs();
        self.connection_opened + Duration::from_secs((intervals + 1) * BOOKMARK_INTERVAL.as_secs())
    }

    /// Sets the timer to `bookmark`, unless the last bookmark or the end comes before that.
    fn schedule_next(&mut self, now: Instant, bookmark: Instant) {
        let next = match self.end.checked_sub(LAST_BOOKMARK_BEFORE) {
            Some(last_bookmark) if self.bookmarks && last_bookmark > now => last_bookmark.min(bookmark),
            _ => self.end,
        };
        self.next.as_mut().reset(next);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;

    /// The times at which the timer of a watch fires, in seconds since its connection was opened.
    async fn moments(start: u64, timeout: u64, bookmarks: bool) -> Vec<(u64, Due)> {
        let opened = Instant::now();
        tokio::time::sleep(Duration::from_secs(start)).await;
        let mut clock = WatchTimer::start(Duration::from_secs(timeout), bookmarks, opened);

        let mut moments = Vec::new();
        loop {
            let due = poll_fn(|cx| clock.poll_next(cx)).await;
            moments.push((opened.elapsed().as_secs(), due));
            if due == Due::End {
                assert_eq!(poll_fn(|cx| clock.poll_next(cx)).await, Due::End);
                return moments;
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn earlier_end_replaces_the_timeout() {
        let started = Instant::now();
        let mut clock = WatchTimer::start(Duration::from_secs(150), false, started);
        clock.end_at(started + Duration::from_secs(3));
        clock.end_at(started + Duration::from_secs(30));
        assert_eq!(poll_fn(|cx| clock.poll_next(cx)).await, Due::End);
        assert_eq!(started.elapsed().as_secs(), 3);
    }

    #[tokio::test(start_paused = true)]
    async fn bookmarks_are_due_at_the_interval_and_before_the_timeout() {
        let bookmark = Due::Bookmark;
        let end = Due::End;

        assert_eq!(moments(0, 70, true).await, [(25, bookmark), (50, bookmark), (68, bookmark), (70, end)]);
        assert_eq!(moments(0, 10, true).await, [(8, bookmark), (10, end)]);
        assert_eq!(moments(0, 1, true).await, [(1, end)]);
        assert_eq!(moments(0, 150, false).await, [(150, end)]);
    }

    #[tokio::test(start_paused = true)]
    async fn watches_of_a_connection_share_all_bookmarks_but_their_first_and_last() {
        let seconds = |moments: Vec<(u64, Due)>| moments.iter().map(|moment| moment.0).collect::<Vec<_>>();

        assert_eq!(seconds(moments(7, 100, true).await), [32, 50, 75, 100, 105, 107]);
        assert_eq!(seconds(moments(44, 70, true).await), [69, 75, 100, 112, 114]);
    }
}
