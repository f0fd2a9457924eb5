//! Scan of the ring buffer: moves a watcher to its next change.

use std::sync::Arc;

use super::watcher::Watcher;
use crate::event::EndReason;
use crate::resource::{Change, Registration, Ring, Selected, Seq, State};

/// Result of a scan.
pub(super) enum Scan<T> {
    Found(T),
    /// Nothing yet, but there are more changes to look at.
    Continue,
    /// Nothing. The watcher is woken by the next change of its group.
    Idle,
    Ended(EndReason),
}

/// What to do with a change in scope.
pub(super) enum Visit<T> {
    /// Move past it, and end the scan.
    Take(T),
    /// Move past it.
    Skip,
    /// End the scan before it.
    Stop,
}

impl Watcher {
    /// Passes the changes in scope to `visit`, with the lock held, and looks at `limit` changes at most. With the last
    /// one the watcher becomes idle, so that the watch cannot expire while its client is busy.
    pub(super) fn scan<T>(
        &self,
        limit: u64,
        mut visit: impl FnMut(&Ring, Seq, &Arc<Change>, Selected) -> Visit<T>,
    ) -> Scan<T> {
        let Registration { group, state: watcher, after } = &self.registration;
        // No lock is needed: only the publisher gives an idle watcher a position, and only the watcher changes it.
        let Some(position) = watcher.position() else { return Scan::Idle };

        self.resource.read(|state| {
            if let Some(reason) = self.abort_reason(state, position) {
                return Scan::Ended(reason);
            }

            // Changes that were dropped meanwhile were out of scope.
            let position = position.max(state.ring.first());
            let end = group.end().min(state.ring.next());
            if group.is_closed() && position >= end {
                return Scan::Ended(EndReason::Stopped);
            }

            for seq in position..end.min(position + limit) {
                let change =
                    state.ring.get(seq).expect("the ring buffer holds changes that it has not dropped");
                let selected = self.scope.select(change, self.field, &group.fields);
                // A watch that starts at a future revision skips the changes up to it.
                if change.revision <= *after || selected.kind().is_none() {
                    continue;
                }

                match visit(&state.ring, seq, change, selected) {
                    Visit::Skip => {}
                    Visit::Take(found) => {
                        self.advance_to(seq + 1, end);
                        return Scan::Found(found);
                    }
                    Visit::Stop => {
                        self.advance_to(seq, end);
                        return Scan::Continue;
                    }
                }
            }

            let is_active = self.advance_to(position + limit, end);
            if is_active { Scan::Continue } else { Scan::Idle }
        })
    }

    /// Moves on to `position`, or becomes idle if there is no change from there on. Returns whether the watcher is
    /// active. In a closed group it stays so, because nobody would wake it.
    fn advance_to(&self, position: Seq, end: Seq) -> bool {
        let Registration { group, state, .. } = &self.registration;
        let is_active = position < end || group.is_closed();
        if is_active {
            state.set_position(Some(position.min(end)));
        } else {
            group.set_idle(state);
        }
        is_active
    }

    /// Why the watcher can't deliver the changes from `position` on.
    pub(super) fn abort_reason(&self, state: &State, position: Seq) -> Option<EndReason> {
        let group = &self.registration.group;
        // The watchers of a closed group deliver their remaining changes, although their epoch has ended.
        if let Some(reason) = self.end_reason(state)
            && !group.is_closed()
        {
            return Some(reason);
        }

        // No change from the end of the group on concerns the watcher, so dropping those does not expire it.
        let was_passed = position < group.end().min(state.ring.first());
        let has_missed = was_passed && position < self.scope.horizon(&state.ring).first;
        if has_missed { Some(EndReason::Expired) } else { None }
    }

    pub(super) fn end_reason(&self, state: &State) -> Option<EndReason> {
        if state.epoch == self.registration.group.epoch { None } else { Some(state.end_reason) }
    }
}
