//! Reports of the cache's lists from storage, from which a server makes metrics.

use std::time::Duration;

/// A list of one resource that the cache has read from storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StorageList {
    /// The cache has loaded the resource, together with the others of its key range, in this time.
    Loaded(Duration),
    /// An attempt to load the resource has failed.
    LoadFailed,
    /// A reader's list, or one batch of it, has succeeded or failed after this time.
    Read(Duration),
}

/// Receiver of the reports. It must not block, and must not call the cache.
pub trait StorageObserver: std::fmt::Debug + Send + Sync {
    /// Reports a list of the keys that begin with `prefix`, which has the storage prefix and a trailing slash.
    fn observe(&self, prefix: &[u8], list: StorageList);
}
