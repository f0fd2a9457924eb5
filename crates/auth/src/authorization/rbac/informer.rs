//! Keeps the index of roles and bindings up to date.
//!
//! All changes up to a revision are applied together. Otherwise a user who was removed from a binding could get rules that
//! its role gained later.

use super::index::Index;
use super::{Rbac, Shared};
use pintle_storage::Revision;
use pintle_watchcache::{
    Delivery, EndReason, Error as CacheError, EventKind, Freshness, Start, WatchEvent, WatchRequest, Watcher,
};
use std::convert::Infallible;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

/// Wait after a failure of a watch.
const RETRY: Duration = Duration::from_millis(200);

/// Why the watches have to start again.
#[derive(Debug, thiserror::Error)]
enum WatchError {
    #[error("watch ended: {0:?}")]
    Ended(EndReason),
    #[error(transparent)]
    Cache(#[from] CacheError),
}

/// Watches of the four resources, and the index made of their events.
struct Informer<'a> {
    shared: &'a Shared,
    watchers: Vec<Watcher>,
    /// Events that are newer than the index, with the position of their resource.
    pending: Vec<(usize, WatchEvent)>,
    index: Index,
}

impl Rbac {
    /// Watches the changes of roles and bindings until it is dropped. While a watch is lost, the last index
    /// stays.
    pub async fn run_informer(&self) {
        loop {
            let error = match Informer::start(&self.0).await {
                Ok(informer) => informer.run().await,
                Err(error) => error,
            };
            tracing::debug!(reason = %error, "watch of roles and role bindings ended; starting it again");
            tokio::time::sleep(RETRY).await;
        }
    }
}

impl<'a> Informer<'a> {
    /// Reads all roles and bindings.
    async fn start(shared: &'a Shared) -> Result<Informer<'a>, WatchError> {
        let mut informer =
            Informer { shared, watchers: Vec::new(), pending: Vec::new(), index: Index::default() };
        let mut newest = Revision::default();
        for (at, resource) in shared.resources.iter().enumerate() {
            let request = WatchRequest::new(Start::InitialThenLive(Freshness::Any));
            let mut watcher = resource.view().watch(request).await?;
            loop {
                match watcher.next().await {
                    Delivery::Event(event) => informer.apply(at, &event),
                    Delivery::InitialEventsEnd(revision) => {
                        newest = newest.max(revision);
                        break;
                    }
                    Delivery::Ended(reason) => return Err(WatchError::Ended(reason)),
                }
            }
            informer.watchers.push(watcher);
        }
        informer.advance(newest).await?;
        Ok(informer)
    }

    async fn run(mut self) -> WatchError {
        let Err(error) = self.advance_forever().await;
        error
    }

    async fn advance_forever(&mut self) -> Result<Infallible, WatchError> {
        loop {
            // Events that arrived during the last advance are newer than the index.
            let known = self.pending.iter().map(|(_, event)| event.revision).max().unwrap_or_default();
            let newest = known.max(*self.shared.wanted.borrow()).max(self.index.revision);
            if newest > self.index.revision || !self.pending.is_empty() {
                self.advance(newest).await?;
                continue;
            }
            let shared = self.shared;
            tokio::select! {
                changed = self.next() => changed?,
                () = shared.wake.notified() => {}
            }
        }
    }

    /// Waits for the next event, and keeps it.
    async fn next(&mut self) -> Result<(), WatchError> {
        let (at, delivery) = poll_fn(|context| {
            let polled = self.watchers.iter_mut().enumerate().find_map(|(at, watcher)| {
                match watcher.poll_next(context) {
                    Poll::Ready(delivery) => Some((at, delivery)),
                    Poll::Pending => None,
                }
            });
            polled.map_or(Poll::Pending, Poll::Ready)
        })
        .await;
        self.keep(at, delivery)
    }

    fn keep(&mut self, at: usize, delivery: Delivery) -> Result<(), WatchError> {
        match delivery {
            Delivery::Event(event) => self.pending.push((at, event)),
            Delivery::InitialEventsEnd(_) => {}
            Delivery::Ended(reason) => return Err(WatchError::Ended(reason)),
        }
        Ok(())
    }

    /// Applies all changes up to `newest`, and publishes the index.
    async fn advance(&mut self, newest: Revision) -> Result<(), WatchError> {
        let view = self.shared.resources[0].view();
        view.get(view.prefix(), Freshness::NotOlderThan(newest)).await?;
        for at in 0..self.watchers.len() {
            while let Some(delivery) = self.watchers[at].try_next() {
                self.keep(at, delivery)?;
            }
        }
        let (reached, later) =
            std::mem::take(&mut self.pending).into_iter().partition(|(_, event)| event.revision <= newest);
        self.pending = later;
        for (at, event) in &reached {
            self.apply(*at, event);
        }
        self.index.revision = newest;
        self.shared.index.send_replace(Some(Arc::new(self.index.clone())));
        Ok(())
    }

    fn apply(&mut self, at: usize, event: &WatchEvent) {
        let (entry, is_role, resource) = (&event.entry, at < 2, &self.shared.resources[at]);
        let (namespace, name) = (entry.namespace(), entry.name());
        let object = match event.kind {
            EventKind::Deleted => None,
            EventKind::Added | EventKind::Modified => match resource.decode(entry) {
                Ok(object) => Some(object),
                Err(error) => {
                    let resource = &resource.resource().names.plural;
                    tracing::error!(%resource, namespace, name, %error, "stored object is invalid; it grants nothing");
                    None
                }
            },
        };
        if is_role {
            self.index.set_role(namespace, name, object.as_ref());
        } else {
            self.index.set_binding(namespace, name, object.as_ref());
        }
    }
}
