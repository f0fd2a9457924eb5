//! Range requests: read keys now or at a past revision, in key order. A large range can be read in pages, so that no
//! response has to hold all of it.

use crate::key::successor;
use crate::{KeyRange, KeyValue, Result, Revision, Storage};
use futures_util::stream::{self, BoxStream};

/// Request to read a range of keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangeRequest {
    /// Keys to read.
    pub range: KeyRange,
    /// Revision to read at; `None` for the current one.
    pub revision: Option<Revision>,
    /// Most keys to return, 0 for all.
    pub limit: u64,
    /// Whether to return values, only keys, or only the count.
    pub select: Select,
    /// Whether the response must include all acknowledged writes.
    pub consistency: Consistency,
}

impl RangeRequest {
    /// Linearizable read of all keys in `range`, at the current revision.
    pub fn new(range: KeyRange) -> RangeRequest {
        RangeRequest {
            range,
            revision: None,
            limit: 0,
            select: Select::Values,
            consistency: Consistency::Linearizable,
        }
    }

    /// Reads at `revision`.
    #[must_use]
    pub fn at(mut self, revision: Revision) -> RangeRequest {
        self.revision = Some(revision);
        self
    }

    /// Returns at most `limit` keys, 0 for all.
    #[must_use]
    pub fn limit(mut self, limit: u64) -> RangeRequest {
        self.limit = limit;
        self
    }

    /// Returns keys without values.
    #[must_use]
    pub fn keys_only(mut self) -> RangeRequest {
        self.select = Select::Keys;
        self
    }

    /// Returns only the number of keys.
    #[must_use]
    pub fn count_only(mut self) -> RangeRequest {
        self.select = Select::Count;
        self
    }

    /// Allows any member to respond from its local state, which may be stale.
    #[must_use]
    pub fn serializable(mut self) -> RangeRequest {
        self.consistency = Consistency::Serializable;
        self
    }
}

/// Parts of a key to return.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Select {
    /// Keys and values.
    #[default]
    Values,
    /// Keys and revisions, with empty values.
    Keys,
    /// Only [`RangeResponse::count`].
    Count,
}

/// Consistency of a read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Consistency {
    /// The response includes every write acknowledged before the request.
    #[default]
    Linearizable,
    /// The response is the local state of the member, which may be stale.
    Serializable,
}

/// Response to a range request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangeResponse {
    /// Revision of the store at the time of the response. At least the requested one, and that of every returned key.
    /// Within a transaction that writes, it is the revision of these writes.
    pub revision: Revision,
    /// Keys in order, up to the limit.
    pub kvs: Vec<KeyValue>,
    /// Whether the limit left out keys.
    pub more: bool,
    /// Number of keys in the range, regardless of the limit.
    pub count: u64,
}

/// Limit for the first page of a range whose values may be as large as storage allows.
pub const FIRST_PAGE_KEYS: u64 = 8;

/// Target size of the values of a page, in bytes.
const PAGE_BYTES: u64 = 2 << 20;

impl RangeResponse {
    /// Limit for the page after this one, so that it has about 2 MiB. etcd limits only the number of keys.
    pub fn next_page_keys(&self) -> u64 {
        let keys = self.kvs.len() as u64;
        let bytes: usize =
            self.kvs.iter().map(|kv| kv.key.len() + kv.bytes().map_or(0, |value| value.len())).sum();

        let fitting = keys * PAGE_BYTES / (bytes as u64).max(1);
        // Growth is limited, because the next values may be larger than these.
        fitting.min(4 * keys).max(1)
    }

    /// The part of the requested `range` that the limit left out, where the next page is. `None` after the last page.
    pub fn rest_of(&self, range: &KeyRange) -> Option<KeyRange> {
        if !self.more {
            return None;
        }

        let start = successor(&self.kvs.last()?.key);
        match range {
            KeyRange::Key(_) => None,
            KeyRange::Between { end, .. } => Some(KeyRange::between(start, end.clone())),
            KeyRange::From(_) => Some(KeyRange::starting_at(start)),
        }
    }
}

/// Reads all keys of `request` in order, in pages of at most its limit. A page is requested only when it is polled, and
/// the stream ends after the first error.
///
/// Without a revision in `request`, each page is read at the current one: the pages are no snapshot, but no compaction
/// can end them.
pub fn read_pages(storage: &dyn Storage, request: RangeRequest) -> BoxStream<'_, Result<Vec<KeyValue>>> {
    Box::pin(stream::try_unfold(Some(request), move |request| read_page(storage, request)))
}

/// Returns a page, and the request for the next one.
async fn read_page(
    storage: &dyn Storage,
    request: Option<RangeRequest>,
) -> Result<Option<(Vec<KeyValue>, Option<RangeRequest>)>> {
    let Some(request) = request else { return Ok(None) };
    let page = storage.range(request.clone()).await?;

    let next = page.rest_of(&request.range).map(|range| RangeRequest { range, ..request });
    Ok(Some((page.kvs, next)))
}
