//! Events that are encoded once for all watchers. The first watcher that reaches a change encodes it, and leaves the
//! bytes beside the change. The others take them from there without looking at the object.

use std::task::{Context, Poll};

use bytes::Bytes;
use pintle_storage::Revision;
use tokio::time::Instant;

use super::scan::{Scan, Visit};
use super::watcher::Watcher;
use crate::event::{EventFormat, WatchEvent};

/// Most changes that [`Watcher::poll_encoded`] looks at.
const CHANGES_MAX: u64 = 16;

/// An event as it is sent.
#[derive(Clone, Debug)]
pub struct EncodedEvent {
    /// The whole event.
    pub bytes: Bytes,
    /// Revision of the change.
    pub revision: Revision,
    /// When the cache received the change.
    pub received: Instant,
}

impl Watcher {
    /// Polls for the next event if another watcher has selected and encoded it already. This takes a short, bounded
    /// time. `None` means that the next item needs [`poll_next`](Self::poll_next).
    pub fn poll_encoded(
        &mut self,
        format: &EventFormat,
        context: &mut Context<'_>,
    ) -> Poll<Option<EncodedEvent>> {
        if self.ended.is_some() || self.initial.is_some() {
            return Poll::Ready(None);
        }

        let scan = self.scan(CHANGES_MAX, |ring, seq, change, mut selected| {
            if let Some(filter) = &self.filter {
                // The lock of the resource is held, so the filter must not run. Only a remembered result counts.
                let Some(filtered) = filter.known(seq) else { return Visit::Stop };
                selected = selected.and(filtered);
            }

            let Some(kind) = selected.kind() else { return Visit::Skip };
            let Some(bytes) = ring.encoded(seq, kind, format) else { return Visit::Stop };
            Visit::Take(EncodedEvent { bytes, revision: change.revision, received: change.received })
        });

        match scan {
            Scan::Found(event) => Poll::Ready(Some(event)),
            Scan::Idle => self.poll_active(context).map(|()| None),
            Scan::Continue | Scan::Ended(_) => Poll::Ready(None),
        }
    }

    /// Returns the bytes of an event that this watcher has delivered. Calls `encode` unless another watcher has.
    /// Initial events are not shared.
    ///
    /// # Errors
    /// Those of `encode`.
    pub fn encode_once<E>(
        &self,
        event: &WatchEvent,
        format: &EventFormat,
        encode: impl FnOnce() -> Result<Bytes, E>,
    ) -> Result<Bytes, E> {
        let Some(seq) = event.sequence else { return encode() };
        if let Some(bytes) = self.resource.read(|state| state.ring.encoded(seq, event.kind, format)) {
            return Ok(bytes);
        }

        // Without the lock. If two watchers encode at once, both send the bytes of the first.
        let bytes = encode()?;
        Ok(self.resource.keep_encoded(seq, event.kind, format, bytes))
    }
}
