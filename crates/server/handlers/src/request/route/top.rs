//! `/debug/top`, for `pintle top` and its page of `/ui`: the accounts of this server's clients or, with
//! `?view=storage`, what is stored. `?window=` is the number of seconds that are looked back.
//!
//! Sizes and recent writes are read from the watch cache, in slices. Writes and reads pay nothing for this.

use crate::server::Server;
use pintle_auth::{Attributes, Authorized};
use pintle_flowcontrol::accounts::WINDOW_MAX;
use pintle_identity::User;
use pintle_meta::Status;
use pintle_reports::top::{ClientsReport, NamespaceUsage, ObjectUsage, Ranked, ResourceUsage, StorageReport};
use pintle_resources::ResourceEndpoint;
use pintle_transport::{Response, response};
use pintle_watchcache::{Entry, ResourceView, Snapshot};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::yield_now;

const DEFAULT_WINDOW: Duration = Duration::from_secs(60);

pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    let Authorized { received, user, .. } = request;
    super::only_get(&received.head)?;
    let window = window(received.query.first("window"))?;
    let view = received.query.first("view").unwrap_or("clients").to_owned();

    match view.as_str() {
        "clients" => json(&clients(&server, window).await),
        "storage" => {
            let scan = scan(&server, window).await?;
            json(&visible_report(&server, &user, scan).await)
        }
        _ => Err(Status::bad_request("view must be clients or storage")),
    }
}

fn window(seconds: Option<&str>) -> Result<Duration, Status> {
    let Some(seconds) = seconds else { return Ok(DEFAULT_WINDOW) };

    let max = WINDOW_MAX.as_secs();
    match seconds.parse() {
        Ok(seconds) if (1..=max).contains(&seconds) => Ok(Duration::from_secs(seconds)),
        _ => Err(Status::bad_request(format!("window must be a number of seconds from 1 to {max}"))),
    }
}

async fn clients(server: &Server, window: Duration) -> ClientsReport {
    let (accounts, covered) = server.flows.accounts.read(window).await;
    ClientsReport {
        server: server.advertised_address().to_string(),
        instance: format!("{}/{}", server.config.membership.hostname, server.network.address),
        standalone: server.config.storage_in_process,
        seconds: covered.as_secs_f64(),
        accounts,
    }
}

fn json(report: &impl Serialize) -> Result<Response, Status> {
    let body = serde_json::to_vec(report).map_err(|error| Status::internal(error.to_string()))?;
    Ok(response::bytes(200, "application/json", body))
}

/// Number of objects or changes after which other requests get a turn.
const SLICE: usize = 1024;
/// Length of the rankings of objects and of namespaces.
const RANKED_MAX: usize = 50;

/// Result of a scan, whoever may see it.
#[derive(Debug, Default)]
struct Scan {
    resources: Vec<ResourceUsage>,
    namespaces: Vec<NamespaceUsage>,
    largest: Ranking,
    written: Ranking,
}

/// The objects with the highest scores, the highest first.
#[derive(Debug, Default)]
struct Ranking(Vec<RankedObject>);

#[derive(Debug)]
struct RankedObject {
    score: u64,
    endpoint: ResourceEndpoint,
    usage: ObjectUsage,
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
async fn scan(server: &Server, window: Duration) -> Result<Scan, Status> {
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

/// Makes the report of a scan, without the objects and namespaces that its viewer may neither get nor list.
async fn visible_report(server: &Server, viewer: &User, scan: Scan) -> StorageReport {
    StorageReport {
        resources: scan.resources,
        namespaces: namespaces(server, viewer, scan.namespaces).await,
        largest: objects(server, viewer, scan.largest).await,
        written: objects(server, viewer, scan.written).await,
    }
}

async fn namespaces(server: &Server, viewer: &User, all: Vec<NamespaceUsage>) -> Ranked<NamespaceUsage> {
    let mut visible = Ranked::default();
    for usage in all {
        let list = Attributes { version: "v1", ..Attributes::of_resource(viewer, "list", "", "namespaces") };
        // The request for a Namespace is in that namespace.
        let get =
            Attributes { verb: "get", namespace: &usage.namespace, name: &usage.namespace, ..list.clone() };

        if is_allowed(server, &list).await || is_allowed(server, &get).await {
            visible.items.push(usage);
        } else {
            visible.hidden += 1;
        }
    }
    visible
}

async fn objects(server: &Server, viewer: &User, ranking: Ranking) -> Ranked<ObjectUsage> {
    let mut visible = Ranked::default();
    for object in ranking.0 {
        let resource = &object.endpoint.resource;
        let list = Attributes {
            version: &object.endpoint.version().name,
            namespace: &object.usage.namespace,
            ..Attributes::of_resource(viewer, "list", &resource.group, &resource.names.plural)
        };
        let get = Attributes { verb: "get", name: &object.usage.name, ..list.clone() };

        if is_allowed(server, &list).await || is_allowed(server, &get).await {
            visible.items.push(object.usage);
        } else {
            visible.hidden += 1;
        }
    }
    visible
}

/// If an authorizer fails, the object stays hidden. A report has hundreds of checks, so none reads storage.
async fn is_allowed(server: &Server, attributes: &Attributes<'_>) -> bool {
    server.access.authorization.allows_now(attributes).await
}
