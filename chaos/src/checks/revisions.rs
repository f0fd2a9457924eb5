//! The history of the storage, from the events of a complete watch of all keys.

use super::FinalState;
use crate::observations::{Keys, WatchEvent, Watched};
use std::collections::BTreeMap;
use std::ops::RangeBounds;

/// The events of each revision, with the versions that they have replaced. The first revision has none.
#[derive(Debug, Default)]
pub struct Revisions(BTreeMap<u64, Vec<WatchEvent>>);

impl Revisions {
    /// Replays the events of the watch: there are no gaps, and each event matches the previous state.
    pub(super) fn replay(
        complete: &Watched,
        first: u64,
        end: &FinalState,
        violations: &mut Vec<String>,
    ) -> Revisions {
        let mut revisions: BTreeMap<u64, Vec<WatchEvent>> = BTreeMap::from([(first, Vec::new())]);
        let mut keys = Keys::new();
        let mut last = first;

        for (_, event) in &complete.events {
            let revision = event.revision;
            if revision != last && revision != last + 1 {
                violations.push(format!("the complete watch delivered revision {revision} after {last}"));
            }
            last = revision;

            let events = revisions.entry(revision).or_default();
            let before = keys.get(&event.key);
            let follows = match (&event.version, before) {
                (Some(now), Some(before)) => {
                    now.created == before.created
                        && now.version == before.version + 1
                        && now.modified == revision
                }
                (Some(now), None) => now.created == revision && now.version == 1 && now.modified == revision,
                (None, before) => before.is_some(),
            };
            let is_duplicate = events.iter().any(|other| other.key == event.key);
            if !follows || is_duplicate {
                violations.push(format!("{event:?} does not match the previous version {before:?}"));
            }

            events.push(WatchEvent { prev: before.cloned(), ..event.clone() });
            apply(event, &mut keys);
        }

        if last != end.revision {
            violations
                .push(format!("the complete watch ends at {last}, but the storage is at {}", end.revision));
        }
        if keys != end.keys {
            violations
                .push(format!("the complete watch ends with {keys:?}, but the storage has {:?}", end.keys));
        }
        Revisions(revisions)
    }

    /// The state after a revision; `None` if that is not part of the history.
    pub fn keys_at(&self, revision: u64) -> Option<Keys> {
        let mut keys = Keys::new();
        self.events(..=revision).for_each(|event| apply(event, &mut keys));
        self.contains(revision).then_some(keys)
    }

    pub(super) fn contains(&self, revision: u64) -> bool {
        self.0.contains_key(&revision)
    }

    pub(super) fn events_at(&self, revision: u64) -> &[WatchEvent] {
        self.0.get(&revision).map(Vec::as_slice).unwrap_or_default()
    }

    /// The events of some revisions, in order. The range must not be reversed.
    pub(super) fn events(&self, revisions: impl RangeBounds<u64>) -> impl Iterator<Item = &WatchEvent> {
        self.0.range(revisions).flat_map(|(_, events)| events)
    }
}

/// Changes the state as the event says.
pub(super) fn apply(event: &WatchEvent, keys: &mut Keys) {
    match &event.version {
        Some(version) => keys.insert(event.key.clone(), version.clone()),
        None => keys.remove(&event.key),
    };
}
