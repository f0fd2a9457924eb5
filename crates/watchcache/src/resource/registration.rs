//! Registration of watchers with their resource.

use std::sync::Arc;

use pintle_storage::Revision;

use super::group_key::GroupKey;
use super::resource_cache::ResourceCache;
use super::ring::{Horizon, Ring};
use super::watcher_index::WatcherGroup;
use super::watcher_state::WatcherState;
use crate::entry::IndexedField;

/// Registration of a watcher.
#[derive(Debug)]
pub(crate) struct Registration {
    pub(crate) group: Arc<WatcherGroup>,
    pub(crate) state: Arc<WatcherState>,
    /// Changes up to this revision are not delivered.
    pub(crate) after: Revision,
}

impl ResourceCache {
    /// Registers a watcher that has seen every change up to `after`, or up to now.
    ///
    /// # Errors
    /// The lowest revision after which a watch can start, if `horizon` is after the requested one.
    pub(crate) fn add_watcher(
        &self,
        key: impl FnOnce(&[IndexedField]) -> GroupKey,
        horizon: impl FnOnce(&Ring) -> Horizon,
        after: Option<Revision>,
    ) -> Result<Registration, Revision> {
        let watcher = Arc::new(WatcherState::new());
        // Under one lock, so that no change is published between finding the position and joining the group.
        self.update(|state, _| {
            let after = after.unwrap_or(state.applied);
            if after < horizon(&state.ring).floor {
                return Err(state.ring.floor());
            }

            let position = state.ring.first_after(after);
            let next = state.ring.next();
            let fields = state.map.fields();
            let group = state.watchers.add(key(fields), next, state.epoch, fields);

            if position == next {
                group.set_idle(&watcher);
            } else {
                watcher.set_position(Some(position));
            }
            Ok(Registration { group, state: watcher, after })
        })
    }

    pub(crate) fn remove_watcher(&self, registration: &Registration) {
        self.update(|state, _| {
            // The groups of earlier epochs were removed with all their watchers.
            if state.epoch == registration.group.epoch {
                state.watchers.remove(&registration.group, &registration.state);
            }
        });
    }
}
