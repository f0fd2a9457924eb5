//! Informer: passes the objects of one resource to an event handler in this process, and then their changes. Handlers
//! read objects from the [`ResourceView`], which is the lister.
//!
//! Upstream: cache.SharedIndexInformer

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use pintle_storage::Revision;

use crate::error::Error;
use crate::event::{Delivery, EndReason, EventKind, WatchEvent};
use crate::freshness::Freshness;
use crate::read::{CachedView, ResourceView};
use crate::watch::{Start, WatchRequest, Watcher};

/// Delay between the end of a watch and the next list.
const RELIST_DELAY: Duration = Duration::from_millis(100);

/// Why an informer has to list again.
#[derive(Debug, thiserror::Error)]
pub enum InformerError {
    /// Its watch has ended.
    #[error("watch ended: {0:?}")]
    Ended(EndReason),
    /// The watch cache is not ready, or is behind.
    #[error(transparent)]
    Cache(#[from] Error),
}

/// The changes of a resource after a list of it.
#[derive(Debug)]
pub struct Informer {
    view: ResourceView,
    watcher: Watcher,
    revision: Revision,
}

impl Informer {
    /// Passes all objects to `handler`, then [`Delivery::InitialEventsEnd`], then their changes. Never returns.
    ///
    /// If changes were lost, it begins again, and passes the deletions of the objects that are gone before the end of
    /// that list. So `handler` never gets [`Delivery::Ended`]. For that it keeps all objects, so they must be cached.
    pub async fn run(view: &CachedView, mut handler: impl FnMut(&Delivery)) {
        let mut known = BTreeMap::new();
        // Objects that `handler` knows from before the current list, and that the list has not contained so far.
        let mut missing = BTreeMap::new();

        let mut track = |delivery: &Delivery| {
            match delivery {
                Delivery::Event(event) if event.kind == EventKind::Deleted => {
                    known.remove(event.entry.key());
                }
                Delivery::Event(event) => {
                    missing.remove(event.entry.key());
                    known.insert(Arc::clone(event.entry.shared_key()), Arc::clone(&event.entry));
                }
                &Delivery::InitialEventsEnd(revision) => {
                    for entry in std::mem::take(&mut missing).into_values() {
                        let event = WatchEvent {
                            kind: EventKind::Deleted,
                            revision,
                            entry,
                            previous: None,
                            received: None,
                            sequence: None,
                        };
                        handler(&Delivery::Event(event));
                    }
                }
                Delivery::Ended(_) => {
                    // Each object counts as deleted unless the next list contains it.
                    missing.append(&mut known);
                    return;
                }
            }
            handler(delivery);
        };

        loop {
            Informer::run_once(view, || true, &mut track).await;
        }
    }

    /// One list and its changes, without a record of the objects. Ends with [`Delivery::Ended`] and a short delay when
    /// changes were lost, or the resource is not served any more.
    pub async fn run_once(
        view: &ResourceView,
        is_served: impl Fn() -> bool,
        mut handler: impl FnMut(&Delivery),
    ) {
        let Err(error) = Informer::list_and_watch(view, is_served, |delivery| handler(&delivery)).await;
        let reason = match error {
            InformerError::Ended(reason) => reason,
            InformerError::Cache(_) => EndReason::Expired,
        };
        handler(&Delivery::Ended(reason));

        tokio::time::sleep(RELIST_DELAY).await;
    }

    async fn list_and_watch(
        view: &ResourceView,
        is_served: impl Fn() -> bool,
        mut handler: impl FnMut(Delivery),
    ) -> Result<Infallible, InformerError> {
        let mut informer = Informer::list(view, |event| handler(Delivery::Event(event))).await?;
        handler(Delivery::InitialEventsEnd(informer.revision));

        // Checked after each watch has begun: if the resource is served then, its removal will end that watch.
        while is_served() {
            loop {
                match informer.next().await {
                    Ok(event) => handler(Delivery::Event(event)),
                    // A change of a CRD stops its watches, and so does its removal.
                    Err(InformerError::Ended(EndReason::Stopped)) => break,
                    Err(error) => return Err(error),
                }
            }

            tokio::task::yield_now().await;
            informer.watcher = view.watch(WatchRequest::new(Start::After(informer.revision))).await?;
        }

        // The deletions of its objects are all that is left.
        informer.sync(Revision::ZERO, |event| handler(Delivery::Event(event))).await?;
        Err(InformerError::Ended(EndReason::Expired))
    }

    /// Passes all objects to `handler`, for a caller that fetches their changes itself.
    ///
    /// # Errors
    /// Those of [`ResourceView::watch`], and the end of the watch. Then the list is incomplete.
    pub async fn list(
        view: &ResourceView,
        mut handler: impl FnMut(WatchEvent),
    ) -> Result<Informer, InformerError> {
        let mut watcher = view.watch(WatchRequest::new(Start::InitialThenLive(Freshness::Any))).await?;
        loop {
            match watcher.next().await {
                Delivery::Event(event) => handler(event),
                Delivery::InitialEventsEnd(revision) => {
                    return Ok(Informer { view: view.clone(), watcher, revision });
                }
                Delivery::Ended(reason) => return Err(InformerError::Ended(reason)),
            }
        }
    }

    /// Revision of the last change, or of the list.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Waits for the next change. Safe to cancel.
    ///
    /// # Errors
    /// The end of the watch.
    pub async fn next(&mut self) -> Result<WatchEvent, InformerError> {
        let delivery = self.watcher.next().await;
        self.advance(delivery)
    }

    /// Passes all changes up to `revision` to `handler`, and the later ones that the watch cache has.
    ///
    /// # Errors
    /// Those of [`ResourceView::wait_for_revision`], and the end of the watch.
    pub async fn sync(
        &mut self,
        revision: Revision,
        mut handler: impl FnMut(WatchEvent),
    ) -> Result<(), InformerError> {
        self.view.wait_for_revision(revision).await?;
        while let Some(delivery) = self.watcher.try_next() {
            handler(self.advance(delivery)?);
        }
        Ok(())
    }

    fn advance(&mut self, delivery: Delivery) -> Result<WatchEvent, InformerError> {
        match delivery {
            Delivery::Event(event) => {
                self.revision = event.revision;
                Ok(event)
            }
            Delivery::InitialEventsEnd(_) => unreachable!("a watch has one list, which `list` has read"),
            Delivery::Ended(reason) => Err(InformerError::Ended(reason)),
        }
    }
}
