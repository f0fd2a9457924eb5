//! Reports of the cache's lists from storage and of its readers' waits, from which a server makes metrics.

use std::time::Duration;
use tokio::time::Instant;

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

    /// Reports how long a list of that resource has waited for the cache to reach a revision. Most lists call this.
    fn observe_wait(&self, prefix: &[u8], wait: Duration);
}

/// Reports a wait when it is dropped, so that it also counts if it fails or its client gives up.
///
/// Upstream: cacher.watchCache.waitUntilFreshAndBlock
pub(crate) struct ReadWait<'a> {
    observer: &'a dyn StorageObserver,
    prefix: &'a [u8],
    started: Instant,
}

impl<'a> ReadWait<'a> {
    pub(crate) fn begin(observer: &'a dyn StorageObserver, prefix: &'a [u8]) -> ReadWait<'a> {
        ReadWait { observer, prefix, started: Instant::now() }
    }
}

impl Drop for ReadWait<'_> {
    fn drop(&mut self) {
        self.observer.observe_wait(self.prefix, self.started.elapsed());
    }
}
