//! Watch bookmarks: the revision that a `BOOKMARK` event may carry. A client that resumes its watch from there misses
//! nothing.

use pintle_storage::Revision;

use super::watcher::Watcher;

impl Watcher {
    /// Revision of a watch bookmark: every matching event up to it has been delivered. Callers send bookmarks on their
    /// own timer. `None` while initial events are being delivered, before the cache has reached the start of the
    /// watch, and after its end. It never decreases, except within a revision that changed several objects: then it
    /// is the revision before.
    pub fn bookmark_revision(&self) -> Option<Revision> {
        if self.initial.is_some() || self.ended.is_some() {
            return None;
        }

        // Read before the lock is taken: then the ring buffer holds every change up to this revision.
        let synced = self.reflector.synced.get();
        let delivered = self.resource.read(|state| {
            if self.end_reason(state).is_some() {
                return None;
            }
            // The watch has started at a revision that may not exist yet.
            if synced.max(state.applied) < self.registration.after {
                return None;
            }

            let Some(position) = self.registration.state.position() else {
                // An idle watcher has delivered everything that the cache has.
                return Some(synced.max(state.applied));
            };
            let next_change = state.ring.get(position)?;
            Some(Revision::new(next_change.revision.get() - 1))
        })?;

        Some(delivered.max(self.registration.after))
    }
}
