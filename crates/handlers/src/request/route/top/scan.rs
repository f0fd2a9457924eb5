//! Reads sizes and recent writes from the watch cache, in slices. Writes and reads pay nothing for this.

use crate::server::Server;
use pintle_meta::Status;
use pintle_reports::top::{NamespaceUsage, ObjectUsage, ResourceUsage};
use pintle_resources::ResourceEndpoint;
use pintle_watchcache::{Entry, ResourceView, Snapshot};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::yield_now;

/// Number of objects or changes after which other requests get a turn.
const SLICE: usize = 1024;
/// Length of the rankings of objects and of namespaces.
const RANKED_MAX: usize = 50;

/// Result of a scan, whoever may see it.
#[derive(Debug, Default)]
pub(super) struct Scan {
    pub(super) resources: Vec<ResourceUsage>,
    pub(super) namespaces: Vec<NamespaceUsage>,
    pub(super) largest: Ranking,
    pub(super) written: Ranking,
}

/// The objects with the highest scores, the highest first.
#[derive(Debug, Default)]
pub(super) struct Ranking(pub(super) Vec<RankedObject>);

#[derive(Debug)]
pub(super) struct RankedObject {
    score: u64,
    pub(super) endpoint: ResourceEndpoint,
    pub(super) usage: ObjectUsage,
}

/// The last version of each recently written object and its number of writes, by key.
type Writes = BTreeMap<Vec<u8>, (Arc<Entry>, u64)>;

/// Number and size of some objects.
#[derive(Clone, Copy, Debug, Default)]
struct Size {
    objects: u64,
    bytes: u64,
}

/// Scans all stored resources.
///
/// # Errors
/// 503 while the cache is loading.
pub(super) async fn scan(server: &Server, window: Duration) -> Result<Scan, Status> {
    if !server.storage.cache.is_ready() {
        return Err(Status::service_unavailable("the watch cache is loading"));
    }

    let mut scan = Scan::default();
    let mut namespaces = BTreeMap::new();
    for (prefix, endpoint) in server.served().stored() {
        let view = server.storage.cache.resource(&prefix);
        let resource = endpoint.group_resource().to_string();

        let writes = count_writes(&view, window).await;
        let total_writes = scan.rank_writes(&endpoint, &writes).await;
        let sizes = scan.rank_sizes(&endpoint, &view.cached_objects(), &writes).await;
        let total = add_to_namespaces(&mut namespaces, &resource, sizes);

        if total.objects > 0 || total_writes > 0 {
            let total = if view.is_cached() { Some(total) } else { None };
            scan.resources.push(ResourceUsage {
                resource,
                objects: total.map(|total| total.objects),
                bytes: total.map(|total| total.bytes),
                writes: total_writes,
            });
        }
    }

    scan.resources.sort_by_key(|resource| Reverse(resource.bytes));
    scan.namespaces.extend(namespaces.into_values());
    scan.namespaces.sort_by_key(|namespace| Reverse(namespace.bytes));
    scan.namespaces.truncate(RANKED_MAX);
    Ok(scan)
}

async fn count_writes(view: &ResourceView, window: Duration) -> Writes {
    let mut writes = Writes::new();
    for (number, entry) in view.recent_changes(window).enumerate() {
        match writes.get_mut(entry.key()) {
            Some((_, count)) => *count += 1,
            None => {
                writes.insert(entry.key().to_vec(), (Arc::clone(&entry), 1));
            }
        }
        if number % SLICE == 0 {
            yield_now().await;
        }
    }
    writes
}

impl Scan {
    /// Returns the number of all writes.
    async fn rank_writes(&mut self, endpoint: &ResourceEndpoint, writes: &Writes) -> u64 {
        let mut total = 0;
        for (number, (entry, count)) in writes.values().enumerate() {
            total += count;
            self.written.offer(*count, endpoint, entry, writes);
            if number % SLICE == 0 {
                yield_now().await;
            }
        }
        total
    }

    /// Returns the sizes by namespace.
    async fn rank_sizes(
        &mut self,
        endpoint: &ResourceEndpoint,
        objects: &Snapshot,
        writes: &Writes,
    ) -> BTreeMap<String, Size> {
        let mut sizes = BTreeMap::<String, Size>::new();
        let mut last_key = Vec::new();
        loop {
            let slice: Vec<&Arc<Entry>> = objects.iter_after(&last_key).take(SLICE).collect();
            let Some(last) = slice.last() else { return sizes };
            last_key = last.key().to_vec();

            // Keys are sorted, so the objects of a namespace follow each other.
            for entries in slice.chunk_by(|a, b| a.namespace() == b.namespace()) {
                let size = sizes.entry(entries[0].namespace().to_owned()).or_default();
                for entry in entries {
                    size.objects += 1;
                    size.bytes += bytes(entry);
                    self.largest.offer(bytes(entry), endpoint, entry, writes);
                }
            }
            yield_now().await;
        }
    }
}

/// Adds the sizes of one resource, and returns their sum.
fn add_to_namespaces(
    namespaces: &mut BTreeMap<String, NamespaceUsage>,
    resource: &str,
    sizes: BTreeMap<String, Size>,
) -> Size {
    let mut total = Size::default();
    for (namespace, size) in sizes {
        total.objects += size.objects;
        total.bytes += size.bytes;
        if namespace.is_empty() {
            continue;
        }

        let usage = namespaces
            .entry(namespace)
            .or_insert_with_key(|name| NamespaceUsage { namespace: name.clone(), ..Default::default() });
        usage.objects += size.objects;
        usage.bytes += size.bytes;
        if size.bytes > usage.largest_resource_bytes {
            resource.clone_into(&mut usage.largest_resource);
            usage.largest_resource_bytes = size.bytes;
        }
    }
    total
}

impl Ranking {
    fn offer(&mut self, score: u64, endpoint: &ResourceEndpoint, entry: &Entry, writes: &Writes) {
        let position = self.0.partition_point(|ranked| ranked.score >= score);
        if position >= RANKED_MAX {
            return;
        }

        let usage = ObjectUsage {
            resource: endpoint.group_resource().to_string(),
            namespace: entry.namespace().to_owned(),
            name: entry.name().to_owned(),
            bytes: bytes(entry),
            writes: writes.get(entry.key()).map_or(0, |(_, count)| *count),
        };
        self.0.insert(position, RankedObject { score, endpoint: endpoint.clone(), usage });
        self.0.truncate(RANKED_MAX);
    }
}

/// Size of the stored value, without its encryption; 0 if it can't be decrypted.
fn bytes(entry: &Entry) -> u64 {
    entry.value().map_or(0, |value| value.len() as u64)
}
