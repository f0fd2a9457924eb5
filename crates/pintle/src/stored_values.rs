//! Decrypts and decodes all stored values, for `pintle preflight` and for the check of a cluster's copy. Its functions block,
//! and return errors as texts for a report.

use futures_util::TryStreamExt;
use pintle_apiserver::{InspectedValue, ValueInspector};
use pintle_storage::{RangeRequest, Storage, read_pages};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

/// Number of keys in a response of storage, as in the lists of kube-apiserver.
const PAGE_SIZE: u64 = 500;

/// Gets a key and its value.
pub(crate) type Visitor<'a> = &'a mut dyn FnMut(&[u8], &[u8]);

/// Passes the result for each key below `prefix` to `found`. `read` visits the keys that begin with a prefix.
pub(crate) fn inspect_all(
    inspector: &mut ValueInspector,
    runtime: &Handle,
    prefix: &str,
    read: impl Fn(&str, Visitor<'_>) -> Result<(), String>,
    mut found: impl FnMut(&[u8], InspectedValue),
) -> Result<(), String> {
    // CRDs come first, because they define the resources of other keys.
    let crds = inspector.crd_prefix();
    for (prefix, wants_crds) in [(crds.as_str(), true), (prefix, false)] {
        read(prefix, &mut |key, value| {
            if key.starts_with(crds.as_bytes()) == wants_crds {
                found(key, runtime.block_on(inspector.inspect(key, value)));
            }
        })?;
    }
    Ok(())
}

/// Visits the keys of a range. Each page is read at the current revision, so that a compaction can't end a long check. It
/// ends early, and without an error, when `stop` is cancelled.
pub(crate) fn visit_pages(
    storage: &dyn Storage,
    runtime: &Handle,
    request: RangeRequest,
    stop: &CancellationToken,
    visit: Visitor<'_>,
) -> Result<(), String> {
    let mut pages = read_pages(storage, request.limit(PAGE_SIZE));
    while let Some(page) = runtime.block_on(stop.run_until_cancelled(pages.try_next())) {
        let Some(page) = page.map_err(|error| error.to_string())? else { break };
        for entry in &page {
            visit(&entry.key, entry.bytes()?);
        }
    }
    Ok(())
}
