//! Large encoded events that responses may still hold. A stalled client keeps its event long after the ring buffer
//! has dropped it, and is not charged for a shared one. So later watchers must get the same bytes, not a copy each.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use bytes::Bytes;

use super::ring::Seq;
use crate::event::{EventFormat, EventKind};

/// Size from which an event takes more memory than the rest of its watch.
const LARGE_BYTES: usize = 16 << 10;

/// The large events of one resource, by the numbers of their changes. It keeps none of them alive.
#[derive(Debug, Default)]
pub(super) struct LargeEvents(BTreeMap<Seq, Vec<LargeEvent>>);

#[derive(Debug)]
struct LargeEvent {
    kind: EventKind,
    format: EventFormat,
    bytes: Weak<Bytes>,
}

/// Keeps an event findable while a response holds it.
struct Holder(Arc<Bytes>);

impl AsRef<[u8]> for Holder {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl LargeEvents {
    /// Returns the same data. If it is large, [`get`](Self::get) finds it until the last clone is dropped.
    pub(super) fn track(&mut self, seq: Seq, kind: EventKind, format: &EventFormat, bytes: Bytes) -> Bytes {
        if bytes.len() < LARGE_BYTES {
            return bytes;
        }

        let bytes = Arc::new(bytes);
        let events = self.0.entry(seq).or_default();
        events.retain(|event| event.bytes.strong_count() > 0);
        events.reserve_exact(1);
        events.push(LargeEvent { kind, format: format.clone(), bytes: Arc::downgrade(&bytes) });

        Bytes::from_owner(Holder(bytes))
    }

    /// An event of the change with this number, if something still holds it.
    pub(super) fn get(&self, seq: Seq, kind: EventKind, format: &EventFormat) -> Option<Bytes> {
        let event = self.0.get(&seq)?.iter().find(|event| event.kind == kind && event.format == *format)?;
        Some(Bytes::from_owner(Holder(event.bytes.upgrade()?)))
    }

    /// Forgets the events of a change that was dropped.
    pub(super) fn remove(&mut self, seq: Seq) {
        self.0.remove(&seq);
    }
}
