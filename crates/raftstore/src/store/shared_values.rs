//! Frees the values in the index that no reader shares: those that the watch cache does not keep, or keeps in
//! another form, such as encrypted Secrets. From then on they are read from the state database.

use super::Store;
use super::shared::Shared;
use bytes::Bytes;
use std::time::Duration;

/// Interval between two releases. After a start, it is the time that a watch cache has to take the values.
pub(super) const RELEASE_INTERVAL: Duration = Duration::from_secs(60);
/// Keys visited per step, while the state is locked.
const RELEASE_STEP: usize = 256;

impl Store {
    /// Frees the values in memory that no reader shares, as the store does by itself once a minute. Blocks.
    pub fn release_values(&self) {
        release_values(&self.shared);
    }
}

pub(super) fn release_values(shared: &Shared) {
    let mut from = Some(Bytes::new());
    while let Some(key) = from {
        from = shared.state.write().state.index.release_values(&key, RELEASE_STEP);
    }
}
