//! Selection among objects that a webhook converts. Selectors see labels and fields as they are in the
//! version of the request, so the objects are converted first.

use super::selection_predicate::SelectionPredicate;
use crate::request::respond::ResponseEncoder;
use crate::server::Server;
use futures_util::future::BoxFuture;
use pintle_meta::Status;
use pintle_resources::{Conversions, ResourceEndpoint, cache_status};
use pintle_watchcache::{Converter, Entry, Error as CacheError, EventKind, Filter, WatchEvent};
use std::sync::Arc;

/// Converts entries to the version of a request, and selects among them.
#[derive(Clone)]
pub(super) struct ConvertingSelection {
    conversions: Conversions,
    endpoint: ResourceEndpoint,
    selection: SelectionPredicate,
    /// Whether neither the selectors nor the client read more than metadata.
    is_metadata_only: bool,
}

impl ConvertingSelection {
    /// `None` if the selectors can be applied to stored objects.
    pub(super) fn new(
        server: &Server,
        endpoint: &ResourceEndpoint,
        selection: &SelectionPredicate,
    ) -> Option<Arc<ConvertingSelection>> {
        if endpoint.resource.strategy.conversion_webhook().is_none() || selection.reads_only_keys() {
            return None;
        }

        Some(Arc::new(ConvertingSelection {
            conversions: server.apis.conversions.clone(),
            endpoint: endpoint.clone(),
            selection: selection.clone(),
            is_metadata_only: false,
        }))
    }

    /// The selection for a read that `encoder` responds to. A delete must not use this: while the webhook is down, it
    /// may select by the labels of another version.
    pub(super) fn for_read(mut self: Arc<Self>, encoder: &ResponseEncoder) -> Arc<ConvertingSelection> {
        let is_metadata_only = encoder.is_metadata_only() && self.selection.reads_only_metadata();
        let selection = Arc::make_mut(&mut self);
        selection.is_metadata_only = is_metadata_only;
        selection.conversions = encoder.conversions();
        self
    }

    /// One converted entry for each stored one.
    async fn converted(&self, stored: Vec<Arc<Entry>>) -> Result<Vec<Arc<Entry>>, Status> {
        let ConvertingSelection { conversions, endpoint, .. } = self;
        if self.is_metadata_only {
            return conversions.metadata(&endpoint.resource, endpoint.version(), stored).await;
        }
        conversions.entries(&endpoint.resource, endpoint.version(), stored).await
    }

    /// What an event of a watch without selectors is for one with them, with the converted object. An object
    /// that enters the selection is added, and one that leaves it is deleted.
    ///
    /// Upstream: cacher.cacheWatcher.convertToWatchEvent
    ///
    /// # Errors
    /// 500 if the webhook fails.
    pub(super) async fn event(&self, event: WatchEvent) -> Result<Option<WatchEvent>, Status> {
        let (before, after) = match event.kind {
            EventKind::Added => (None, Some(&event.entry)),
            EventKind::Modified => (event.previous.as_ref(), Some(&event.entry)),
            EventKind::Deleted => (Some(&event.entry), None),
        };
        let before = self.selected(before).await?;
        let after = self.selected(after).await?;

        let (kind, entry) = match (before, after) {
            (None, None) => return Ok(None),
            (None, Some(after)) => (EventKind::Added, after),
            (Some(_), Some(after)) => (EventKind::Modified, after),
            (Some(before), None) => (EventKind::Deleted, before),
        };
        Ok(Some(WatchEvent { kind, entry, ..event }))
    }

    /// The converted entry, if the selectors match it.
    async fn selected(&self, stored: Option<&Arc<Entry>>) -> Result<Option<Arc<Entry>>, Status> {
        let Some(stored) = stored else { return Ok(None) };
        let converted = self.converted(vec![Arc::clone(stored)]).await?.remove(0);

        // The client gets the error of an object that cannot be decrypted.
        let damaged = |_| cache_status(CacheError::damaged(stored));
        let is_selected = stored.value().is_err() || self.selection.matches(&converted).map_err(damaged)?;
        if is_selected { Ok(Some(converted)) } else { Ok(None) }
    }
}

impl Converter for ConvertingSelection {
    fn convert(&self, entries: Vec<Arc<Entry>>) -> BoxFuture<'_, Result<Vec<Arc<Entry>>, CacheError>> {
        Box::pin(async move {
            let converted = self.converted(entries).await;
            converted.map_err(|status| CacheError::Conversion(status.message.into()))
        })
    }
}
