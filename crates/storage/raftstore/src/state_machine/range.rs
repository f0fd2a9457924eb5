//! Range requests with all of etcd's options: keys are selected from the index first, then values are read without a
//! lock on the state.

use super::State;
use crate::key_index::{ChangeId, IndexedKey, Span, Version};
use bytes::Bytes;
use pintle_wire::etcdserverpb::range_request::{SortOrder, SortTarget};
use pintle_wire::etcdserverpb::{RangeRequest, RangeResponse, ResponseHeader};
use pintle_wire::mvccpb::KeyValue;

/// Maximum size of a chunk with more than one key, in bytes. gRPC clients accept messages of 4 MiB by default.
const CHUNK_BYTES: usize = 1 << 20;

/// Keys that match a range request.
#[derive(Debug)]
pub struct Selection {
    current_revision: u64,
    count: usize,
    more: bool,
    keys: Vec<SelectedKey>,
    /// Sorting by value, which is done once the values are read.
    by_value: Option<ByValue>,
}

#[derive(Debug)]
struct SelectedKey {
    key: Bytes,
    version: Version,
    /// `None` if it has to be read.
    value: Option<Bytes>,
}

impl SelectedKey {
    fn new(found: IndexedKey<'_>, wants_value: bool) -> SelectedKey {
        let value = if wants_value { found.value.cloned() } else { Some(Bytes::new()) };
        SelectedKey { key: found.key.to_bytes(), version: found.version, value }
    }
}

#[derive(Debug)]
struct ByValue {
    descending: bool,
    limit: usize,
    keys_only: bool,
}

/// Selects the keys of a range request whose revision can be read. The response reports `current_revision`.
pub fn select(state: &State, request: &RangeRequest, current_revision: u64) -> Selection {
    let span = Span::of(&request.key, &request.range_end);
    let versions = state.index.range(&span, Some(read_revision(request, current_revision)));

    let empty = Selection { current_revision, count: 0, more: false, keys: Vec::new(), by_value: None };
    if request.count_only {
        return Selection { count: versions.count(), ..empty };
    }

    if is_ordered_by_key(request) && !has_revision_filters(request) {
        select_plain(request, versions, limit(request), empty)
    } else {
        select_sorted(request, versions, limit(request), empty)
    }
}

/// Like [`select`] for a request in key order and without revision filters, but only as many keys as fit into one
/// chunk, and at least one. If that cuts the result short, `more` is set, and only the keys of the chunk are counted.
pub fn select_chunk(state: &State, request: &RangeRequest, current_revision: u64) -> Selection {
    if request.count_only {
        return select(state, request, current_revision);
    }

    let span = Span::of(&request.key, &request.range_end);
    let mut versions = state.index.range(&span, Some(read_revision(request, current_revision)));
    let mut keys = Vec::new();
    let mut bytes = 0;

    for found in versions.by_ref().take(limit(request)) {
        let selected = SelectedKey::new(found, !request.keys_only);
        let content = if request.keys_only { selected.key.len() } else { found.record_bytes as usize };
        bytes += size_of::<KeyValue>() + content;

        if bytes > CHUNK_BYTES && !keys.is_empty() {
            return Selection { current_revision, count: keys.len(), more: true, keys, by_value: None };
        }
        keys.push(selected);
    }

    let beyond = versions.count();
    Selection { current_revision, count: keys.len() + beyond, more: beyond > 0, keys, by_value: None }
}

impl Selection {
    /// Records whose values [`Selection::finish`] needs, in order.
    pub fn change_ids(&self) -> impl Iterator<Item = ChangeId> {
        self.keys.iter().filter(|selected| selected.value.is_none()).map(|selected| selected.version.at)
    }

    /// Builds the response. `values` are those of [`Selection::change_ids`].
    pub fn finish(self, values: impl IntoIterator<Item = Bytes>) -> RangeResponse {
        let mut values = values.into_iter();
        let to_key_value = |SelectedKey { key, version, value }| {
            let value = value.or_else(|| values.next());
            key_value(key, &version, value.unwrap_or_default())
        };

        let mut kvs: Vec<KeyValue> = self.keys.into_iter().map(to_key_value).collect();

        let mut more = self.more;
        if let Some(ByValue { descending, limit, keys_only }) = self.by_value {
            sort(&mut kvs, descending, |kv| &kv.value);
            more = kvs.len() > limit;
            kvs.truncate(limit);
            if keys_only {
                for kv in &mut kvs {
                    kv.value = Bytes::new();
                }
            }
        }
        RangeResponse { header: Some(header(self.current_revision)), kvs, more, count: length(self.count) }
    }
}

/// Selects keys in their order, up to a limit: the most common request.
fn select_plain<'a>(
    request: &RangeRequest,
    mut versions: impl Iterator<Item = IndexedKey<'a>>,
    limit: usize,
    empty: Selection,
) -> Selection {
    let selected = |found| SelectedKey::new(found, !request.keys_only);
    let keys: Vec<_> = versions.by_ref().take(limit).map(selected).collect();
    // As in etcd, the count is that of all keys in the range, whatever the limit.
    let beyond = versions.count();
    Selection { count: keys.len() + beyond, more: beyond > 0, keys, ..empty }
}

fn select_sorted<'a>(
    request: &RangeRequest,
    versions: impl Iterator<Item = IndexedKey<'a>>,
    limit: usize,
    empty: Selection,
) -> Selection {
    let wants_values = !request.keys_only || request.sort_target() == SortTarget::Value;
    let mut count = 0;
    let mut keys = Vec::new();
    for found in versions {
        count += 1;
        if is_within(request, &found.version) {
            keys.push(SelectedKey::new(found, wants_values));
        }
    }

    let descending = request.sort_order() == SortOrder::Descend;
    match request.sort_target() {
        SortTarget::Key if descending => keys.reverse(),
        SortTarget::Key => {}
        SortTarget::Version => sort(&mut keys, descending, |selected| &selected.version.version),
        SortTarget::Create => sort(&mut keys, descending, |selected| &selected.version.created),
        SortTarget::Mod => sort(&mut keys, descending, |selected| &selected.version.at.revision),
        SortTarget::Value => {
            let by_value = Some(ByValue { descending, limit, keys_only: request.keys_only });
            return Selection { count, keys, by_value, ..empty };
        }
    }

    let more = keys.len() > limit;
    keys.truncate(limit);
    Selection { count, more, keys, ..empty }
}

/// Sorts items that are ordered by key. The sort is stable in both directions, as in etcd.
fn sort<T, K: Ord + ?Sized>(items: &mut [T], descending: bool, by: impl Fn(&T) -> &K) {
    items.sort_by(|left, right| if descending { by(right).cmp(by(left)) } else { by(left).cmp(by(right)) });
}

/// Revision at which the keys are read. Changes of a command that is being applied are newer than `current_revision`.
fn read_revision(request: &RangeRequest, current_revision: u64) -> u64 {
    u64::try_from(request.revision).ok().filter(|revision| *revision > 0).unwrap_or(current_revision)
}

/// Maximum number of keys in the result.
fn limit(request: &RangeRequest) -> usize {
    usize::try_from(request.limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX)
}

/// Whether the result is in ascending key order. Another sort target sorts even without a sort order.
pub(crate) fn is_ordered_by_key(request: &RangeRequest) -> bool {
    request.sort_target() == SortTarget::Key && request.sort_order() != SortOrder::Descend
}

/// Whether the request has a bound for mod revisions or create revisions.
pub(crate) fn has_revision_filters(request: &RangeRequest) -> bool {
    let bounds = [
        request.min_mod_revision,
        request.max_mod_revision,
        request.min_create_revision,
        request.max_create_revision,
    ];
    bounds.into_iter().any(|bound| bound != 0)
}

fn is_within(request: &RangeRequest, version: &Version) -> bool {
    let within = |value: u64, min: i64, max: i64| {
        let value = signed(value);
        (min == 0 || value >= min) && (max == 0 || value <= max)
    };
    within(version.at.revision, request.min_mod_revision, request.max_mod_revision)
        && within(version.created, request.min_create_revision, request.max_create_revision)
}

/// Converts a version to etcd's message.
pub(crate) fn key_value(key: Bytes, version: &Version, value: Bytes) -> KeyValue {
    KeyValue {
        key,
        create_revision: signed(version.created),
        mod_revision: signed(version.at.revision),
        version: signed(version.version),
        value,
        lease: version.lease,
    }
}

/// Response header with the revision only; the member adds the other fields.
pub(super) fn header(revision: u64) -> ResponseHeader {
    ResponseHeader { revision: signed(revision), ..ResponseHeader::default() }
}

pub(super) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

fn length(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}
