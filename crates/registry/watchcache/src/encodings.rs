//! Cache of encoded objects, shared by all readers and watchers.

use crate::caches::{Cache, CacheSize};
use crate::clock_map::ClockMap;
use crate::entry::Entry;
use bytes::Bytes;
use foldhash::fast::RandomState;
use parking_lot::Mutex;
use pintle_meta::Str;
use pintle_storage::Revision;
use std::hash::{BuildHasher, Hash, Hasher};

/// Number of shards, each with its own lock. A power of two.
const SHARDS: usize = 32;

/// Estimated overhead of an encoding: two copies of the key, the slot, and allocation headers.
const OVERHEAD: usize = 256;

type Shard = ClockMap<EncodingKey, Bytes>;

/// Cache of encoded objects with a memory limit. An encoding that is larger than its shard is not cached.
///
/// An encoding that is in use never expires, so it may depend only on its [`EncodingKey`] and on the server's
/// flags. Tables have ages, and are not cached.
#[derive(Debug)]
pub struct Encodings {
    shards: Box<[Mutex<Shard>]>,
    hasher: RandomState,
}

impl Encodings {
    /// Creates a cache that holds `bytes`, including overhead.
    pub fn new(bytes: usize) -> Encodings {
        let shards = (0..SHARDS).map(|_| Mutex::new(Shard::new(bytes / SHARDS))).collect();
        Encodings { shards, hasher: RandomState::default() }
    }

    /// Returns the cached encoding.
    pub fn get(&self, key: &EncodingKey) -> Option<Bytes> {
        self.shard(key).lock().get(key).cloned()
    }

    /// Caches an encoding that is expensive to make.
    pub fn put(&self, key: EncodingKey, encoding: Bytes) {
        self.shard(&key).lock().insert(key, OVERHEAD + encoding.len(), encoding);
    }

    /// Caches a copy of the encoding that consists of `parts`, unless others that are in use would have to go.
    pub fn offer(&self, key: EncodingKey, parts: &[&[u8]]) {
        let length: usize = parts.iter().map(|part| part.len()).sum();
        self.shard(&key).lock().offer(key, OVERHEAD + length, || Bytes::from(parts.concat()));
    }

    fn shard(&self, key: &EncodingKey) -> &Mutex<Shard> {
        // Upper bits, as the maps in the shards use the lower ones.
        let hash = self.hasher.hash_one(key) >> 32;
        &self.shards[hash as usize % SHARDS]
    }
}

impl Cache for Encodings {
    fn size(&self) -> CacheSize {
        let mut size = CacheSize::default();
        for shard in &self.shards {
            size += shard.lock().size();
        }
        size
    }

    fn set_limit(&self, bytes: usize) {
        for shard in &self.shards {
            shard.lock().set_limit(bytes / SHARDS);
        }
    }

    fn drop_unused(&self) {
        for shard in &self.shards {
            shard.lock().age();
        }
    }
}

/// Key of an encoded object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncodingKey {
    entry: u64,
    /// Zero if the object is shown with its own `resourceVersion`.
    resource_version: Revision,
    generation: u64,
    version: Str,
    media_type: u32,
}

/// The other members are the same for almost all encodings of an entry.
impl Hash for EncodingKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.entry);
        state.write_u32(self.media_type);
    }
}

impl EncodingKey {
    /// Key of `entry`, encoded in `version` as `media_type`, for `generation` of the resource's CRD. The
    /// caller assigns a number to each media type.
    /// `None` for an entry that was read for a single response.
    pub fn current(entry: &Entry, generation: u64, version: Str, media_type: u32) -> Option<EncodingKey> {
        let entry = entry.id()?;
        Some(EncodingKey { entry, resource_version: Revision::ZERO, generation, version, media_type })
    }

    /// Key of the same object with the `resourceVersion` of its deletion.
    #[must_use]
    pub fn with_resource_version(self, revision: Revision) -> EncodingKey {
        EncodingKey { resource_version: revision, ..self }
    }
}
