//! Reads stored values as they are, in pages, from all storage clusters. Each page is of the current revision,
//! so that no compaction ends a long scan.

use crate::encryption::Encryption;
use crate::keyring::is_custom_group;
use bytes::Bytes;
use data_encoding::BASE64URL_NOPAD;
use pintle_storage::key::prefix_end;
use pintle_storage::{ClusterIndex, FIRST_PAGE_KEYS, KeyRange, KeyValue, RangeRequest, Result, Storage};
use std::collections::VecDeque;
use std::sync::Arc;

/// Most keys in a page.
pub(crate) const PAGE_SIZE: u64 = 500;

pub(crate) struct Scan {
    parts: VecDeque<Part>,
    storage_prefix: String,
}

/// Keys of one storage cluster that are left to read.
struct Part {
    cluster: usize,
    storage: Arc<dyn Storage>,
    start: Bytes,
    end: Bytes,
    /// Most keys in the next page. It follows the size of the values, which may not fit into memory together.
    limit: u64,
}

pub(crate) struct Page {
    /// The cluster that has the keys.
    pub(crate) storage: Arc<dyn Storage>,
    pub(crate) kvs: Vec<KeyValue>,
    /// Number of further keys with the same prefix in this cluster.
    pub(crate) remaining: u64,
}

impl Scan {
    /// Reads each key with one of the prefixes once. They end with a slash.
    pub(crate) fn new(encryption: &Encryption, mut prefixes: Vec<String>) -> Scan {
        prefixes.sort();
        prefixes.dedup_by(|later, earlier| later.starts_with(earlier.as_str()));

        let mut parts = VecDeque::new();
        for (cluster, storage) in encryption.clusters.lock().iter().enumerate() {
            for prefix in &prefixes {
                let start = Bytes::copy_from_slice(prefix.as_bytes());
                let end = prefix_end(&start).expect("the prefix ends with a slash");
                parts.push_back(Part {
                    cluster,
                    storage: Arc::clone(storage),
                    start,
                    end,
                    limit: FIRST_PAGE_KEYS,
                });
            }
        }
        Scan { parts, storage_prefix: encryption.keyring().storage_prefix.clone() }
    }

    /// Skips all other clusters.
    pub(crate) fn in_cluster(mut self, cluster: ClusterIndex) -> Scan {
        self.parts.retain(|part| part.cluster == cluster.get());
        self
    }

    /// Lets the next page have at most this many keys, which must not be zero.
    pub(crate) fn limit_next_page(&mut self, keys: u64) {
        if let Some(part) = self.parts.front_mut() {
            part.limit = part.limit.min(keys);
        }
    }

    /// Position of the next page; `None` at the end.
    pub(crate) fn token(&self) -> Option<String> {
        let part = self.parts.front()?;
        Some(format!("{}.{}", part.cluster, BASE64URL_NOPAD.encode(&part.start)))
    }

    /// Skips the keys before the position of a [`token`](Self::token); `None` if it is not one of this scan.
    pub(crate) fn resume(mut self, token: &str) -> Option<Scan> {
        let (cluster, start) = token.split_once('.')?;
        let cluster: usize = cluster.parse().ok()?;
        let start = Bytes::from(BASE64URL_NOPAD.decode(start.as_bytes()).ok()?);

        let has_position = |part: &Part| part.cluster == cluster && part.start <= start && start < part.end;
        let index = self.parts.iter().position(has_position)?;
        self.parts.drain(..index);
        self.parts[0].start = start;
        Some(self)
    }

    /// `None` at the end.
    pub(crate) async fn next_page(&mut self) -> Result<Option<Page>> {
        let Some(part) = self.parts.front_mut() else { return Ok(None) };
        let storage = Arc::clone(&part.storage);

        // The size of the last values says nothing about those of the next resource.
        if part.limit > FIRST_PAGE_KEYS
            && let Some(rest) = rest_of_resource(&self.storage_prefix, &part.start)
        {
            let keys_left = storage.range(RangeRequest::new(rest).count_only()).await?.count;
            part.limit = if keys_left == 0 { FIRST_PAGE_KEYS } else { part.limit.min(keys_left) };
        }

        let range = KeyRange::between(part.start.clone(), part.end.clone());
        let response = storage.range(RangeRequest::new(range.clone()).limit(part.limit)).await?;

        if let Some(rest) = response.rest_of(&range) {
            part.start = rest.start().clone();
            part.limit = response.next_page_keys().min(PAGE_SIZE);
        } else {
            self.parts.pop_front();
        }

        let remaining = response.count.saturating_sub(response.kvs.len() as u64);
        Ok(Some(Page { storage, kvs: response.kvs, remaining }))
    }
}

/// The keys from `start` to the end of its resource; `None` if it is no key of an object.
fn rest_of_resource(storage_prefix: &str, start: &Bytes) -> Option<KeyRange> {
    let path = std::str::from_utf8(start).ok()?.strip_prefix(storage_prefix)?;
    let (first, rest) = path.split_once('/')?;

    let prefix = match rest.split_once('/') {
        Some((plural, _)) if is_custom_group(first) => format!("{storage_prefix}{first}/{plural}/"),
        _ => format!("{storage_prefix}{first}/"),
    };
    Some(KeyRange::between(start.clone(), prefix_end(prefix.as_bytes())?))
}
