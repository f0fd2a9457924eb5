//! Joins fragmented watch responses. A revision is passed on when it is complete, without waiting for the last
//! fragment.

use super::event_queue::event_bytes;
use crate::{Event, Revision};

/// Events of a revision that may continue in the next fragment.
#[derive(Debug, Default)]
pub(super) struct Fragments {
    incomplete: Vec<Event>,
    bytes: usize,
}

impl Fragments {
    /// Adds events; `more` means that another fragment follows. Returns the events of complete revisions.
    pub(super) fn join(&mut self, received: Vec<Event>, more: bool) -> Vec<Event> {
        let mut events = std::mem::take(&mut self.incomplete);
        if events.is_empty() {
            events = received;
        } else {
            events.extend(received);
        }

        if more {
            let last_revision = events.last().map_or(Revision::ZERO, Event::revision);
            let complete_count = events.partition_point(|event| event.revision() < last_revision);
            self.incomplete = events.split_off(complete_count);
        }

        self.bytes = self.incomplete.iter().map(event_bytes).sum();
        events
    }

    /// Whether a fragment is missing. Progress notifications are ignored until it arrives.
    pub(super) fn is_incomplete(&self) -> bool {
        !self.incomplete.is_empty()
    }

    /// Size of the incomplete revision in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn events(revisions: &[u64]) -> Vec<Event> {
        let delete = |revision: &u64| Event::Delete {
            key: "/a".into(),
            revision: Revision::new(*revision),
            prev: None,
        };
        revisions.iter().map(delete).collect()
    }

    #[test]
    fn complete_revisions_are_passed_on() {
        let mut fragments = Fragments::default();
        assert_eq!(fragments.join(events(&[1, 2, 2]), true), events(&[1]));
        assert!(fragments.is_incomplete() && fragments.bytes() > 0);
        assert_eq!(fragments.join(events(&[2]), true), events(&[]));
        assert_eq!(fragments.join(events(&[2, 3, 4]), true), events(&[2, 2, 2, 2, 3]));
        assert_eq!(fragments.join(events(&[4, 5]), false), events(&[4, 4, 5]));
        assert!(!fragments.is_incomplete());
        assert_eq!((fragments.bytes(), fragments.join(events(&[6]), false)), (0, events(&[6])));
    }
}
