//! Reads a key range in pages, so that no response has to hold all of it.

use futures_util::stream::{self, BoxStream};

use crate::{KeyValue, RangeRequest, Result, Storage};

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
