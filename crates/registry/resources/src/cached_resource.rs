//! Objects of a built-in resource in the watch cache, decoded. Authentication, authorization and admission
//! look up objects here.

use crate::storage_errors::{cache_status, undecodable_status};
use futures_util::FutureExt;
use pintle_cache::Cache;
use pintle_catalog::catalog;
use pintle_meta::{Status, Str, Value};
use pintle_schema::protobuf::{Envelope, decode_part, numbers};
use pintle_schema::resource::{Scope, Storage, Version};
use pintle_schema::{FieldMask, Resource, form};
use pintle_storage::Revision;
use pintle_watchcache::{
    CachedView, Entry, Freshness, IndexedField, ListRequest, ResourceView, Snapshot, WatchCache,
};
use std::sync::Arc;

/// Maximum [size](decoded_size) of the decoded objects of a resource.
const DECODED_MAX: usize = 48 * 1024 * 1024;
/// Factor by which a decoded object is taken to be larger than its entry.
const DECODED_GROWTH: usize = 6;

/// Estimated memory of the decoded object of an entry, in bytes.
pub fn decoded_size(entry: &Entry) -> usize {
    entry.size() * DECODED_GROWTH
}

/// The object of an entry of any stored resource, in `version`.
///
/// # Errors
/// 500 with the key if the stored bytes are not an object of this resource.
pub fn decode_entry(resource: &Resource, version: &Version, entry: &Entry) -> Result<Value, Status> {
    let storage = resource.storage.as_ref().expect("only stored resources have entries");
    let bytes = entry.value().map_err(Status::internal)?;
    form::from_stored(resource, storage, version, bytes, entry.mod_revision().get())
        .map_err(|error| undecodable_status(entry.key(), &error))
}

/// The object of an entry of a built-in resource, in its storage version. CRDs are stored in a version that is not
/// served, and are returned in their only served one.
///
/// # Errors
/// As for [`decode_entry`].
pub fn decode_built_in(resource: &Resource, entry: &Entry) -> Result<Value, Status> {
    let stored = resource.storage.as_ref().and_then(|storage| resource.version(&storage.kind.version));
    let version = stored.or(resource.versions.first()).expect("a built-in resource has a version");
    decode_entry(resource, version, entry)
}

/// Reader of a field such as `spec.nodeName` in stored objects, which does not decode them.
pub fn indexed_field(storage: &Storage, name: &str) -> IndexedField {
    let json: Vec<Str> = name.split('.').map(Str::from).collect();
    // Custom objects are stored as JSON only.
    let protobuf = if storage.schema.is_open() {
        Vec::new()
    } else {
        numbers(&storage.schema, &json).unwrap_or_default()
    };
    IndexedField { name: name.into(), json, protobuf }
}

/// Built-in resource, and its objects in the watch cache. They have the fields of the default Kubernetes version.
#[derive(Debug)]
pub struct CachedResource {
    resource: Arc<Resource>,
    view: CachedView,
    /// The entry is the only input, because built-in types never change.
    decoded: EntryMemo<Value>,
}

impl CachedResource {
    /// The resource with this group and plural, which must be built in and stored, and not be Events.
    pub fn new(cache: &WatchCache, group: &str, plural: &str) -> CachedResource {
        let resource = catalog().resource(group, plural).expect("the resource is built in");
        let storage = resource.storage.as_ref().expect("the resource is stored");

        CachedResource {
            view: cache.resource(&storage.prefix).cached().expect("the resource is cached"),
            resource: Arc::clone(resource),
            decoded: EntryMemo::new(cache.caches(), "decoded_objects", DECODED_MAX),
        }
    }

    /// The catalog's description of the resource, whatever the flags of this server turn on.
    pub fn resource(&self) -> &Resource {
        &self.resource
    }

    /// The resource, for a caller that keeps it.
    pub fn shared_resource(&self) -> Arc<Resource> {
        Arc::clone(&self.resource)
    }

    /// Its entries in the watch cache.
    pub fn view(&self) -> &CachedView {
        &self.view
    }

    /// Storage key of an object. `namespace` is ignored if the resource is cluster-scoped.
    pub fn key(&self, namespace: &str, name: &str) -> Vec<u8> {
        self.view.key(self.namespace(namespace), name)
    }

    /// Object with this name, with defaults, in the version of [`decode_built_in`]. `namespace` is ignored if the
    /// resource is cluster-scoped.
    ///
    /// # Errors
    /// Errors of the watch cache, of storage and of decoding.
    pub async fn get(
        &self,
        namespace: &str,
        name: &str,
        freshness: Freshness,
    ) -> Result<Option<Arc<Value>>, Status> {
        if name.is_empty() || name.contains('/') || namespace.contains('/') {
            return Ok(None);
        }

        let found = self.view.get(&self.key(namespace, name), freshness).await.map_err(cache_status)?;
        found.entry.map(|entry| self.object(&entry)).transpose()
    }

    /// Entries of a namespace, or of the whole cluster if the resource is cluster-scoped.
    ///
    /// # Errors
    /// Errors of the watch cache and of storage.
    pub async fn list(&self, namespace: &str, freshness: Freshness) -> Result<Snapshot, Status> {
        self.view.list(self.list_request(namespace, freshness)).await.map_err(cache_status)
    }

    /// All entries, also those that can't be decrypted, for a caller that goes on without these.
    ///
    /// # Errors
    /// Errors of the watch cache and of storage.
    pub async fn list_with_unreadable(&self, freshness: Freshness) -> Result<Snapshot, Status> {
        self.view.snapshot(&ListRequest::new(self.view.range(None), freshness)).await.map_err(cache_status)
    }

    /// Request for [`list`](Self::list).
    pub fn list_request(&self, namespace: &str, freshness: Freshness) -> ListRequest {
        ListRequest::new(self.view.range(self.namespace(namespace)), freshness)
    }

    /// Object of an entry. Objects that are read often are decoded once.
    ///
    /// # Errors
    /// 500 if the stored bytes are not an object of this resource.
    pub fn object(&self, entry: &Entry) -> Result<Arc<Value>, Status> {
        if let Some(object) = entry.id().and_then(|id| self.decoded.get(&id)) {
            return Ok(object);
        }

        let object = Arc::new(self.decode(entry)?);
        if let Some(id) = entry.id() {
            self.decoded.insert(id, decoded_size(entry), Arc::clone(&object));
        }
        Ok(object)
    }

    /// Decodes the object of an entry, for a caller that keeps what it needs.
    ///
    /// # Errors
    /// As for [`object`](Self::object).
    pub fn decode(&self, entry: &Entry) -> Result<Value, Status> {
        decode_built_in(&self.resource, entry)
    }

    /// Decodes at least the fields of `mask`. They may lack their defaults.
    ///
    /// # Errors
    /// As for [`object`](Self::object).
    pub fn decode_part(&self, entry: &Entry, mask: &FieldMask) -> Result<Value, Status> {
        if let Some(storage) = &self.resource.storage
            && let Ok(bytes) = entry.value()
            && let Some(message) = Envelope::message(bytes)
            && form::begins_with_storage_kind(storage, bytes)
            && let Ok(part) = decode_part(&storage.schema, message, mask)
        {
            return Ok(part);
        }
        // The object is stored in another form, or this reports why it is invalid.
        self.decode(entry)
    }

    fn namespace<'a>(&self, namespace: &'a str) -> Option<&'a str> {
        if self.resource.scope == Scope::Namespaced { Some(namespace) } else { None }
    }
}

/// Cache of what was computed from the entries of the watch cache, by the ID of the entry. That stands for one object at
/// one resource version. If values depend on more than the entry, the key `K` has that, too.
pub type EntryMemo<T, K = u64> = Cache<K, Arc<T>>;

/// Object on whose existence something cached depends.
///
/// Object that existed at some time. One that was created later with the same name is another.
#[derive(Clone, Debug)]
pub struct ObjectInUse {
    view: CachedView,
    key: Vec<u8>,
    created: Revision,
}

impl ObjectInUse {
    /// Whether the watch cache still has the object. False also while the cache is loading.
    pub fn exists(&self) -> bool {
        created(&self.view, &self.key) == Some(self.created)
    }
}

impl PartialEq for ObjectInUse {
    fn eq(&self, other: &ObjectInUse) -> bool {
        self.key == other.key && self.created == other.created
    }
}

impl Eq for ObjectInUse {}

impl CachedResource {
    /// The object with this name, if the watch cache has it.
    pub fn in_use(&self, namespace: &str, name: &str) -> Option<ObjectInUse> {
        let key = self.key(namespace, name);
        let created = created(&self.view, &key)?;
        Some(ObjectInUse { view: self.view.clone(), key, created })
    }
}

fn created(view: &ResourceView, key: &[u8]) -> Option<Revision> {
    let found = view.get(key, Freshness::Any).now_or_never()?.ok()?;
    found.entry.map(|entry| entry.create_revision())
}
