//! The part of the cache that copies one storage cluster: its reflectors, and the tasks that run them.
//!
//! Each part covers the whole storage prefix. Nobody reads the keys of resources that belong to
//! another cluster.

use std::sync::Arc;

use bytes::Bytes;
use pintle_storage::{KeyRange, Revision};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::config::Config;
use crate::context::CacheContext;
use crate::event::EndReason;
use crate::progress;
use crate::reflector::{Reflector, ReflectorStatus, list_and_watch};
use crate::resource::{ResourceCache, Retention};

/// Copy of one storage cluster.
#[derive(Debug)]
pub struct ClusterCache {
    pub(crate) context: Arc<CacheContext>,
    /// In key order. Their ranges cover the storage prefix.
    pub(crate) reflectors: Vec<Arc<Reflector>>,
    waiter_added: Arc<Notify>,
    /// Cancelled when the whole cache stops, or this copy is discarded.
    stop: CancellationToken,
}

impl ClusterCache {
    pub(super) fn new(
        context: CacheContext,
        config: &Config,
        cache_stop: &CancellationToken,
    ) -> ClusterCache {
        let waiter_added = Arc::new(Notify::new());
        let reflectors = ranges(config)
            .into_iter()
            .map(|(range, cached)| new_reflector(&context, range, cached, config, Arc::clone(&waiter_added)))
            .collect();
        ClusterCache { context: Arc::new(context), reflectors, waiter_added, stop: cache_stop.child_token() }
    }

    pub(super) fn spawn(&self, tasks: &TaskTracker, cache_stop: &CancellationToken) {
        let stop = &self.stop;
        for reflector in &self.reflectors {
            let reflector = Arc::clone(reflector);
            let syncing = list_and_watch::run(Arc::clone(&reflector), Arc::clone(&self.context));
            let syncing = stop.clone().run_until_cancelled_owned(syncing);
            let cache_stop = cache_stop.clone();
            tasks.spawn(async move {
                syncing.await;
                // The watchers of a discarded copy have to list again.
                let reason = if cache_stop.is_cancelled() { EndReason::Stopped } else { EndReason::Expired };
                reflector.disconnect(reason);
            });
        }

        let context = Arc::clone(&self.context);
        let stopped = stop.clone();
        tasks.spawn(async move {
            stopped.run_until_cancelled(context.current_revision.run(Arc::clone(&context.storage))).await;
            context.current_revision.stop();
        });

        let progress_requests = progress::run(
            Arc::clone(&self.context.storage),
            self.reflectors.clone(),
            Arc::clone(&self.waiter_added),
            self.context.timing,
        );
        tasks.spawn(stop.clone().run_until_cancelled_owned(progress_requests));
    }

    /// Stops this copy, and expires its watches.
    pub(super) fn discard(&self) {
        self.stop.cancel();
        for reflector in &self.reflectors {
            for resource in reflector.resources().each() {
                self.context.budget.remove(resource);
            }
        }
    }

    /// Whether everything is loaded and all storage watches are connected.
    pub fn is_ready(&self) -> bool {
        self.reflectors.iter().all(|reflector| *reflector.status().borrow() == ReflectorStatus::Live)
    }

    /// The highest revision that a storage watch has delivered.
    pub fn synced_revision(&self) -> Revision {
        self.reflectors.iter().map(|reflector| reflector.synced.get()).max().unwrap_or_default()
    }

    /// Waits until [`is_ready`](Self::is_ready), without a timeout.
    pub async fn wait_ready(&self) {
        // One reflector can lose its connection while another is awaited, so all are checked again.
        while !self.is_ready() {
            for reflector in &self.reflectors {
                // The sender lives as long as the cache.
                let _ = reflector.status().wait_for(|status| *status == ReflectorStatus::Live).await.is_ok();
            }
        }
    }

    /// Tells the cache up to which revision the cluster is compacted. Lists at earlier revisions then read
    /// storage, and expire there.
    pub fn set_compacted(&self, revision: Revision) {
        self.context.set_compacted(revision);
    }

    pub(super) fn reflector_for(&self, key: &[u8]) -> &Arc<Reflector> {
        self.reflectors
            .iter()
            .find(|reflector| reflector.range.contains(key))
            .expect("the reflectors cover the storage prefix")
    }
}

/// Splits the storage prefix into the separate prefixes and the ranges between them, because a storage watch has one
/// range. The flag says whether the values of a range are cached.
fn ranges(config: &Config) -> Vec<(KeyRange, bool)> {
    let range = KeyRange::prefix(config.storage_prefix.clone());
    let KeyRange::Between { start, end } = range else { panic!("the storage prefix is not empty") };

    let mut separate: Vec<(Bytes, Bytes, bool)> = Vec::new();
    for separate_prefix in &config.separate_prefixes {
        let prefix = format!("{}{}/", config.storage_prefix, separate_prefix.prefix);
        if let KeyRange::Between { start, end } = KeyRange::prefix(prefix) {
            separate.push((start, end, separate_prefix.cached));
        }
    }
    separate.sort();

    let mut ranges = Vec::new();
    let mut next = start;
    for (start, end, cached) in separate {
        assert!(start >= next, "parts kept apart do not lie within one another");
        ranges.push((KeyRange::between(next, start.clone()), true));
        ranges.push((KeyRange::between(start, end.clone()), cached));
        next = end;
    }
    ranges.push((KeyRange::between(next, end), true));

    ranges.retain(|(range, _)| range.bounds().is_some());
    ranges
}

/// Creates the reflector of a range, without registered resources.
fn new_reflector(
    context: &CacheContext,
    range: KeyRange,
    cached: bool,
    config: &Config,
    waiter_added: Arc<Notify>,
) -> Arc<Reflector> {
    let retention = Retention { cached, buffers: context.buffers, max_bytes: config.unregistered_bytes };
    let prefix = config.storage_prefix.as_bytes();
    let unregistered = Arc::new(ResourceCache::new(prefix, retention, Vec::new(), context.budget.usage()));
    context.budget.add(Arc::clone(&unregistered));
    Arc::new(Reflector::new(range, prefix.len(), unregistered, Arc::clone(&context.budget), waiter_added))
}
