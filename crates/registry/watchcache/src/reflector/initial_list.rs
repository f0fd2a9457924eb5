//! Initial list of a reflector, at one revision: with a scan where storage offers it, otherwise in pages.
//!
//! A scan is faster: pages in the order of keys make storage read each of its blocks many times.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use pintle_storage::{
    Consistency, Error, KeyRange, KeyValue, Payload, RangeRequest, RangeResponse, Result, Revision,
};

use super::Reflector;
use crate::context::CacheContext;
use crate::entry::ValueBuffers;

/// Reads everything in the reflector's range at the current revision. Resources and the ranges between them are read
/// separately and concurrently, since each page costs storage a walk to the end of its range. Returns one list for
/// each.
pub(super) async fn read(
    reflector: &Reflector,
    context: &CacheContext,
) -> Result<(Revision, Vec<Vec<KeyValue>>)> {
    let revision = context.storage.revision().await?;
    if !reflector.cached {
        return Ok((revision, Vec::new()));
    }

    let parts = stream::iter(parts(reflector))
        .map(|part| read_part(context, part, revision))
        .buffer_unordered(context.pages_in_flight);
    Ok((revision, parts.try_collect().await?))
}

/// Key ranges of the resources, and the ranges between them.
fn parts(reflector: &Reflector) -> Vec<KeyRange> {
    let mut prefixes: Vec<_> =
        reflector.resources.read().each().map(|resource| resource.prefix.clone()).collect();
    prefixes.sort();

    let mut parts = Vec::new();
    let mut start = reflector.range.start().clone();
    for prefix in prefixes {
        let range = KeyRange::prefix(prefix.into_vec());
        let KeyRange::Between { start: first, end } = &range else { continue };
        // Skips the unregistered keys, which have the storage prefix, and resources inside another one.
        if *first < start || !reflector.range.contains(first) || *first == *reflector.range.start() {
            continue;
        }

        parts.push(KeyRange::between(start, first.clone()));
        start = end.clone();
        parts.push(range);
    }

    parts.push(match &reflector.range {
        KeyRange::Between { end, .. } => KeyRange::between(start, end.clone()),
        _ => KeyRange::starting_at(start),
    });
    parts.retain(|part| part.bounds().is_some());
    parts
}

/// Reads `range` at the current revision. The values have buffers of their own.
pub(crate) async fn read_range(context: &CacheContext, range: KeyRange) -> Result<(Revision, Vec<KeyValue>)> {
    let revision = context.storage.revision().await?;
    Ok((revision, read_part(context, range, revision).await?))
}

async fn read_part(context: &CacheContext, part: KeyRange, revision: Revision) -> Result<Vec<KeyValue>> {
    let Some(mut scan) = context.storage.scan(part.clone(), revision).await? else {
        return read_pages(context, part, revision).await;
    };

    let mut key_values = Vec::new();
    while let Some(kvs) = scan.next().await {
        key_values.extend(kvs?.into_iter().map(|kv| copy_out_of_page(kv, context.buffers)));
    }

    // Scans return keys in any order. Inserting them in key order is faster.
    key_values.sort_unstable_by(|left: &KeyValue, right| left.key.cmp(&right.key));
    Ok(key_values)
}

async fn read_pages(context: &CacheContext, mut part: KeyRange, revision: Revision) -> Result<Vec<KeyValue>> {
    let mut key_values = Vec::new();
    loop {
        let page = RangeRequest::new(part.clone()).at(revision).limit(context.page_size);
        let response = read_page(context, page).await?;

        let rest = response.rest_of(&part);
        key_values.extend(response.kvs.into_iter().map(|kv| copy_out_of_page(kv, context.buffers)));

        let Some(rest) = rest else { return Ok(key_values) };
        part = rest;
    }
}

/// Reads a page from any member, as all return the same at a given revision. A member that has not reached it yet
/// responds through the leader.
async fn read_page(context: &CacheContext, page: RangeRequest) -> Result<RangeResponse> {
    match context.storage.range(page.clone().serializable()).await {
        Err(Error::FutureRevision) => {
            let page = RangeRequest { consistency: Consistency::Linearizable, ..page };
            context.storage.range(page).await
        }
        result => result,
    }
}

/// Copies a key and value out of the page's buffer, so that a single value does not keep the whole page in memory.
pub(super) fn copy_out_of_page(kv: KeyValue, buffers: ValueBuffers) -> KeyValue {
    if buffers == ValueBuffers::Shared {
        return kv;
    }

    let payload = match kv.payload {
        Payload::Bytes(bytes) => Payload::Bytes(Bytes::copy_from_slice(&bytes)),
        undecryptable @ Payload::Undecryptable(_) => undecryptable,
    };
    KeyValue { key: Bytes::copy_from_slice(&kv.key), payload, ..kv }
}
