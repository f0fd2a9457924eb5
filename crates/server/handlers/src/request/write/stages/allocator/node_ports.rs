//! Node port allocation: one bitmap of all allocated ports, changed by compare-and-swap. It has
//! kube-apiserver's key and format (RangeAllocation), and is not a resource.
//!
//! Upstream: portallocator.PortAllocator, allocator/storage.Etcd

use crate::request::read;
use crate::server::Server;
use bytes::Bytes;
use pintle_catalog::catalog;
use pintle_catalog::storage_keys;
use pintle_catalog::strategy::service_allocation::{NodePortRange, allocated_node_ports};
use pintle_meta::value::Str;
use pintle_meta::{GroupVersionKind, ObjectMut, Status, Value, base64};
use pintle_resources::{cache_status, storage_status};
use pintle_schema::protobuf::{Envelope, MAGIC};
use pintle_schema::resource::Storage;
use pintle_schema::{decode, form};
use pintle_storage::{Compare, KeyRange, Op, OpResponse, RangeRequest, Revision, Txn};
use pintle_watchcache::Freshness;

const PREFIX: &str = storage_keys::RANGES;
const NAME: &str = "servicenodeports";

/// The stored bitmap.
struct StoredPorts {
    /// Revision of its last write; `None` if it does not exist.
    revision: Option<Revision>,
    /// The port range, and a bit for each of its ports.
    range: Str,
    data: Vec<u8>,
    /// It comes from the watch cache, which may be behind.
    cached: bool,
}

/// Outcome of a compare-and-swap of the bitmap.
enum PutOutcome {
    Stored,
    /// Another API server was faster, and has stored this.
    Conflict(StoredPorts),
}

/// Allocates ports. `work` runs again when another API server was faster; its errors are final once they are
/// computed from storage.
///
/// # Errors
/// Those of `work`, and of storage.
pub(super) async fn allocate<T>(
    server: &Server,
    work: impl FnMut(&mut NodePortRange) -> Result<T, Status>,
) -> Result<T, Status> {
    change_from(server, cached(server).await?, work).await
}

/// Runs `work` without storing its result.
///
/// # Errors
/// Those of `work`, and of storage.
pub(super) async fn dry_run<T>(
    server: &Server,
    mut work: impl FnMut(&mut NodePortRange) -> Result<T, Status>,
) -> Result<T, Status> {
    let found = stored(server).await?;
    let mut ports = ports_of(server, &found).await?;
    work(&mut ports)
}

/// Releases these ports.
pub(super) async fn release(server: &Server, ports: &[i64]) -> Result<(), Status> {
    // The cache may not have their allocation yet.
    let found = stored(server).await?;
    let release_all = |allocated: &mut NodePortRange| {
        for port in ports {
            allocated.release(*port);
        }
        Ok(())
    };
    change_from(server, found, release_all).await
}

/// Compares the bitmap with all Services: `work` corrects it, and runs again when another API server was
/// faster.
///
/// # Errors
/// Those of storage.
pub async fn repair<T>(
    server: &Server,
    mut work: impl FnMut(&mut NodePortRange, &[Value]) -> T,
) -> Result<T, Status> {
    loop {
        // The bitmap first: ports that are allocated later belong to Services that may be missing in the
        // list.
        let found = stored(server).await?;
        let mut ports = ports_of(server, &found).await?;
        let services = services(server).await?;
        let done = work(&mut ports, &services);

        if found.equals(&ports) {
            return Ok(done);
        }
        match put(server, found.revision, &ports).await? {
            PutOutcome::Stored => return Ok(done),
            PutOutcome::Conflict(_) => {}
        }
    }
}

async fn change_from<T>(
    server: &Server,
    mut found: StoredPorts,
    mut work: impl FnMut(&mut NodePortRange) -> Result<T, Status>,
) -> Result<T, Status> {
    loop {
        let mut ports = ports_of(server, &found).await?;
        let done = match work(&mut ports) {
            Ok(done) => done,
            Err(_) if found.cached => {
                found = stored(server).await?;
                continue;
            }
            Err(status) => return Err(status),
        };

        if found.equals(&ports) {
            return Ok(done);
        }
        match put(server, found.revision, &ports).await? {
            PutOutcome::Stored => return Ok(done),
            PutOutcome::Conflict(now) => found = now,
        }
    }
}

/// The allocated ports. If the bitmap is missing or has another range, it is built from the Services.
async fn ports_of(server: &Server, found: &StoredPorts) -> Result<NodePortRange, Status> {
    let (first, last) = server.config.service_node_ports;
    let mut ports = NodePortRange::new(first, last);
    if ports.range() == found.range.as_str() {
        return Ok(ports.with_allocated(&found.data));
    }

    // Ports of Services that are being created are only in the old bitmap.
    let before = found.ports();
    let services = services(server).await?;
    let of_services = services.iter().flat_map(allocated_node_ports);
    for port in before.iter().flat_map(NodePortRange::iter).chain(of_services) {
        // The repair reports ports that are out of range or used twice.
        let _ = ports.allocate(port);
    }
    Ok(ports)
}

async fn services(server: &Server) -> Result<Vec<Value>, Status> {
    match server.served().preferred("", "services") {
        Some(services) => read::all_objects(server, &services, Freshness::Latest).await,
        None => Ok(Vec::new()),
    }
}

/// Stores the bitmap if it still has this revision.
async fn put(
    server: &Server,
    revision: Option<Revision>,
    ports: &NodePortRange,
) -> Result<PutOutcome, Status> {
    let key = key(server);
    let unchanged = match revision {
        Some(revision) => Compare::unchanged(key.clone(), revision),
        None => Compare::absent(key.clone()),
    };
    let txn = Txn::new()
        .when(unchanged)
        .then(Op::put(key.clone(), to_stored(server, ports)?))
        .otherwise(Op::get(key));

    let response =
        server.storage.clusters.for_prefix(PREFIX).txn(txn).await.map_err(|error| storage_status(&error))?;
    if response.succeeded {
        return Ok(PutOutcome::Stored);
    }

    let range = response.responses.into_iter().find_map(OpResponse::into_range);
    let now = StoredPorts::of(range.and_then(|range| range.kvs.into_iter().next()))?;
    Ok(PutOutcome::Conflict(now))
}

async fn cached(server: &Server) -> Result<StoredPorts, Status> {
    let view = server.storage.cache.resource(PREFIX);
    let found = view.get(&key(server), Freshness::Any).await.map_err(cache_status)?;
    match found.entry {
        Some(entry) => {
            StoredPorts::read(entry.value().map_err(Status::internal)?, entry.mod_revision(), true)
        }
        None => stored(server).await,
    }
}

async fn stored(server: &Server) -> Result<StoredPorts, Status> {
    let request = RangeRequest::new(KeyRange::key(key(server)));
    let storage = server.storage.clusters.for_prefix(PREFIX);
    let response = storage.range(request).await.map_err(|error| storage_status(&error))?;
    StoredPorts::of(response.kvs.into_iter().next())
}

impl StoredPorts {
    /// The allocated ports in the stored range; `None` if that is invalid.
    fn ports(&self) -> Option<NodePortRange> {
        let (first, last) = self.range.split_once('-')?;
        let first = first.parse().ok()?;
        let last = last.parse().ok()?;

        if first <= last { Some(NodePortRange::new(first, last).with_allocated(&self.data)) } else { None }
    }

    /// Whether the bitmap has just these ports.
    fn equals(&self, ports: &NodePortRange) -> bool {
        ports.range() == self.range.as_str() && ports.data() == self.data
    }

    fn of(kv: Option<pintle_storage::KeyValue>) -> Result<StoredPorts, Status> {
        match kv {
            Some(kv) => StoredPorts::read(kv.bytes().map_err(Status::internal)?, kv.mod_revision, false),
            None => Ok(StoredPorts { revision: None, range: Str::new(), data: Vec::new(), cached: false }),
        }
    }

    fn read(bytes: &Bytes, revision: Revision, cached: bool) -> Result<StoredPorts, Status> {
        let unreadable =
            |why: String| Status::internal(format!("the bitmap of node ports can't be decoded: {why}"));
        let schema = &storage_of_bitmap()?.schema;
        let record = if bytes.starts_with(MAGIC) {
            let envelope = Envelope::read(bytes).map_err(|error| unreadable(error.to_string()))?;
            envelope.document(schema).map_err(|error| unreadable(error.to_string()))?
        } else {
            decode::json(bytes, schema).map_err(|error| unreadable(error.to_string()))?.value
        };

        let data = base64::decode(record.text_at(&["data"]).as_bytes());
        let data = data.map_err(|error| unreadable(error.to_string()))?;
        Ok(StoredPorts { revision: Some(revision), range: record.text_at(&["range"]).into(), data, cached })
    }
}

fn to_stored(server: &Server, ports: &NodePortRange) -> Result<Bytes, Status> {
    let storage = storage_of_bitmap()?;
    let mut record = decode::zero(&storage.schema);
    record.set_group_version_kind(&storage.kind);

    let members = [("range", Value::from(ports.range())), ("data", base64::encode(&ports.data()).into())];
    for (member, value) in members {
        if let Some(slot) = record.entry_at(&[member]) {
            *slot = value;
        }
    }

    form::stored_bytes(&storage, &record, server.config.stored_as)
        .map_err(|error| Status::internal(error.to_string()))
}

fn storage_of_bitmap() -> Result<Storage, Status> {
    let kind = GroupVersionKind::new("", "v1", "RangeAllocation");
    let schema = catalog().definition("io.k8s.api.core.v1.RangeAllocation");
    let schema = schema.ok_or_else(|| Status::internal("the catalog lacks RangeAllocation"))?;
    Ok(Storage {
        prefix: PREFIX.into(),
        schema: schema.clone(),
        kind,
        keeps_empty: false,
        indexed: Vec::new(),
    })
}

fn key(server: &Server) -> Bytes {
    Bytes::from(server.storage.cache.resource(PREFIX).key(None, NAME))
}
