//! The events of a watch whose objects a webhook converts. The watch reads ahead what it can get without waiting for a
//! change: its initial events, or the changes by which it is behind. Those are converted together, as for a list.

use super::selection_predicate::SelectionPredicate;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use pintle_flowcontrol::cpu::check_slice;
use pintle_meta::Status;
use pintle_resources::cache_status;
use pintle_watchcache::{
    ConversionQueue, Converter, Delivery, Entry, Error as CacheError, EventKind, Filter, WatchEvent, Watcher,
};
use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::task::coop::consume_budget;

/// Converts and selects the events of one watcher.
pub(super) struct WatchConversion {
    converter: Arc<dyn Converter>,
    /// Selectors that the watcher can't apply, because they need the converted objects.
    selection: Option<Arc<SelectionPredicate>>,
    state: State,
    /// What the watcher has delivered after the last event of the batch.
    after_batch: Option<Delivery>,
}

enum State {
    /// It holds no event.
    Empty,
    /// It has some initial events, and the watcher has yielded.
    Collecting(Batch),
    Sending(BoxStream<'static, Result<WatchEvent, Status>>),
}

/// Events, and their objects in the same order.
struct Batch {
    events: VecDeque<WatchEvent>,
    objects: ConversionQueue,
    selection: Option<Arc<SelectionPredicate>>,
}

impl WatchConversion {
    pub(super) fn new(
        converter: Arc<dyn Converter>,
        selection: Option<SelectionPredicate>,
    ) -> WatchConversion {
        WatchConversion {
            converter,
            selection: selection.map(Arc::new),
            state: State::Empty,
            after_batch: None,
        }
    }

    pub(super) fn selects(&self) -> bool {
        self.selection.is_some()
    }

    /// Whether the watcher is ahead of the client. Nothing else may be sent then: a bookmark would be newer than these
    /// events.
    pub(super) fn holds_events(&self) -> bool {
        !matches!(self.state, State::Empty) || self.after_batch.is_some()
    }

    /// Like [`Watcher::poll_next`], with converted objects. Returns `None` after each batch, so that a watch that is
    /// always behind still gets its bookmarks and its timeout.
    ///
    /// # Errors
    /// 500 if the webhook fails, and 429 if the wait for memory is over.
    pub(super) fn poll_next(
        &mut self,
        watcher: &mut Watcher,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Option<Delivery>, Status>> {
        loop {
            if let State::Sending(events) = &mut self.state {
                if let Some(event) = ready!(events.poll_next_unpin(cx)) {
                    return Poll::Ready(Ok(Some(Delivery::Event(event?))));
                }
                self.state = State::Empty;
                return Poll::Ready(Ok(self.after_batch.take()));
            }
            ready!(self.poll_batch(watcher, cx));
        }
    }

    /// Collects a batch, and begins to send it.
    fn poll_batch(&mut self, watcher: &mut Watcher, cx: &mut Context<'_>) -> Poll<()> {
        let mut batch = match std::mem::replace(&mut self.state, State::Empty) {
            State::Collecting(batch) => batch,
            State::Empty | State::Sending(_) => Batch {
                events: VecDeque::new(),
                objects: ConversionQueue::new(Arc::clone(&self.converter)),
                selection: self.selection.clone(),
            },
        };

        while !batch.objects.is_full() && self.after_batch.is_none() {
            match watcher.poll_next(cx) {
                Poll::Ready(Delivery::Event(event)) => batch.push(event),
                Poll::Ready(other) => self.after_batch = Some(other),
                Poll::Pending if batch.events.is_empty() => return Poll::Pending,
                Poll::Pending if watcher.has_initial_events() => {
                    self.state = State::Collecting(batch);
                    return Poll::Pending;
                }
                Poll::Pending => break,
            }
        }

        let events = stream::try_unfold(batch, |mut batch| async move {
            Ok(batch.next().await?.map(|event| (event, batch)))
        });
        self.state = State::Sending(events.boxed());
        Poll::Ready(())
    }
}

impl Batch {
    fn push(&mut self, mut event: WatchEvent) {
        // Only selectors need the object before a change.
        if self.selection.is_none() || event.kind != EventKind::Modified {
            event.previous = None;
        }

        for entry in event.previous.iter().chain([&event.entry]) {
            self.objects.push(Arc::clone(entry));
        }
        self.events.push_back(event);
    }

    /// The next event that the selectors let through. An object that enters the selection is added, and one that leaves
    /// it is deleted.
    ///
    /// Upstream: cacher.cacheWatcher.convertToWatchEvent
    async fn next(&mut self) -> Result<Option<WatchEvent>, Status> {
        while let Some(event) = self.events.pop_front() {
            check_slice();
            consume_budget().await;

            let previous = if event.previous.is_some() { self.next_selected().await? } else { None };
            let entry = self.next_selected().await?;
            let (kind, entry) = match (previous, entry) {
                (None, None) => continue,
                (Some(previous), None) => (EventKind::Deleted, previous),
                (None, Some(entry)) if event.previous.is_some() => (EventKind::Added, entry),
                (_, Some(entry)) => (event.kind, entry),
            };
            return Ok(Some(WatchEvent { kind, entry, ..event }));
        }
        Ok(None)
    }

    /// The next object, converted; `None` if the selectors don't match it.
    async fn next_selected(&mut self) -> Result<Option<Arc<Entry>>, Status> {
        let converted = self.objects.pop().await?.expect("each event has added its objects");
        let Some(selection) = &self.selection else { return Ok(Some(converted)) };

        // The client gets the error of an object that cannot be decrypted.
        let damaged = |_| cache_status(CacheError::damaged(&converted));
        let is_selected = converted.value().is_err() || selection.matches(&converted).map_err(damaged)?;
        if is_selected { Ok(Some(converted)) } else { Ok(None) }
    }
}
