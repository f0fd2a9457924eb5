//! `WatchCache`: creates the reflectors and the tasks that run them.

use std::sync::Arc;

use bytes::Bytes;
use pintle_storage::{KeyRange, Storage};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::config::{Config, ResourceConfig};
use crate::context::CacheContext;
use crate::encodings::Encodings;
use crate::entry::IndexedField;
use crate::event::EndReason;
use crate::progress;
use crate::read::ResourceView;
use crate::reflector::{Reflector, ReflectorStatus, list_and_watch, missing_values};
use crate::resource::{ResourceCache, Retention};
use crate::stats::Stats;

/// In-memory copy of everything below a storage prefix, kept up to date by watches, for all readers and watchers of a
/// process.
#[derive(Debug)]
pub struct WatchCache {
    context: Arc<CacheContext>,
    /// In key order. Their ranges cover the storage prefix.
    reflectors: Vec<Arc<Reflector>>,
    storage_prefix: String,
    encodings: Encodings,
    tasks: TaskTracker,
    stop: CancellationToken,
}

impl WatchCache {
    /// Starts to load the cache. Its tasks belong to `tasks`, and end together with every watch when `stop` is
    /// cancelled.
    ///
    /// # Panics
    /// If the storage prefix does not end with a slash, separate prefixes overlap, or the page size or number of
    /// concurrent pages is 0.
    pub fn start(
        storage: Arc<dyn Storage>,
        config: Config,
        tasks: &TaskTracker,
        stop: CancellationToken,
    ) -> Arc<WatchCache> {
        assert!(config.storage_prefix.ends_with('/'), "keys are split at the slash after the storage prefix");
        assert!(config.page_size > 0 && config.pages_in_flight > 0, "loading needs pages");
        let waiter_added = Arc::new(Notify::new());
        let context = Arc::new(CacheContext::new(storage, &config));
        let reflectors: Vec<_> = ranges(&config)
            .into_iter()
            .map(|(range, cached)| new_reflector(&context, range, cached, &config, Arc::clone(&waiter_added)))
            .collect();
        let cache = Arc::new(WatchCache {
            context,
            reflectors,
            storage_prefix: config.storage_prefix,
            encodings: Encodings::new(config.encodings_bytes),
            tasks: tasks.clone(),
            stop,
        });
        config.resources.into_iter().for_each(|resource| drop(cache.add_prefix(resource)));
        cache.spawn(waiter_added);
        cache
    }

    fn spawn(&self, waiter_added: Arc<Notify>) {
        for reflector in &self.reflectors {
            let (reflector, context, stop) =
                (Arc::clone(reflector), Arc::clone(&self.context), self.stop.clone());
            self.tasks.spawn(async move {
                stop.run_until_cancelled(list_and_watch::run(Arc::clone(&reflector), context)).await;
                reflector.disconnect(EndReason::Stopped);
            });
        }
        let (context, stop) = (Arc::clone(&self.context), self.stop.clone());
        self.tasks.spawn(async move {
            stop.run_until_cancelled(context.current_revision.run(Arc::clone(&context.storage))).await;
            context.current_revision.stop();
        });
        let asking = progress::run(
            Arc::clone(&self.context.storage),
            self.reflectors.clone(),
            waiter_added,
            self.context.timing,
        );
        let stop = self.stop.clone();
        self.tasks.spawn(async move { stop.run_until_cancelled(asking).await });
    }

    /// Whether everything is loaded and all storage watches are connected.
    pub fn is_ready(&self) -> bool {
        self.reflectors.iter().all(|reflector| *reflector.status().borrow() == ReflectorStatus::Live)
    }

    /// Waits until [`is_ready`](Self::is_ready), without a timeout.
    pub async fn wait_ready(&self) {
        while !self.is_ready() {
            for reflector in &self.reflectors {
                // The sender lives as long as the cache.
                let _ = reflector.status().wait_for(|status| *status == ReflectorStatus::Live).await.is_ok();
            }
        }
    }

    /// The resource below `prefix` (without the storage prefix, without leading or trailing slash). An unknown one is
    /// registered without indexed fields.
    pub fn resource(&self, prefix: &str) -> ResourceView {
        let key = self.key_of(prefix);
        let reflector = self.reflector_for(&key);
        match reflector.resource(&key) {
            Some(resource) => ResourceView::new(Arc::clone(&self.context), Arc::clone(reflector), resource),
            None => self.register(key, None),
        }
    }

    /// Registers the resource whose keys are below a prefix. Keys that are cached already move to it. If it was
    /// registered with other indexed fields, its watches end with [`Stopped`](EndReason::Stopped).
    pub fn add_prefix(&self, config: ResourceConfig) -> ResourceView {
        self.register(self.key_of(&config.prefix), Some(config.fields))
    }

    /// Ends the watches of a resource without an error, so that their clients start new ones. Each first delivers the
    /// changes that the cache has now, however slow its client is.
    pub fn end_watches(&self, prefix: &str) {
        let key = self.key_of(prefix);
        if let Some(resource) = self.reflector_for(&key).resource(&key) {
            resource.close_watchers();
        }
    }

    /// [`end_watches`](Self::end_watches) for a resource that does not exist any more. Forgets it if it has no objects.
    pub fn remove_prefix(&self, prefix: &str) {
        let key = self.key_of(prefix);
        let mut resources = self.reflector_for(&key).resources();
        let Some(resource) = resources.get(&key) else { return };
        resource.close_watchers();
        if resource.read(|state| state.map.len() == 0) {
            resources.unregistered().note_removal(resource);
            resources.remove(&key);
            self.context.budget.remove_unused();
        }
    }

    fn register(&self, prefix: Vec<u8>, fields: Option<Vec<IndexedField>>) -> ResourceView {
        let reflector = self.reflector_for(&prefix);
        let retention = reflector.retention();
        let mut resources = reflector.resources();
        let resource = match resources.get(&prefix) {
            Some(resource) => {
                if let Some(fields) = fields {
                    resource.set_fields(fields);
                }
                Arc::clone(resource)
            }
            None => {
                let fields = fields.unwrap_or_default();
                let resource = Arc::new(ResourceCache::new(&prefix, retention, fields));
                let is_complete = resources.unregistered().move_keys_to(&resource);
                resources.add(Arc::clone(&resource));
                self.context.budget.add(Arc::clone(&resource));
                if !is_complete {
                    self.spawn_fill(Arc::clone(reflector), Arc::clone(&resource));
                }
                resource
            }
        };
        drop(resources);
        ResourceView::new(Arc::clone(&self.context), Arc::clone(reflector), resource)
    }

    fn spawn_fill(&self, reflector: Arc<Reflector>, resource: Arc<ResourceCache>) {
        let (context, stop) = (Arc::clone(&self.context), self.stop.clone());
        self.tasks.spawn(async move {
            stop.run_until_cancelled(missing_values::load(&reflector, &resource, &context)).await
        });
    }

    /// Tells the cache up to which revision storage is compacted. Lists at earlier revisions then read
    /// storage, and expire there.
    pub fn set_compacted(&self, revision: pintle_storage::Revision) {
        self.context.set_compacted(revision);
    }

    /// Encoded objects, shared by all readers and watchers.
    pub fn encodings(&self) -> &Encodings {
        &self.encodings
    }

    /// Sizes and counts for metrics. Visits every resource.
    pub fn stats(&self) -> Stats {
        let mut stats = Stats {
            encodings: self.encodings.len(),
            encodings_bytes: self.encodings.bytes(),
            ..Stats::default()
        };
        self.context.budget.each(|resource| resource.count(&mut stats));
        stats
    }

    fn key_of(&self, prefix: &str) -> Vec<u8> {
        format!("{}{prefix}/", self.storage_prefix).into_bytes()
    }

    fn reflector_for(&self, key: &[u8]) -> &Arc<Reflector> {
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
    for part in &config.separate_prefixes {
        let prefix = format!("{}{}/", config.storage_prefix, part.prefix);
        if let KeyRange::Between { start, end } = KeyRange::prefix(prefix) {
            separate.push((start, end, part.cached));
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
    let unregistered = Arc::new(ResourceCache::new(prefix, retention, Vec::new()));
    context.budget.add(Arc::clone(&unregistered));
    Arc::new(Reflector::new(range, prefix.len(), unregistered, waiter_added))
}
