//! What a cache needs to know of its keys and values.

use bytes::Bytes;
use std::hash::Hash;
use std::sync::Arc;

/// Key of a cache. It has everything on which its value depends.
pub trait CacheKey: Clone + Eq + Hash + Send + Sync + 'static {}

impl<K: Clone + Eq + Hash + Send + Sync + 'static> CacheKey for K {}

/// Value of a cache. A clone shares its memory.
pub trait CacheValue: Clone + Send + Sync + 'static {
    /// Whether the value leaves when it is not read for a while. If not, it stays until it is obsolete, or memory is short.
    const EXPIRES_UNREAD: bool = true;

    /// Whether a clone exists outside of the cache.
    fn is_held(&self) -> bool;

    /// Whether no request can use it any more. Its key then counts as missing.
    fn is_obsolete(&self) -> bool {
        false
    }
}

impl<T: Send + Sync + 'static> CacheValue for Arc<T> {
    fn is_held(&self) -> bool {
        Arc::strong_count(self) > 1
    }
}

impl CacheValue for Bytes {
    fn is_held(&self) -> bool {
        // Empty bytes are static, and so never unique.
        !self.is_empty() && !self.is_unique()
    }
}
