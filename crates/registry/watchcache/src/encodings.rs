//! Cache of encoded objects, shared by all readers and watchers.

use crate::entry::Entry;
use bytes::Bytes;
use pintle_cache::{Cache, CacheSize, Caches};
use pintle_meta::Str;
use pintle_storage::Revision;
use std::hash::{Hash, Hasher};

/// Number of shards, each with its own lock.
const SHARDS: usize = 32;
/// An encoding may take this fraction (1/n) of the cache.
const LARGEST_SHARE: usize = 32;

/// Estimated overhead of an encoding: two copies of the key, the slot, and allocation headers.
const OVERHEAD: usize = 256;

/// Cache of encoded objects with a memory limit.
///
/// An encoding that is in use never expires, so it may depend only on its [`EncodingKey`] and on the server's
/// flags. Tables have ages, and are not cached.
#[derive(Debug)]
pub struct Encodings {
    cache: Cache<EncodingKey, Bytes>,
    length_max: usize,
}

impl Encodings {
    /// Creates a cache that holds `bytes`, including overhead. It becomes one of `caches`.
    pub(crate) fn new(caches: &Caches, bytes: usize) -> Encodings {
        let cache = Cache::with_shards(caches, "encodings", bytes, SHARDS);
        Encodings { cache, length_max: bytes / LARGEST_SHARE }
    }

    /// Returns the cached encoding.
    pub fn get(&self, key: &EncodingKey) -> Option<Bytes> {
        self.cache.get(key)
    }

    /// Caches an encoding that is expensive to make.
    pub fn put(&self, key: EncodingKey, encoding: Bytes) {
        if encoding.len() <= self.length_max {
            self.cache.insert(key, OVERHEAD + encoding.len(), encoding);
        }
    }

    /// Caches a copy of the encoding that consists of `parts`, unless others that are in use would have to go.
    pub fn offer(&self, key: EncodingKey, parts: &[&[u8]]) {
        let length: usize = parts.iter().map(|part| part.len()).sum();
        if length <= self.length_max {
            self.cache.offer(key, OVERHEAD + length, || Bytes::from(parts.concat()));
        }
    }

    pub(crate) fn size(&self) -> CacheSize {
        self.cache.size()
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
