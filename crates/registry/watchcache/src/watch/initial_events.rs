//! Initial events of a watch (`sendInitialEvents`): the existing objects, read as the client takes them.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use pintle_storage::Revision;

use super::request::WatchScope;
use crate::entry::{Entry, IndexedField, Unreadable};
use crate::error::{Error, Result};
use crate::event::{Delivery, EndReason, EventKind, WatchEvent};
use crate::filter::{Filter, LabelHint};

/// Initial events of a watch.
pub(crate) struct InitialEvents {
    revision: Revision,
    /// Number of events so far.
    pub(super) delivered: u64,
    objects: BoxStream<'static, Result<Arc<Entry>>>,
}

impl InitialEvents {
    pub(crate) fn new(revision: Revision, objects: BoxStream<'static, Result<Arc<Entry>>>) -> InitialEvents {
        InitialEvents { revision, delivered: 0, objects }
    }

    /// The next object, or the end of the initial events.
    pub(super) fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Delivery> {
        Poll::Ready(match ready!(self.objects.poll_next_unpin(context)) {
            Some(Ok(entry)) => {
                self.delivered += 1;
                let revision = entry.mod_revision();
                Delivery::Event(WatchEvent {
                    kind: EventKind::Added,
                    revision,
                    entry,
                    previous: None,
                    received: None,
                    sequence: None,
                })
            }
            None => Delivery::InitialEventsEnd(self.revision),
            Some(Err(Error::Expired { .. })) => Delivery::Ended(EndReason::Expired),
            Some(Err(Error::Damaged(_))) => Delivery::Ended(EndReason::Damaged),
            Some(Err(error)) => {
                tracing::debug!(%error, "watch ended: its initial events could not be read from storage");
                Delivery::Ended(EndReason::StorageLost)
            }
        })
    }
}

/// Selects initial events like later ones.
pub(crate) struct InitialEventsFilter {
    pub(crate) scope: WatchScope,
    pub(crate) filter: Option<Arc<dyn Filter>>,
    pub(crate) fields: Arc<[IndexedField]>,
}

impl Filter for InitialEventsFilter {
    fn matches(&self, entry: &Entry) -> std::result::Result<bool, Unreadable> {
        if !self.scope.matches_key(entry) {
            return Ok(false);
        }
        if let Some((field, value)) = self.scope.field_of(&self.fields)
            && self.fields[field].value(entry)? != *value
        {
            return Ok(false);
        }

        self.filter.as_deref().map_or(Ok(true), |filter| filter.matches(entry))
    }

    fn allows_field(&self, name: &str, value: &str) -> bool {
        self.filter.as_ref().is_none_or(|filter| filter.allows_field(name, value))
    }

    fn label_hint(&self) -> Option<LabelHint> {
        self.filter.as_ref()?.label_hint()
    }
}
