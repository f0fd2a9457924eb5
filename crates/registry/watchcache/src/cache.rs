//! `WatchCache`: finds the cache of each resource, in the copy of its storage cluster. It also reports sizes and
//! counts, for metrics.

mod cluster;

use crate::budget::Budget;
use crate::config::{Config, ResourceConfig};
use crate::context::CacheContext;
use crate::encodings::Encodings;
use crate::entry::IndexedField;
use crate::read::ResourceView;
use crate::reflector::{Reflector, missing_values};
use crate::resource::ResourceCache;
use bytes::Bytes;
use parking_lot::RwLock;
use pintle_cache::{CacheSize, Caches};
use pintle_storage::{ClusterIndex, Revision, StorageClusters, is_custom_prefix};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

pub use cluster::ClusterCache;

/// In-memory copy of everything below a storage prefix, kept up to date by watches, for all readers and watchers of a
/// process.
#[derive(Debug)]
pub struct WatchCache {
    storage: StorageClusters,
    /// In the order of `storage`.
    clusters: Vec<RwLock<Arc<ClusterCache>>>,
    /// By prefix, without the default ones.
    placements: RwLock<BTreeMap<String, Placement>>,
    reloaded: Notify,
    budget: Arc<Budget>,
    config: Config,
    encodings: Encodings,
    caches: Caches,
    tasks: TaskTracker,
    stop: CancellationToken,
}

/// Where the keys of a resource are cached.
struct Location {
    /// Their common prefix, with the storage prefix and a trailing slash.
    key: Vec<u8>,
    context: Arc<CacheContext>,
    reflector: Arc<Reflector>,
    placement: Placement,
}

impl Location {
    fn view(self, resource: Arc<ResourceCache>) -> ResourceView {
        ResourceView::new(self.context, self.reflector, resource, self.placement)
    }

    fn end_watches(&self) {
        if let Some(resource) = self.reflector.resource(&self.key) {
            resource.close_watchers();
        }
    }
}

impl WatchCache {
    /// Starts to load the cache. Its tasks belong to `tasks`, and end together with every watch when `stop` is
    /// cancelled.
    ///
    /// # Panics
    /// If the storage prefix does not end with a slash, separate prefixes overlap, or the page size or number of
    /// concurrent pages is 0.
    pub fn start(
        storage: impl Into<StorageClusters>,
        config: Config,
        tasks: &TaskTracker,
        stop: CancellationToken,
    ) -> Arc<WatchCache> {
        WatchCache::start_on(storage.into(), config, tasks, stop)
    }

    /// Not generic, so that it is compiled once.
    fn start_on(
        storage: StorageClusters,
        config: Config,
        tasks: &TaskTracker,
        stop: CancellationToken,
    ) -> Arc<WatchCache> {
        assert!(config.storage_prefix.ends_with('/'), "keys are split at the slash after the storage prefix");
        assert!(config.page_size > 0 && config.pages_in_flight > 0, "loading needs pages");

        let caches = Caches::default();
        let encodings = Encodings::new(&caches, config.encodings_bytes);

        let budget = Arc::new(Budget::new(config.ring_bytes, config.checkpoint_bytes));
        let contexts =
            storage.indexes().map(|cluster| CacheContext::new(&storage, cluster, &budget, &config));
        let clusters = contexts
            .map(|context| RwLock::new(Arc::new(ClusterCache::new(context, &config, &stop))))
            .collect();
        let cache = Arc::new(WatchCache {
            storage,
            clusters,
            budget,
            placements: RwLock::default(),
            reloaded: Notify::new(),
            encodings,
            caches,
            config,
            tasks: tasks.clone(),
            stop,
        });

        for cluster in cache.storage.indexes() {
            cache.load(cluster);
        }
        cache
    }

    /// Registers the configured resources of a cluster, and starts its reflectors.
    fn load(&self, cluster: ClusterIndex) {
        for resource in &self.config.resources {
            if self.storage.index_of(&resource.prefix) == cluster {
                self.add_prefix(resource.clone());
            }
        }

        if self.storage.is_used(cluster) {
            self.cluster(cluster).spawn(&self.tasks, &self.stop);
        }
    }

    /// Discards the copy of a cluster whose storage was replaced, and loads a new one. Its watches expire.
    /// Earlier views of its resources get no more changes, so tasks that keep them, or their revisions, need
    /// [`restart_on_reload`](Self::restart_on_reload).
    pub fn reload(&self, cluster: ClusterIndex) {
        let context =
            CacheContext::new(&self.storage, cluster, &self.budget, &self.config).after_replacement();
        let empty = Arc::new(ClusterCache::new(context, &self.config, &self.stop));
        let outdated = std::mem::replace(&mut *self.clusters[cluster.get()].write(), empty);
        outdated.discard();

        // The configured resources are registered again before any work restarts and looks them up.
        self.load(cluster);
        self.reloaded.notify_waiters();
    }

    /// Runs `work` to its end, but starts it again after each [`reload`](Self::reload).
    pub async fn restart_on_reload<F: Future<Output = ()>>(&self, work: impl Fn() -> F) {
        loop {
            tokio::select! {
                // After a reload, the outdated work is not polled again.
                biased;
                () = self.reloaded.notified() => {}
                () = work() => return,
            }
        }
    }

    /// The copy of one storage cluster. It is never loaded if no resource is stored there.
    pub fn cluster(&self, cluster: ClusterIndex) -> Arc<ClusterCache> {
        Arc::clone(&self.clusters[cluster.get()].read())
    }

    /// Whether the copy of the main cluster [is ready](ClusterCache::is_ready). The others only hold up the
    /// readers of their own resources.
    pub fn is_ready(&self) -> bool {
        self.cluster(ClusterIndex::MAIN).is_ready()
    }

    /// Waits until [`is_ready`](Self::is_ready), without a timeout.
    pub async fn wait_ready(&self) {
        self.cluster(ClusterIndex::MAIN).wait_ready().await;
    }

    /// The resource below `prefix` (without the storage prefix, without leading or trailing slash). An unknown one is
    /// registered without indexed fields.
    pub fn resource(&self, prefix: &str) -> ResourceView {
        let location = self.locate(prefix);
        match location.reflector.resource(&location.key) {
            Some(resource) if resource.retention.is_unlimited() => location.view(resource),
            _ => self.register(location, None),
        }
    }

    /// Registers the resource whose keys are below a prefix. Keys that are cached already move to it. If it was
    /// registered with other indexed fields, its watches end with [`Stopped`](crate::EndReason::Stopped).
    pub fn add_prefix(&self, config: ResourceConfig) -> ResourceView {
        self.register(self.locate(&config.prefix), Some(config.fields))
    }

    /// Ends the watches of a resource without an error, so that their clients start new ones. Each first delivers the
    /// changes that the cache has now, however slow its client is.
    pub fn end_watches(&self, prefix: &str) {
        self.locate(prefix).end_watches();
    }

    /// [`end_watches`](Self::end_watches) for a resource that does not exist any more. Forgets it if it has no objects.
    pub fn remove_prefix(&self, prefix: &str) {
        let Location { key, reflector, .. } = self.locate(prefix);

        // No event is published while this lock is held, so a resource that is found empty stays empty.
        let mut resources = reflector.resources();
        let Some(resource) = resources.get(&key) else { return };
        resource.close_watchers();

        if resource.read(|state| state.map.len() == 0) {
            resources.remove(&key);
            self.budget.remove_unused();
        }
    }

    /// Where the objects of a resource are now.
    pub fn placement(&self, prefix: &str) -> Placement {
        if !is_custom_prefix(prefix) {
            return Placement::Default;
        }
        self.placements.read().get(prefix).cloned().unwrap_or_default()
    }

    /// Serves a custom resource from another place, and [ends the watches](Self::end_watches) at the earlier one. A
    /// caller that starts a watch has to compare the placement afterwards.
    pub fn place(&self, prefix: &str, placement: Placement) {
        let earlier = self.locate(prefix);
        match placement {
            Placement::Default => self.placements.write().remove(prefix),
            placement => self.placements.write().insert(prefix.to_owned(), placement),
        };

        // Its history stays, so that the watches can resume if the resource comes back.
        earlier.end_watches();
    }

    /// Frees the resources that have no readers, and whose prefix `is_gone`. Those without objects are forgotten, and the
    /// others are limited to [`Config::unregistered_bytes`] until they are read. A late request registers a resource
    /// again after [`remove_prefix`](Self::remove_prefix). Configured resources stay.
    ///
    /// `is_gone` runs under a lock: it must be quick, and must not use the cache.
    pub fn remove_unused_prefixes(&self, is_gone: impl Fn(&str) -> bool) {
        let is_unused = |resource: &Arc<ResourceCache>| {
            // The reflector and the budget have one reference each.
            if Arc::strong_count(resource) > 2 {
                return false;
            }

            let key = String::from_utf8_lossy(&resource.prefix[self.config.storage_prefix.len()..]);
            let prefix = key.trim_end_matches('/');
            is_gone(prefix) && self.config.resources.iter().all(|configured| configured.prefix != prefix)
        };

        for cluster in self.storage.indexes() {
            for reflector in &self.cluster(cluster).reflectors {
                reflector.resources().free_if(is_unused);
            }
        }
        self.budget.remove_unused();
    }

    fn register(&self, location: Location, fields: Option<Vec<IndexedField>>) -> ResourceView {
        // No event is published while this lock is held, so none is lost while the keys move to a new resource.
        let mut resources = location.reflector.resources();
        let resource = match resources.get(&location.key) {
            Some(resource) if resource.retention.is_unlimited() => {
                if let Some(fields) = fields {
                    resource.set_fields(fields.into());
                }
                Arc::clone(resource)
            }
            _ => {
                let (resource, has_all_values) = resources.add(&location.key, fields.unwrap_or_default());
                if !has_all_values {
                    self.spawn_load_missing_values(&location, Arc::clone(&resource));
                }
                resource
            }
        };
        drop(resources);

        location.view(resource)
    }

    fn spawn_load_missing_values(&self, location: &Location, resource: Arc<ResourceCache>) {
        let reflector = Arc::clone(&location.reflector);
        let context = Arc::clone(&location.context);
        let loading = async move { missing_values::load(&reflector, &resource, &context).await };
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(loading));
    }

    /// Encodings of objects that had to be printed, decoded or converted, shared by all readers and watchers.
    pub fn encodings(&self) -> &Encodings {
        &self.encodings
    }

    /// The caches of the server whose values can be computed again. The encodings are one of them.
    pub fn caches(&self) -> &Caches {
        &self.caches
    }

    /// Lets the history grow beyond [`Config::ring_bytes`], up to `bytes`, with the changes of the last
    /// [`resume_period`](crate::Timing::resume_period). Call it at a short interval: it also drops the older ones.
    pub async fn fit_history(&self, bytes: usize) {
        self.budget.fit_rings(bytes, self.config.timing.resume_period).await;
    }

    /// Sizes of the parts that are not among the [`caches`](Self::caches), by their labels in metrics. Visits every
    /// resource, but no watcher.
    pub fn sizes(&self) -> [(&'static str, CacheSize); 3] {
        let mut objects = CacheSize::default();
        let mut history = CacheSize::default();
        let mut checkpoints = CacheSize::default();

        self.budget.each(|resource| {
            resource.read(|state| {
                let history_bytes =
                    state.ring.change_bytes() + state.ring.encoded_bytes() + state.ring.horizons().bytes();
                objects += CacheSize { entries: state.map.len(), bytes: state.map.bytes() };
                history += CacheSize { entries: state.ring.len(), bytes: history_bytes };
                checkpoints +=
                    CacheSize { entries: state.checkpoints.len(), bytes: state.checkpoints.bytes() };
            });
        });

        [("objects", objects), ("watch_history", history), ("checkpoints", checkpoints)]
    }

    /// Sizes and counts. Visits every resource and its watchers.
    pub fn stats(&self) -> Stats {
        let encodings = self.encodings.size();
        let mut stats =
            Stats { encodings: encodings.entries, encodings_bytes: encodings.bytes, ..Stats::default() };
        self.budget.each(|resource| resource.count(&mut stats));
        stats
    }

    fn locate(&self, prefix: &str) -> Location {
        let key = [self.config.storage_prefix.as_bytes(), prefix.as_bytes(), b"/"].concat();
        let placement = self.placement(prefix);
        let index = match &placement {
            Placement::Override(fence) => fence.cluster,
            _ if is_custom_prefix(prefix) => ClusterIndex::MAIN,
            _ => self.storage.index_of(prefix),
        };

        let cluster = self.clusters[index.get()].read();
        Location {
            context: Arc::clone(&cluster.context),
            reflector: Arc::clone(cluster.reflector_for(&key)),
            key,
            placement,
        }
    }
}

/// Where the objects of a resource are. Unlike that of a built-in resource, the storage cluster from which a custom
/// resource is served can change while the server runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Placement {
    /// A custom resource is in the main cluster, and a built-in one where the overrides say.
    #[default]
    Default,
    /// In the cluster that has this fence.
    Override(Arc<Fence>),
    /// Not known to this server, for this reason. All reads fail, because the objects must not seem deleted.
    Unreachable(Arc<str>),
}

/// Key that marks the cluster of a custom resource, and that its writes compare in place of the CRD.
#[derive(Debug, PartialEq, Eq)]
pub struct Fence {
    /// The cluster that has the key.
    pub cluster: ClusterIndex,
    /// The whole key.
    pub key: Bytes,
    /// Revision of its creation. The resource has no earlier history in this cluster.
    pub created: Revision,
}

/// Sizes and counts of one resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResourceStats {
    /// Cached objects; 0 if the resource is not cached.
    pub objects: usize,
    /// Bytes of cached objects.
    pub bytes: usize,
    /// Changes that storage sent since the start.
    pub events_received: u64,
    /// Initial events of all watches since the start, and the earlier changes with which they began.
    pub initial_events: u64,
    /// Revision of the last change.
    pub revision: Revision,
}

/// Sizes and counts of the cache. Sizes are estimates and include the overhead of keeping an item.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Cached objects.
    pub entries: usize,
    /// Bytes of cached objects.
    pub entry_bytes: usize,
    /// Changes in the ring buffers.
    pub changes: usize,
    /// Bytes that only the ring buffers keep alive.
    pub ring_bytes: usize,
    /// Copies of resources as of recent revisions, for lists at a past revision.
    pub checkpoints: usize,
    /// Bytes that only the checkpoints keep alive.
    pub checkpoint_bytes: usize,
    /// Open watches.
    pub watchers: usize,
    /// Watches without undelivered events.
    pub idle_watchers: usize,
    /// Number of times a watcher was woken since the start.
    pub wakeups: u64,
    /// Encoded objects.
    pub encodings: usize,
    /// Bytes of encoded objects and watch events.
    pub encodings_bytes: usize,
}
