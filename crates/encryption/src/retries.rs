//! Tells the owner of decrypted values when those that failed are worth another attempt.

use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Notify;

#[derive(Default)]
pub(crate) struct Retries {
    requested: Notify,
    /// How often a KMS plugin has become healthy again.
    recoveries: AtomicU64,
    /// `recoveries` at the beginning of the last attempt that has ended.
    retried: AtomicU64,
}

impl Retries {
    pub(crate) fn request(&self) {
        self.requested.notify_one();
    }

    pub(crate) fn plugin_recovered(&self) {
        self.recoveries.fetch_add(1, Ordering::SeqCst);
        self.request();
    }

    pub(crate) async fn requested(&self) {
        self.requested.notified().await;
    }

    pub(crate) async fn run<T>(&self, attempt: impl Future<Output = T>) -> T {
        let recoveries = self.recoveries.load(Ordering::SeqCst);
        let outcome = attempt.await;
        self.retried.store(recoveries, Ordering::SeqCst);
        outcome
    }

    /// Whether values may still be missing because of an outage that is over.
    pub(crate) fn is_pending(&self) -> bool {
        self.retried.load(Ordering::SeqCst) < self.recoveries.load(Ordering::SeqCst)
    }
}
